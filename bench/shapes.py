"""The measured shapes of work, by name."""

import dataclasses

import work
from cluster import TARGET


@dataclasses.dataclass
class Shape:
    """`steps` on `hosts` hosts with a number of forks. `without`: omitted contenders with the reason.
    `slow`: contenders that need half a minute or more, and therefore run once. `cluster`: numbers of nodes
    and pods of a simulated cluster, for a `command` of kup-play instead of a playbook; `baseline` names what
    contender E does with it."""

    name: str
    title: str
    steps: list
    hosts: int = 10
    forks: int = 50
    delay: int = 0
    options: tuple = ()
    local: bool = False
    serial: int = 0
    slow: str = ""
    cluster: tuple = ()
    command: tuple = ()
    baseline: str = ""
    without: dict = dataclasses.field(default_factory=dict)


NO_HOSTS = {"D": "has no such listing", "E": "nothing to send", "C": "as B"}
NO_CLUSTERS = dict.fromkeys("BCD", "has no such command")
LARGE = {"hosts": 1000, "cluster": (1000, 50_000), "baseline": "a download of the same lists with curl", "without": NO_CLUSTERS}
# The hosts have no kubelet.
TO = ("--to", TARGET, "--ignore", "manifest-missing,configuration-missing")
TOO_LONG_FOR_ANSIBLE = {"B": "many minutes"}
TOO_LONG = {"B": "about an hour", "C": "many minutes", "D": "many minutes"}
ONLY_KUP_PLAY = {**NO_HOSTS, "B": "takes many minutes", "D": "connects to all"}
# Numbers of hosts for pairs of shapes that show how the time grows.
GROWTH = (500, 5000)

SHAPES = [
    Shape("start", "1 task, 1 host: what starting costs", [work.Command()], hosts=1),
    Shape("tasks20", "20 tasks, 10 hosts", work.mixed(20), slow="B"),
    Shape("tasks200", "200 tasks, 10 hosts", work.mixed(200), slow="CD", without=TOO_LONG_FOR_ANSIBLE),
    Shape("hosts100", "20 tasks, 100 hosts", work.mixed(20), hosts=100, slow="CD", without=TOO_LONG_FOR_ANSIBLE),
    Shape(
        "tasks200x100", "200 tasks, 100 hosts", work.mixed(200), hosts=100,
        without=TOO_LONG,
    ),
    Shape("delay20", "20 tasks, 10 hosts, 20 ms of round trip", work.mixed(20), delay=20, slow="BC"),
    Shape("copy1m", "a copy of 1 MB, 10 hosts", [work.BigCopy()]),
    Shape("copy100", "a copy of 100 small files, 10 hosts", [work.Directory()], slow="D", without=TOO_LONG_FOR_ANSIBLE),
    Shape(
        "delaycopy100", "a copy of 100 small files, 10 hosts, 20 ms of round trip",
        [work.Directory()], delay=20, slow="CD", without=TOO_LONG_FOR_ANSIBLE,
    ),
    Shape("templates", "20 templates, 10 hosts", [work.Template()] * 20, slow="BC"),
    Shape("facts", "facts, 10 hosts", [work.Facts()]),
    Shape("loop200", "a loop of 200 items, 10 hosts", [work.Loop(200)], slow="CD", without=TOO_LONG_FOR_ANSIBLE),
    Shape(
        "delayloop20", "a loop of 20 templates, 10 hosts, 20 ms of round trip",
        [work.Templates(20)], delay=20, slow="BC",
    ),
    Shape("include20", "include_tasks of 2 tasks in a loop of 20, 10 hosts", [work.Include(20)], slow="BC"),
    Shape(
        "list2000", "2,000 tasks parsed and listed", work.mixed(2000),
        options=("--list-tasks",), without=NO_HOSTS,
    ),
    Shape(
        "inventory5000", "5,000 hosts listed", work.mixed(20), hosts=5000,
        options=("--list-hosts",), without=NO_HOSTS,
    ),
    Shape(
        "variables5000", "a variable of two others resolved for 5,000 hosts", [work.Resolve()],
        hosts=5000, without=ONLY_KUP_PLAY,
    ),
    *(
        Shape(
            f"serial{hosts}", f"1 task, {hosts:,} hosts with serial: 1", [work.Resolve()],
            hosts=hosts, serial=1, without=ONLY_KUP_PLAY,
        )
        for hosts in GROWTH
    ),
    *(
        Shape(
            f"groups{hosts}", f"conditions on lists of hosts for {hosts:,} hosts", [work.Membership()],
            hosts=hosts, without=ONLY_KUP_PLAY,
        )
        for hosts in GROWTH
    ),
    Shape(
        "output100m", "100 MB of a host's output", [work.Output()], hosts=1,
        without={"B": "12 GB of memory after nine minutes", "C": "as B", "D": "takes minutes"},
    ),
    Shape(
        "local1000", "20 tasks, 1,000 local hosts in batches of 50", work.mixed(20), hosts=1000,
        local=True, serial=50, without={**TOO_LONG, "E": "no ssh in it"},
    ),
    Shape(
        "precheck1000", "precheck of 1,000 nodes with 50,000 pods", [], command=("precheck", *TO),
        **LARGE,
    ),
    Shape(
        "look1000", "precheck of 1,000 nodes with 50,000 pods, without hosts", [], command=("precheck", "--no-hosts", *TO),
        **LARGE,
    ),
    Shape(
        "plan1000", "plan for 1,000 nodes with 50,000 pods", [], command=("plan", *TO), **LARGE,
    ),
]
