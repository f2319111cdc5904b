"""Modules that run commands."""

from tasks import KEYWORDS, Family, Suite

COMMANDS = [
    "echo a  'b  c' \"d\"",
    "touch /srv/new",
    "/srv/program $HOME ${USER} $NOSUCH ~ ~root/x",
    "echo /srv/d* > /srv/new",
    "cat",
    "pwd",
    "false",
    "nosuch",
    "/srv/file",
    r"printf 'a\r\n\nb\n\n'",
    "sh -c 'echo out; echo error >&2; exit 3'",
    "echo one\necho two\n",
    "echo a \\\n  b # c",
    "echo 'open",
    "",
]
OPTIONS = {
    "chdir": ["/srv/dir", "/srv/dirlink", "/srv/nosuch", ""],
    "creates": ["/srv/new", "/srv/file", "/srv/dir/*.txt", "/srv/dir/*hidden", "a.txt", "/srv/dangling", ""],
    "removes": ["/srv/new", "/srv/d[a-z]r/", "sub", ""],
    "stdin": ["text", "", 5],
    "stdin_add_newline": [False],
    "strip_empty_ends": [False],
}

COMMAND = [
    Family(70, {"cmd": COMMANDS}, {**OPTIONS, "expand_argument_vars": [False]}),
    Family(20, {"argv": [["echo", "a b", "$HOME", "~"], ["echo", 1, True, 1.5], ["echo", ""], [], "echo,a", ["cat"]]}, OPTIONS),
]
SHELL = [
    Family(70, {"cmd": [*COMMANDS, "echo $0; kill -9 $$", "set -o pipefail; false | true"]}, {**OPTIONS, "executable": ["/bin/bash", "bash", "/nosuch", ""]}),
    Family(4, {"cmd": ["echo \"$A\""], KEYWORDS: [{"environment": {"A": value}} for value in ("a b", 1, True, ["x"])]}),
]

SUITES = [Suite("command", COMMAND), Suite("shell", SHELL)]
