"""The directories that each task has for itself, and their content."""

import ctypes
import hashlib
import os
import pathlib
import stat
import subprocess

STORE = pathlib.Path("/run/states")
# Overlays of the root's directories. /srv is a copy of the files that setup/files writes.
OVERLAYS = ("etc", "var", "home")
FIXTURE = "/run/fixture"
# Time of the fixture's files.
OLD = 1_600_000_000
MS_BIND, MS_MOVE = 4096, 8192
LIBC = ctypes.CDLL(None, use_errno=True)


def mount(source: object, target: object, kind: str = "", flags: int = 0, options: str = "") -> None:
    if LIBC.mount(str(source).encode(), str(target).encode(), kind.encode(), flags, options.encode()):
        raise OSError(ctypes.get_errno(), f"cannot mount {source} on {target}")


class State:
    """The /etc, /var, /home and /srv of a task. They are in their places while it is entered."""

    def __init__(self, number: int, before: str) -> None:
        self.directory = STORE / str(number)
        for name in OVERLAYS:
            upper, work, merged = (self.directory / part / name for part in ("upper", "work", "merged"))
            for directory in (upper, work, merged):
                directory.mkdir(parents=True)
            mount("overlay", merged, "overlay", 0, f"lowerdir=/{name},upperdir={upper},workdir={work}")
        served = self.directory / "merged/srv"
        subprocess.run(["cp", "-a", FIXTURE, served], check=True)
        mount(served, served, flags=MS_BIND)
        if before:
            self.enter()
            subprocess.run(["sh", "-ec", before], cwd="/srv", stdout=subprocess.DEVNULL, check=True)
            self.leave()
        self.initial = self.files()

    def enter(self) -> None:
        for name in (*OVERLAYS, "srv"):
            mount(self.directory / "merged" / name, f"/{name}", flags=MS_MOVE)

    def leave(self) -> None:
        for name in (*OVERLAYS, "srv"):
            mount(f"/{name}", self.directory / "merged" / name, flags=MS_MOVE)

    def files(self) -> dict[str, str]:
        """Describes the files in /srv, those that were written elsewhere, and the mounts."""
        merged, found = f"{self.directory}/merged", {}
        for base, top in ((merged, "/srv"), (f"{self.directory}/upper", "")):
            for parent, directories, files in os.walk(base + top):
                for name in directories + files:
                    path = f"{parent}/{name}".removeprefix(base)
                    found[path] = describe(merged + path)
        for line in pathlib.Path("/proc/mounts").read_text().splitlines():
            source, target, *rest = line.split()
            if target.startswith(f"{merged}/srv/"):
                found[f"mount {target.removeprefix(merged)}"] = " ".join([source, *rest])
        return found

    def changes(self) -> dict[str, str]:
        """Describes the files that are not as they were before the task's first run."""
        now = self.files()

        def initial(path: str) -> str:
            return self.initial.get(path) or ("absent" if path.startswith("/srv/") else describe(path))

        paths = sorted({*now, *self.initial})
        return {path: now.get(path, "absent") for path in paths if now.get(path, "absent") != initial(path)}


def describe(path: str) -> str:
    """Returns type, mode, owner and content of a file, and its time unless that is recent."""
    if not os.path.lexists(path):
        return "absent"
    status = os.lstat(path)
    words = [stat.filemode(status.st_mode), f"{status.st_uid}:{status.st_gid}"]
    if stat.S_ISLNK(status.st_mode):
        words.append(f"-> {os.readlink(path)}")
    elif stat.S_ISREG(status.st_mode):
        content = pathlib.Path(path).read_bytes()
        is_text = len(content) < 20_000 and b"\0" not in content
        words += [f"links={status.st_nlink}", f"time={status.st_mtime:.0f}" if status.st_mtime < OLD + 10**8 else "new"]
        words.append(content.decode(errors="backslashreplace") if is_text else hashlib.sha1(content).hexdigest())
    return " ".join(words)
