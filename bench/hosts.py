"""The managed hosts: one sshd on many loopback addresses, optionally behind a slow link."""

import ctypes
import getpass
import os
import pathlib
import socket
import subprocess
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
SUBREAPER = 36


def adopt_orphans():
    """Adopts orphaned processes, so that their CPU time is counted."""
    ctypes.CDLL(None).prctl(SUBREAPER, 1, 0, 0, 0)


class Hosts:
    """An sshd whose keys, configuration and home directory are in `directory`."""

    def __init__(self, directory):
        self.directory = directory
        for key in ["host", "user"]:
            command = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", directory / key]
            subprocess.run(command, check=True)
        (directory / "home").mkdir()
        self.port, self.slow_port = free_port(), free_port()
        key = (directory / "host.pub").read_text()
        ports = [self.port, self.slow_port]
        known = "".join(f"[127.*.*.*]:{port} {key}" for port in ports)
        (directory / "known_hosts").write_text(known)
        (directory / "sshd_config").write_text(
            # sshd takes only 16 addresses. `rdomain` binds it to the loopback device, with all of its addresses.
            f"Port {self.port}\nListenAddress 0.0.0.0 rdomain lo\nHostKey {directory}/host\n"
            f"AuthorizedKeysFile {directory}/user.pub\nStrictModes no\nUsePAM no\n"
            f"PasswordAuthentication no\nPidFile none\nUseDNS no\n"
            f"MaxStartups 2000\nMaxSessions 100\nSubsystem sftp internal-sftp\n"
            f"SetEnv HOME={directory}/home\n"
        )
        os.makedirs("/run/sshd", exist_ok=True)
        self.sshd = subprocess.Popen(
            ["/usr/sbin/sshd", "-D", "-f", directory / "sshd_config", "-E", directory / "sshd.log"],
            preexec_fn=adopt_orphans,
        )
        self.proxy = None
        # Process IDs of the servers of a simulated cluster.
        self.servers = []
        await_port(self.port)

    @staticmethod
    def address(number):
        return f"127.1.{number // 200}.{number % 200 + 1}"

    def slow(self, milliseconds):
        """Starts the proxy, which adds this round trip time."""
        if self.proxy is None:
            command = [sys.executable, HERE / "delay.py", self.slow_port, self.port, milliseconds]
            turns = open(self.directory / "turns", "a")
            self.proxy = subprocess.Popen([str(word) for word in command], stdout=turns)
            await_port(self.slow_port)
            self.take_turns()

    def take_turns(self):
        """Returns the round trips of the connections that have ended since the last call."""
        file = self.directory / "turns"
        turns = [int(line) for line in file.read_text().split()]
        os.truncate(file, 0)
        return turns

    def ssh_options(self):
        """Returns the options with which ssh connects to this sshd."""
        options = {
            "UserKnownHostsFile": self.directory / "known_hosts",
            "GlobalKnownHostsFile": "/dev/null",
            "IdentitiesOnly": "yes",
            "IdentityAgent": "none",
        }
        return ["-F", "none"] + [f"-o{name}={value}" for name, value in options.items()]

    @property
    def key(self):
        return self.directory / "user"

    @property
    def user(self):
        return getpass.getuser()

    def seconds(self):
        """Returns the CPU time of sshd and its completed child processes."""
        fields = (pathlib.Path("/proc") / str(self.sshd.pid) / "stat").read_text()
        fields = fields.rsplit(")", 1)[1].split()
        return sum(int(field) for field in fields[11:15]) / os.sysconf("SC_CLK_TCK")

    def await_quiet(self):
        """Waits until all connections are closed."""
        children = pathlib.Path(f"/proc/{self.sshd.pid}/task/{self.sshd.pid}/children")
        deadline = time.monotonic() + 20
        while children.read_text().strip() and time.monotonic() < deadline:
            time.sleep(0.02)

    def stop(self):
        for process in filter(None, [self.proxy, self.sshd]):
            process.terminate()
            process.wait()


def free_port():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


def await_port(port):
    deadline = time.monotonic() + 10
    while True:
        try:
            socket.create_connection(("127.0.0.1", port)).close()
            return
        except OSError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.02)
