"""Measures an upgrade's critical path from outside, in the same way for each contender."""

import pathlib
import threading
import time

INTERVAL = 0.2


def is_on_path(words):
    """Returns whether a command line is kubeadm's upgrade, its download of images, or the package manager."""
    program = words[0].rpartition("/")[2]
    if program != "kubeadm":
        return program in ["apt-get", "dpkg"]
    is_check = {"--dry-run", "--help", "preflight"} & set(words)
    return not is_check and (words[1:3] in (["upgrade", "apply"], ["upgrade", "node"]) or "pull" in words)


def is_running():
    # The lab's hosts are containers, so their processes are visible here.
    for directory in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            if (directory / "comm").read_text().strip() not in ["kubeadm", "apt-get", "dpkg"]:
                continue
            if is_on_path((directory / "cmdline").read_text().split("\0")):
                return True
        except OSError:
            continue
    return False


def stolen():
    """Returns the ticks that other virtual machines have taken, and all ticks."""
    ticks = [int(word) for word in pathlib.Path("/proc/stat").read_text().split()[1:9]]
    return ticks[7], sum(ticks)


class Observer(threading.Thread):
    """Counts the `seconds` in which any host runs kubeadm or installs packages, and the percentage of `steal` time."""

    def __init__(self):
        super().__init__()
        self.ended, self.seconds, self.steal = threading.Event(), 0, 0

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.join()

    def run(self):
        before, last = stolen(), time.monotonic()
        while not self.ended.wait(INTERVAL):
            is_counted, now = is_running(), time.monotonic()
            self.seconds += (now - last) * is_counted
            last = now
        taken, all_ticks = (after - first for after, first in zip(stolen(), before))
        self.steal = 100 * taken / all_ticks
