"""Every secret field gets a marker on a cluster of two, and no other account finds one."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from agent.cluster.trust.token import JoinToken
from image.tryout.wait import wait_until
from tests.cluster.guests import blank_host, start_bridge
from tests.cluster.laboratory import Laboratory, wait_online
from tests.cluster.members import MOVED_SECONDS, read_json, start_hosts
from tests.cluster.node import Node
from tests.cluster.secret_queries import RECORDS, TOOLS, list_calls, list_commands, list_paths
from tests.cluster.secret_uses import (
    ACCOUNTS,
    ASK,
    JOIN_TOKEN,
    MARKERS,
    PASSWORDS,
    PORT,
    USES,
    VM,
    Marker,
    Use,
    send,
)
from tests.secret_fields import list_spellings

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
SECONDS = 1800
# It is leaked on purpose, so each kind of search must find it.
DECOY = Marker(("decoy",), "decoy0f3a9c71e5b2d8460a1c")
LEAK_DECOY = f"""
echo x{DECOY.text} | base64 >/var/tmp/decoy
echo {DECOY.text} | systemd-cat
slipway vm set {VM} --description {DECOY.text}
sh -c 'sleep 2; true' {DECOY.text}
"""
# Not even root may find a secret in these.
LOGS = ("/var/log/", "/var/lib/slipway/tasks/", "/var/lib/slipway/history", "/var/lib/pacemaker/")
ROOT_COMMANDS = (*RECORDS, "slipway config export", "slipway config history")
# The test's own files are in /root, and /disk.img holds the storage `local`.
LIST_FILES = (
    r"find / \( -path /proc -o -path /sys -o -path /dev/sys -o -path /root -o -path /disk.img \)"
    f" -prune -o -type f -cnewer {ASK} -print0 >/root/changed"
)
PATTERNS = "/var/tmp/patterns"
GREP = ("grep", "--text", "--only-matching", "--with-filename", "--fixed-strings", "-f", PATTERNS)


@dataclass
class Search:
    """The markers, and what each account was told, by place."""

    markers: list[Marker] = field(default_factory=lambda: [*MARKERS, DECOY])
    told: dict[str, dict[str, str]] = field(default_factory=dict)
    surprises: list[str] = field(default_factory=list)

    def add(self, account: str, node: Node, texts: dict[str, str]) -> None:
        places = {f"{place} on {node.name}": text for place, text in texts.items()}
        self.told.setdefault(account, {}).update(places)

    def find(self, account: str) -> Iterator[tuple[Marker, str]]:
        """Yield each marker that the account was told, with the place."""
        for marker in self.markers:
            spellings = list_spellings(marker.text)
            for place, text in self.told[account].items():
                if any(each in text for each in spellings):
                    yield marker, place

    def list_leaks(self, account: str) -> list[str]:
        leaks = defaultdict(list)
        for marker, place in self.find(account):
            is_typed = marker.is_argument and place.startswith("process ")
            if not (marker == DECOY or is_typed or is_store(account, place)):
                leaks[marker.fields[0]].append(f"\n    {place}")
        return [f"{account} finds {name} in:{''.join(places)}" for name, places in leaks.items()]


def is_store(account: str, place: str) -> bool:
    is_file = place.startswith("file ") and not place.removeprefix("file ").startswith(LOGS)
    return account == "root" and is_file


def as_account(account: str, *argv: str) -> list[str]:
    identity = [f"--reuid={account}", f"--regid={account}", "--init-groups", "--reset-env"]
    return ["setpriv", *identity, "env", "--chdir=/", "PATH=/usr/sbin:/usr/bin", *argv]


def use(search: Search, node: Node, each: Use) -> None:
    done = node.run(["sh"], input=f"{each.script}\n", check=False, timeout=SECONDS)
    output = done.stdout + done.stderr
    if bool(done.status) != bool(each.error) or each.error not in output:
        search.surprises.append(f"{each.script}\nexited with {done.status}: {output}")
    if each.generated:
        search.markers += [Marker(each.generated, text) for text in done.stdout.split()]
    else:
        search.add("root", node, {f"the output of {each.script!r}": output})


@contextmanager
def sample_processes(search: Search, node: Node) -> Iterator[None]:
    """All accounts see the same command lines, so the one without a role looks for them all."""
    argv = node.enter(as_account("norole", "python3", "-I", ASK, "processes"))
    with (log := node.folder / "processes.log").open("w") as stream:
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=stream) as sampler:
            yield
    assert sampler.returncode == 0
    search.add("norole", node, {f"process {x}": x for x in log.read_text().splitlines()})


def start_node(lab: Laboratory, number: int, search: Search) -> Node:
    node = blank_host(lab, number, stores_limits=True)
    shutil.copy(Path(__file__).with_name(Path(ASK).name), node.root / ASK.lstrip("/"))
    (node.root / "root/served").mkdir()
    node.boot()
    start_bridge(node)
    server = ["python3", "-m", "http.server", "--bind=127.0.0.1", "--directory=/root/served"]
    node.run(["systemd-run", "--property=StandardOutput=null", *server, str(PORT)])
    for each in ACCOUNTS:
        use(search, node, each)
    return node


def form(lab: Laboratory, search: Search) -> None:
    first, second = lab.create(1), lab.nodes[2]
    token = lab.token(first, "--node", second.name)
    search.markers.append(Marker(JOIN_TOKEN, JoinToken.decode(token).secret))
    joined = lab.join(second, token)
    assert joined.status == 0, joined.stdout + joined.stderr
    wait_online(first, {first.name, second.name})
    start_hosts((first, second))
    first.run(["slipway", "api", "enable"])
    listening = ["ss", "--no-header", "--listening", "--tcp", "sport = 8006"]
    wait_until(lambda: first.run(listening).stdout or None, MOVED_SECONDS, "the API", where="node1")


def search_files(search: Search, node: Node) -> None:
    """Each account tries the files that root has found, also in directories that it cannot list."""

    def grep(account: str, argv: list[str]) -> list[str]:
        found: dict[str, str] = {}
        for line in node.run(argv, check=False, timeout=SECONDS).stdout.splitlines():
            path, _, text = line.rpartition(":")
            found[path] = f"{found.get(path, '')} {text}"
        search.add(account, node, {f"file {path}": text for path, text in found.items()})
        return list(found)

    # Files vanish while it runs.
    node.run(["sh", "-c", LIST_FILES], check=False, timeout=SECONDS)
    patterns = (f"{x}\n" for each in search.markers for x in list_spellings(each.text))
    (node.root / PATTERNS.lstrip("/")).write_text("".join(patterns))
    paths = grep("root", ["xargs", "--null", "--arg-file=changed", *GREP])
    for account in PASSWORDS:
        grep(account, as_account(account, *GREP, *paths))


def ask(search: Search, node: Node, account: str, *queries: Iterable[object]) -> None:
    login = {"username": f"{account}@pam", "password": PASSWORDS.get(account)}
    argv = as_account(account, "python3", "-I", ASK, "ask")
    answers = node.run(argv, input=json.dumps([login, *queries]), timeout=SECONDS).stdout
    search.add(account, node, json.loads(answers))


def search_answers(search: Search, first: Node, second: Node) -> None:
    tasks = [each["id"] for each in read_json(first, "task", "list", "--last", "1000")["tasks"]]
    listed = first.run(["sh"], input=send("GET", "/nodes/node1/tasks?limit=1000", {})).stdout
    upids = sorted(set(re.findall(r'UPID:[^"]+', listed)))
    assert tasks and upids
    queries = ([*TOOLS, *list_commands()], list_calls(tasks), list_paths(upids))
    with ThreadPoolExecutor(len(PASSWORDS)) as pool:
        list(pool.map(lambda account: ask(search, first, account, *queries), PASSWORDS))
    for account in PASSWORDS:
        ask(search, second, account, TOOLS, (), ())
    for node in (first, second):
        ask(search, node, "root", ROOT_COMMANDS, (), ())


@pytest.fixture(scope="module")
def search(lab: Laboratory) -> Search:
    made = Search()
    nodes = first, _ = [start_node(lab, number, made) for number in (1, 2)]
    with ExitStack() as stack:
        for node in nodes:
            stack.enter_context(sample_processes(made, node))
        form(lab, made)
        for each in (*USES, Use(LEAK_DECOY)):
            use(made, first, each)
    search_answers(made, *nodes)
    for node in nodes:
        search_files(made, node)
    return made


def test_each_marker_gets_as_far_as_expected(search: Search) -> None:
    assert not search.surprises, "\n".join(search.surprises)


def test_root_finds_the_stored_markers(search: Search) -> None:
    found = {marker for marker, place in search.find("root") if is_store("root", place)}
    assert [each.fields[0] for each in MARKERS if each.is_stored and each not in found] == []


@pytest.mark.parametrize(
    ("account", "kinds"),
    [
        ("norole", {"file", "process"}),
        ("viewer", {"file", "command slipway", "operation", "API"}),
        ("tenant", {"file", "command slipway", "operation", "API"}),
        ("root", {"file", "command journalctl"}),
    ],
)
def test_a_leak_is_found(search: Search, account: str, kinds: set[str]) -> None:
    places = [place for marker, place in search.find(account) if marker == DECOY]
    assert {kind for kind in kinds if any(x.startswith(kind) for x in places)} == kinds


def test_no_secret_leaks(search: Search) -> None:
    leaks = [leak for account in search.told for leak in search.list_leaks(account)]
    assert not leaks, "\n".join(leaks)
