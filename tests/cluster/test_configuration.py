"""One configuration on three nodes: changes, conflicts, outages, quorum, secrets and joins."""

from __future__ import annotations

import json
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from image.tryout.wait import wait_until
from tests.cluster.laboratory import record, wait_online, why_not_quorate
from tests.cluster.members import start_hosts

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

NAMES = {"node1", "node2", "node3"}


def boot(lab, number, initial=""):
    node = lab.blank(number)
    package = node.root / "usr/lib/slipway/agent"
    shutil.copy(Path(__file__).with_name("probe_section.py"), package / "probe.py")
    with (package / "features.py").open("a") as features:
        features.write('SECTIONS += ("agent.probe",)\n')
    if initial:
        (node.root / "var/lib/slipway").mkdir(exist_ok=True)
        (node.root / "var/lib/slipway/initial-configuration.toml").write_text(initial)
    node.boot()
    return node


@pytest.fixture(scope="module")
def members(lab):
    nodes = [boot(lab, number, probe("initial", "hunter1")) for number in (1, 2, 3)]
    lab.form(nodes, lab.kit([1, 2, 3]))
    return nodes


def probe(text, password="(secret)"):
    return f'[probe]\ntext = "{text}"\npassword = "{password}"\n'


def config(node, *words, check=True):
    return node.run(["slipway", "config", *words], check=check, timeout=120)


def apply(node, text, *options, check=True):
    argv = ["slipway", "config", "apply", *options, "-"]
    return node.run(argv, input=text, check=check, timeout=120)


def read_history(node):
    return json.loads(config(node, "history", "--json").stdout)


def wait_for_probe(nodes, text, seconds=60):
    for node in nodes:

        def is_applied(node=node):
            return node.run(["cat", "/run/probe"], check=False).stdout == text or None

        wait_until(is_applied, seconds, f"{text} to be applied", where=node.name)


def wait_for_all_applied(node):
    def is_applied():
        return config(node, "status", check=False).status == 0 or None

    wait_until(is_applied, 90, "all nodes to apply the configuration", where=node.name)


def test_the_initial_file_of_all_nodes_is_committed_once(members):
    wait_for_probe(members, "initial:hunter1", 120)
    assert len([each for each in read_history(members[0]) if "probe" in each["sections"]]) == 1
    wait_for_all_applied(members[0])


def test_a_storage_that_is_added_on_one_node_is_usable_on_all(members):
    start_hosts(members)
    members[0].run(["slipway", "storage", "create", "directory", "disks", "--path", "/srv/disks"])
    wait_for_all_applied(members[0])
    for node in members:
        node.run(["virsh", "vol-create-as", "disks", "volume", "1M"])


def test_a_secret_reaches_all_nodes_and_nothing_else(members):
    shown = apply(members[0], probe("secret", "hunter2")).stdout
    wait_for_probe(members, "secret:hunter2")
    search = "cibadmin --query; journalctl; slipway config export; slipway events; cat /var/log/*/*"
    for node in members:
        assert "hunter" not in shown + node.run(["sh", "-c", search], check=False).stdout


def test_applying_an_export_changes_nothing(members):
    before = read_history(members[0])
    done = apply(members[1], config(members[0], "export").stdout)
    assert done.stdout == "There is nothing to change.\n" and read_history(members[0]) == before


def test_of_two_conflicting_changes_one_succeeds(members):
    base = str(read_history(members[0])[-1]["revision"])

    def change(node):
        return apply(node, probe(node.name), "--if-revision", base, check=False)

    with ThreadPoolExecutor() as pool:
        results = dict(zip(("node1", "node2"), pool.map(change, members[:2])))
    [winner] = [name for name, each in results.items() if each.status == 0]
    [loser] = [each for each in results.values() if each.status == 1]
    assert "another change of the configuration was committed first" in loser.stderr
    wait_for_probe(members, f"{winner}:hunter2")
    config(members[2], "revert", base)
    wait_for_probe(members, "secret:hunter2")


def test_a_part_that_fails_is_reported_and_retried(members):
    members[1].run(["touch", "/run/probe-fails"])
    apply(members[0], probe("retried"))

    def is_reported():
        found = members[0].run(["slipway", "problems"], check=False).stdout
        return "node2: a part of the configuration is not applied: probe: it is" in found or None

    wait_until(is_reported, 90, "the problem", where="node1")
    assert "node2: incomplete" in config(members[0], "status", check=False).stdout
    members[1].run(["rm", "/run/probe-fails"])
    wait_for_probe(members, "retried:hunter2")


def test_an_unconfirmed_change_is_reverted_everywhere(members):
    apply(members[0], probe("risky-kept"))
    config(members[1], "confirm")
    assert "slipway config confirm" in apply(members[0], probe("risky-lost")).stdout
    wait_for_probe(members, "risky-lost:hunter2")
    wait_for_probe(members, "risky-kept:hunter2")


def test_a_node_that_was_off_catches_up_within_a_minute(members):
    members[2].power_off()
    wait_online(members[0], NAMES - {"node3"})
    apply(members[0], probe("missed", "hunter3"))
    members[2].boot()
    began = time.monotonic()
    wait_for_probe(members[2:], "missed:hunter3", 60)
    record(test="configuration", catch_up_seconds=round(time.monotonic() - began, 1))
    wait_online(members[0], NAMES)


def test_nothing_changes_without_quorum(lab, members):
    before, isolated = read_history(members[0]), members[2]
    lab.switch.cut(isolated.number, connected=False)
    try:
        wait_until(lambda: why_not_quorate(isolated), 120, "the loss of quorum", where="node3")
        refused = apply(isolated, probe("minority"), check=False)
        assert refused.status == 1 and "no quorum" in refused.stderr
        assert read_history(isolated) == before
        apply(members[0], probe("majority"))
    finally:
        lab.switch.cut(isolated.number, connected=True)
    wait_for_probe(members, "majority:hunter3", 120)
    wait_online(members[0], NAMES)


def test_a_joining_node_gets_everything_and_keeps_it_when_it_leaves(lab, members):
    apply(members[0], probe("joined", "hunter3"))
    node = boot(lab, 4, probe("own", "hunter4"))
    done = lab.join(node, lab.token(members[0], "--node", node.name))
    assert done.status == 0, done
    wait_for_probe([node], "joined:hunter3")
    start_hosts([node])
    wait_for_all_applied(node)
    node.run(["virsh", "vol-create-as", "disks", "volume", "1M"])
    node.run(["slipway", "cluster", "leave"], timeout=600)
    apply(node, probe("alone"))
    wait_for_probe([node], "alone:hunter3")
