"""Changes when and where Ansible runs a task, but not how."""

import os
from typing import Any

from ansible.executor.process.worker import WorkerProcess
from ansible.executor.task_executor import TaskExecutor
from ansible.plugins import strategy


def delay_results() -> None:
    """Applies results only when all hosts have started the task. Otherwise it is chance whether a host sees those of others."""
    process = strategy.StrategyBase._process_pending_results

    def when_all_have_started(self: Any, iterator: Any, one_pass: bool = False, max_passes: int | None = None) -> Any:
        return [] if max_passes else process(self, iterator, one_pass)

    strategy.StrategyBase._process_pending_results = when_all_have_started


class InlineWorker:
    """Runs a task in the main process, on copies of what it changes. A fork costs more than the task."""

    def __init__(self, queue: Any, variables: Any, host: Any, task: Any, context: Any, loader: Any, manager: Any, plugins: Any, _: int):
        self.queue = queue
        self.host = host
        self.task = task.copy(exclude_parent=True)
        self.task._parent = task._parent
        self.executor = TaskExecutor(host, self.task, variables.copy(), context.copy(), open(os.devnull), loader, plugins, queue, manager)

    def start(self) -> None:
        result = self.executor.run()
        self.queue.send_task_result(self.host.name, self.task._uuid, result, task_fields=self.task.dump_attrs())

    def is_alive(self) -> bool:
        return False


def use_forks(has_forks: bool) -> None:
    strategy.WorkerProcess = WorkerProcess if has_forks else InlineWorker
