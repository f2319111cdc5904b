"""Modules that write, read and find whole files."""

from tasks import OMIT, OWNERSHIP, Family, Suite, each


def served(names: str) -> list[str]:
    return [f"/srv/{name}" for name in names.split()]


BOOLEAN = [True, False]
PATHS = served("new new/deep/er file private program dir dir/ void link dirlink dangling twin shared/new")
DESTINATIONS = served("new new file private void void/ new/ new/deep link dirlink dangling twin shared/new dir")
WRITING = {
    **OWNERSHIP,
    "mode": [*OWNERSHIP["mode"], "preserve"],
    "force": [False, "yes"],
    "backup": [True],
    "follow": BOOLEAN,
    "validate": ["test -s %s", "grep -q hello %s"],
}
TIMES = ["now", "preserve", "202001020304.05"]

FILE = [
    Family(
        130,
        {"path": PATHS, "state": [OMIT, "file", "directory", "directory", "touch", "touch", "absent"]},
        {**OWNERSHIP, "follow": BOOLEAN, "modification_time": TIMES, "access_time": TIMES, "force": [True]},
    ),
    Family(30, {"dest": served("dir dirlink new/deep shared"), "recurse": [True], "state": ["directory"]}, {**OWNERSHIP, "follow": BOOLEAN}),
    Family(
        90,
        {
            "src": [*served("file file private dir nowhere link twin2"), "file", "dir/", OMIT],
            "path": served("new new new file empty link dirlink dangling void dir twin new/deep"),
            "state": ["link", "link", "hard"],
            "force": [OMIT, True],
        },
        {**OWNERSHIP, "follow": BOOLEAN},
    ),
    *each(
        {"path": "", "state": "absent"},
        {"path": "/srv/dir/*", "state": "absent"},
        {"name": "/srv/dir", "recurse": True, "owner": "daemon"},
        {"path": "/srv/file", "mode": "", "owner": "", "group": ""},
        {"path": "/srv/file", "owner": "nosuch"},
        {"path": "/srv/new", "state": "touch", "group": "nosuch"},
        {"path": "/srv/new", "state": "directory", "mode": 755},
        {"path": "/srv/new", "state": "directory", "src": "/srv/file"},
        {"path": "/srv/file/below", "state": "absent"},
        {"path": "/srv/dirlink/", "state": "absent"},
        {"path": "/srv/a b/é", "state": "directory"},
        {"path": "/srv/file", "state": None},
    ),
]
COPY = [
    Family(50, {"content": ["hello\n", "x", "", 5, True, ["a", 1], {"b": 1, "a": "é"}, "{{ settings }}"], "dest": DESTINATIONS}, WRITING),
    Family(60, {"src": ["hello", "hello", "other", "empty", "program", "binary", "tree/link"], "dest": DESTINATIONS}, WRITING),
    Family(
        30,
        {"dest": served("new new/ new/deep dir dir/ dirlink shared"), "src": ["tree", "tree/", "void", "tree/sub/"]},
        {**WRITING, "directory_mode": ["0700"], "local_follow": BOOLEAN},
    ),
    Family(70, {"remote_src": [True], "src": served("file private program link empty twin2"), "dest": DESTINATIONS}, WRITING),
    Family(
        35,
        {"src": served("dir dir/ void dirlink dir/sub/"), "remote_src": ["yes"], "dest": served("new new/ void shared/ new/deep")},
        {**OWNERSHIP, "force": [False], "directory_mode": ["0700"], "local_follow": BOOLEAN},
    ),
    *each(
        {"src": "nosuch", "dest": "/srv/new"},
        {"src": "/srv/nosuch", "dest": "/srv/new", "remote_src": True},
        {"src": "/srv/dir/*", "dest": "/srv/void", "remote_src": True},
        {"src": "", "content": "x", "dest": "/srv/new"},
        {"content": None, "dest": "/srv/new"},
        {"src": "hello", "dest": "/srv/new", "checksum": "0" * 40},
    ),
]
TEMPLATE = Family(
    70,
    {"src": [f"{name}.j2" for name in "plain plain hello unended loop values list header include undefined empty".split()], "dest": DESTINATIONS},
    {**WRITING, "trim_blocks": [False], "lstrip_blocks": [True], "newline_sequence": ["\r\n"], "output_encoding": ["latin-1"]},
)
STAT = Family(
    60,
    {"path": [*PATHS, *served("empty file/below dir/* shared conf"), "/dev/null", ""]},
    {"follow": BOOLEAN, "get_checksum": [False], "checksum_algorithm": ["md5", "sha256"], "get_mime": [False], "get_attributes": [False]},
)
FIND = Family(
    110,
    {"paths": [*served("dir dir dir/ dirlink new file"), "/srv", "/srv", "/srv/dir,/srv/void", served("dir dir/sub"), []], "recurse": [OMIT, True]},
    {
        "patterns": ["*.txt", "*.txt,*.log", ["*.conf", "?.log"], "[ab].*", "", [], r"^.*\.(txt|log)$", "a", "*link*"],
        "excludes": ["*.log", ["a*", "sub"], "", []],
        "file_type": ["any", "directory", "link", "file"],
        "hidden": [True],
        "use_regex": [True],
        "follow": [True],
        "depth": [1, 2, 0],
        "size": ["1k", "-1k", 3, "0"],
        "age": ["1d", "-1w", 0],
        "contains": ["key", ".*= c", "^hello$"],
        "read_whole_file": [True],
        "get_checksum": [True],
        "mode": ["0644", "u=rw"],
        "exact_mode": [False],
    },
)
FETCH = Family(
    45,
    {"src": served("file private link empty new dir dir/sub/c.conf"), "dest": served("out out/ void void/ file new/deep/name"), "flat": [OMIT, True, "yes"]},
    {"fail_on_missing": BOOLEAN, "validate_checksum": [False], "mode": ["0600"], "force": [True], "remote_src": [True]},
)

SUITES = [
    Suite("file", FILE),
    Suite("copy", COPY),
    Suite("template", [TEMPLATE]),
    Suite("stat", [STAT]),
    Suite("find", [FIND]),
    Suite("fetch", [FETCH]),
    Suite("slurp", [Family(12, {"src": [*served("file empty link dangling dir new crlf"), "/run/play/files/binary", ""]}), *each({"path": "/srv/conf"})]),
]
