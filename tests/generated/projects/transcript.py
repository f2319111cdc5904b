"""Reads from a run's output which tasks ran on which host, with which values, and compares two runs."""

import dataclasses
import difflib
import json
import re

HEADING = re.compile(r"(PLAY|TASK|RUNNING HANDLER) \[(.*)\] \*+$")
RESULT = re.compile(r"(ok|changed|skipping|fatal|failed): \[(\w+)( -> \w+)?[^]]*\](?:.*?\(item=(.*?)\)(?= =>|\s*$))?")
RECAP = re.compile(r"\w+ +: ok=")
# Messages of the generated tasks. Other messages are errors, whose wording may differ.
OWN_MESSAGE = re.compile(r'"msg": ("(?:t\d+|near): (?:[^"\\]|\\.)*")')


@dataclasses.dataclass
class Transcript:
    # A line for each play and each result in their order, the recap, and the exit code.
    lines: list[str]
    # The number of results that are not skipped.
    executed: int
    # Whether the run has reached its recap.
    is_complete: bool


def read(output: str) -> Transcript:
    status, _, stdout = output.partition("--- stderr\n")[0].partition("\n")
    lines: list[str] = []
    results: list[tuple[str, str]] = []
    task = ""
    executed = 0

    def end_task() -> None:
        lines.extend(line for _, line in sorted(results, key=lambda result: result[0]))
        results.clear()

    # The lines of an indented result belong to its first line.
    for entry in re.split(r"\n(?![ }])", stdout):
        first = entry.partition("\n")[0]
        if heading := HEADING.match(first):
            end_task()
            task = f"handler {heading[2]}" if heading[1] == "RUNNING HANDLER" else heading[2]
            if heading[1] == "PLAY":
                lines.append(f"PLAY {task}")
        elif result := RESULT.match(first):
            state, host, delegate, item = result.groups()
            message = OWN_MESSAGE.search(entry)
            # For an error or a whole loop, Ansible shows the delegate as it is written.
            if state == "fatal" and not message:
                delegate = None
            words = [f"{host}{delegate or ''} [{task}] {state}", item and f"item={item}", message and json.loads(message[1])]
            results.append((host, " ".join(word for word in words if word)))
            executed += state != "skipping"
        elif RECAP.match(first):
            end_task()
            lines.append(" ".join(first.split()))
    end_task()
    return Transcript([*lines, status], executed, "PLAY RECAP" in stdout)


def difference(ansible: Transcript, kup_play: Transcript) -> list[str]:
    """Returns the lines that only Ansible has (-) and that only kup-play has (+), with one line of context."""
    return list(difflib.unified_diff(ansible.lines, kup_play.lines, n=1, lineterm=""))[2:]
