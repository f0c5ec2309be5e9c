"""Both sides of a network partition write; every acknowledged write survives the merge."""

from __future__ import annotations

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from image.tryout.wait import wait_until
from tests.cluster.laboratory import leader, wait_online, why_not_quorate
from tests.cluster.members import read_json, three_members
from tests.cluster.record_scripts import python, records

pytestmark = pytest.mark.lab

# Writes until a file appears, and prints the names of the acknowledged records.
WRITER = """
import itertools, time
for number in itertools.count():
    if pathlib.Path("/run/stop-writing").exists():
        break
    name = f"probe-{sys.argv[1]}-{number}"
    try:
        if Cib().create(name, "x"):
            print(name, flush=True)
    except SlipwayError as error:
        print(type(error).__name__, flush=True)
    time.sleep(0.5)
"""
COUNTER = """
for _ in range(5):
    while True:
        seen = Cib().texts().get("counter")
        if Cib().compare_and_swap("counter", seen, str(int(seen or 0) + 1)):
            break
"""


def schedule(node, name):
    argv = ["slipway", "backup", "job", "create", name, "--on", "yearly", "--to", "/srv"]
    return node.run(argv, check=False, timeout=300)


@pytest.fixture(scope="module")
def members(lab):
    return three_members(lab)


def test_a_command_is_forwarded_to_another_member(members):
    first, second, _ = members
    first.run(["useradd", "--groups", "sudo", "admin"])
    command = ["runuser", "-u", "admin", "--", "slipway", "template", "delete", "absent"]
    failed = first.run([*command, "--node", second.name], check=False)
    assert failed.status == 1 and "absent" in failed.stderr, failed
    event = read_json(second, "events", "--here")[-1]
    assert (event["kind"], event["who"]) == ("failed", "admin") and "from node1" in event["what"]
    assert read_json(first, "task", "list")["errors"] == {}
    problems = first.run([*command[:5], "problems", "--json"], check=False)
    assert isinstance(json.loads(problems.stdout), list), problems


def test_concurrent_increments_are_not_lost(members):
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: node.run(python(COUNTER), timeout=300), members))
    assert records(members[0])["counter"] == "15"


@pytest.mark.parametrize("role", ["controller", pytest.param("other", marks=pytest.mark.matrix)])
def test_acknowledged_writes_survive_a_partition(lab, members, role):
    controller = leader(members[0])
    isolated = next(node for node in members if (node.name == controller) == (role == "controller"))
    majority = next(node for node in members if node is not isolated)
    logs = {node.name: node.folder / f"{role}.log" for node in (isolated, majority)}

    def output(node):
        return logs[node.name].read_text().split()

    def wait_for_new_write(node):
        begin = len(output(node))

        def written():
            return any(line.startswith("probe-") for line in output(node)[begin:]) or None

        wait_until(written, 180, "an acknowledged write", where=node.name)

    writers = []
    for node in (isolated, majority):
        node.run(["rm", "--force", "/run/stop-writing"])
        writers.append(node.start(python(WRITER, f"{role}-{node.name}"), logs[node.name]))
        wait_for_new_write(node)

    lab.switch.cut(isolated.number, connected=False)
    wait_until(lambda: why_not_quorate(isolated), 120, "the loss of quorum", where=isolated.name)
    assert schedule(majority, f"kept-{role}").status == 0
    refused = schedule(isolated, f"refused-{role}")
    assert refused.status == 1 and "no quorum" in refused.stderr
    # Unguarded writes, as from pcs, put the minority's epoch far ahead.
    isolated.run(["cibadmin", "--modify", "--xml-text", '<cib epoch="epoch+=10000"/>'])
    wait_for_new_write(majority)

    lab.switch.cut(isolated.number, connected=True)
    for node in (isolated, majority):
        wait_online(node, {member.name for member in members}, 180)
        wait_for_new_write(node)
    for node, writer in zip((isolated, majority), writers, strict=True):
        node.run(["touch", "/run/stop-writing"])
        assert writer.wait(timeout=180) == 0

    lines = [*output(isolated), *output(majority)]
    acknowledged = {line for line in lines if line.startswith("probe-")}
    assert "NoQuorumError" in output(isolated)
    for node in members:
        stored = records(node)
        assert acknowledged - stored.keys() == set()
        jobs = node.run(["slipway", "config", "export"]).stdout
        assert f"kept-{role}" in jobs and f"refused-{role}" not in jobs
