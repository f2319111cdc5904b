"""Modules that download and unpack."""

import hashlib

from server import URL
from tasks import OMIT, OWNERSHIP, Family, Suite

from .files import served


def urls(paths: str) -> list[str]:
    return [f"{URL}/{path}" for path in paths.split()]


HELLO = hashlib.sha256(b"hello\n").hexdigest()
LOGIN = {"url_username": ["ann"], "url_password": ["s3cr3t"]}
ARCHIVES = ["tool.tar.gz", "tool.tar.gz", "tool.tar", "tool.tar.xz", "dot.tgz", "tool.zip", "tool.zip", "hello"]
UNPACKING = {
    **OWNERSHIP,
    "creates": ["/srv/file", "/srv/void/tool", ""],
    "extra_opts": [["--strip-components=1"], "--no-same-owner", ["--transform", "s/tool/other/"], []],
    "exclude": [["tool/README"], "*/bin/*", []],
    "include": [["tool/bin/program"], ["file"], []],
    "list_files": [True],
    "keep_newer": [True],
}

GET_URL = Family(
    90,
    {"url": urls("hello hello hello other empty attachment redirect/302/hello nosuch hello?a=b"), "dest": served("new new file private void void/ new/deep link empty")},
    {
        **OWNERSHIP,
        "force": [True, True, False],
        "checksum": [f"sha256:{HELLO}", f"sha256:{HELLO.upper()}", f"sha256:{'0' * 64}", "", HELLO],
        "backup": [True],
        "headers": [{"X-Token": 1}, {}],
        "tmp_dest": ["/srv/shared", "/srv/nosuch"],
    },
)
URI = [
    Family(
        45,
        {"url": urls("echo echo?a=b%20c"), "method": ["POST", "PUT", "get", "DELETE"], "body": [OMIT, "text", "", {"b": 1, "a": ["é", True]}, [["a", "b c"]], '{"a":1}'], "body_format": [OMIT, "json", "json", "form-urlencoded"]},
        {"headers": [{"X-Token": 1}, {"content-type": "a/b"}, {}], "http_agent": ["mine"], "return_content": [True]},
    ),
    Family(
        55,
        {"url": [*urls("hello hello empty status/204 status/500 nosuch redirect/301/hello redirect/307/echo private"), "http://127.0.0.1:1/", ""]},
        {
            "method": ["HEAD", "POST"],
            "status_code": [[200, 204, 404], "200,500", 301, -1, []],
            "return_content": [True],
            "follow_redirects": ["none", "all", "safe"],
            "dest": served("new file void"),
            "mode": ["0600"],
            "creates": served("file new"),
            "removes": served("file new"),
        },
    ),
    Family(4, {"url": urls("private echo"), **LOGIN, "force_basic_auth": [OMIT, True]}),
]
UNARCHIVE = [
    Family(30, {"src": ARCHIVES, "dest": served("void void/ . shared new dirlink")}, UNPACKING),
    Family(40, {"remote_src": [True], "src": [f"{place}/{name}" for place in ("/run/play/files", URL) for name in ARCHIVES], "dest": served("void void . shared")}, UNPACKING),
]

SUITES = [
    Suite("get_url", [GET_URL], volatile=["src"]),
    Suite("uri", URI, volatile=["date"]),
    Suite("unarchive", UNARCHIVE, ["archives"], volatile=["src", "extract_results"]),
]
