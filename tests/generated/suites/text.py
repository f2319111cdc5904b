"""Modules that edit text files."""

from tasks import OMIT, OWNERSHIP, Family, Suite

from .files import served

PATHS = served("conf conf conf conf unended crlf empty marked conflink new new/deep")
PLACES = ["EOF", "BOF", r"^\[main\]", "^port", "nomatch", "", "two$"]
WRITING = {"mode": OWNERSHIP["mode"], "owner": OWNERSHIP["owner"], "backup": [True], "validate": ["grep -q port %s"]}
EXPRESSIONS = ["^port", r"^#?swap\s*=", r"^(\s*)SystemdCgroup = (\w+)", "nomatch", "", "22$", "(?i)^PORT = (.*)$"]
LINES = ["port = 22", "port = 443", "swap = off", "", "two\nlines", "ended\n", 5, True, r"back\slash \1", "é"]

LINEINFILE = [
    Family(
        150,
        {"path": PATHS, "line": LINES, "regexp": [*EXPRESSIONS, OMIT, OMIT, OMIT, None]},
        {**WRITING, "insertafter": PLACES, "insertbefore": PLACES, "firstmatch": [True], "create": [True]},
    ),
    Family(
        30,
        {"dest": PATHS, "backrefs": [True], "regexp": EXPRESSIONS, "line": [r"\1SystemdCgroup = true", r"# \g<0>", r"a\tb\n", "port = 1"]},
        {"firstmatch": [True], "insertafter": PLACES, "create": [True]},
    ),
    Family(
        30,
        {"path": PATHS, "search_string": ["port", "[main]", "", "nomatch"], "line": LINES},
        {"insertafter": PLACES, "insertbefore": PLACES, "firstmatch": [True], "state": ["absent"]},
    ),
    Family(35, {"state": ["absent"], "path": PATHS, "regexp": [*EXPRESSIONS, OMIT, OMIT], "line": [OMIT, "port = 22", ""]}, WRITING),
]
BLOCKINFILE = Family(
    140,
    {"path": [*PATHS, *served("marked marked")], "block": ["a\nb\n", "a\nb", "old", "  indented\n\n", "", OMIT, 5, r"\1 é"]},
    {
        **WRITING,
        "state": ["absent", "present"],
        "insertafter": [*PLACES, "(?m)^port.*\n#swap"],
        "insertbefore": PLACES,
        "create": [True],
        "marker": ["# {mark} hosts", "", "# same", "<!-- {mark} -->"],
        "marker_begin": ["START"],
        "append_newline": [True],
        "prepend_newline": [True],
    },
)
REPLACE = Family(
    110,
    {
        "path": PATHS,
        "regexp": [*EXPRESSIONS, r"^([^#].*?\sswap\s+.*)$", r"^(port.*)$", r"(\d+)", "$", r"\s+$", r"(?P<key>\w+) = (?=8)", "o*", "("],
        "replace": [OMIT, "", "x", r"# \1", r"\g<0>\n", r"$1 \\", 5, None],
    },
    {**WRITING, "after": [r"\[extra\]", "one", "nomatch", ""], "before": [r"\[extra\]", "port", ""], "encoding": ["latin-1"]},
)

SUITES = [Suite("lineinfile", LINEINFILE), Suite("blockinfile", [BLOCKINFILE]), Suite("replace", [REPLACE])]
