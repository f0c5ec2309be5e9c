"""The cluster store with the real Pacemaker: watchers, transactions and volatile updates."""

from __future__ import annotations

import json

import pytest

from agent.cluster.store.registry import RECORD_TYPES, Watcher
from agent.core.process import run
from agent.ha.transaction import AFTER
from image.tryout.wait import wait_until
from tests.cluster.laboratory import leader, wait_online
from tests.cluster.offline_cib import Offline, offline
from tests.cluster.record_scripts import python, records

__all__ = ["offline"]

pytestmark = pytest.mark.lab

# A record of each type, and the services that it concerns.
TELLS = {each.name + "x" * each.has_keys: set(each.watchers) for each in RECORD_TYPES}
STOPPED = {"inactive", "failed"}
OUTCOME = "replicated-vm-web__node1"
SAVE_OUTCOME = """
from agent.ownership.replication_outcomes import save_outcome
from agent.ownership.replication_records import ReplicationOutcome
outcome = ReplicationOutcome("node2", int(sys.argv[1]), 1, sys.argv[2])
save_outcome(Cib(), "vm-web", "node1", outcome)
"""
READ_TIME = """
from agent.ownership.replication_outcomes import read_latest_outcome
print(read_latest_outcome(Cib().texts(), "vm-web", "node1").time)
"""
ANNOUNCE = """
from agent.cluster.volatile_records import announce_support
announce_support(sys.argv[1])
"""
TRANSACTION = """
from agent.cluster.store.backend import Condition
Cib().commit({"probe-a": "1:a", "probe-b": "b"})
change = {"probe-a": "2:a", "probe-b": None, "probe-c": "c"}
print(json.dumps([Cib().commit(change, [Condition("probe-a", "1:", True)]) for _ in range(2)]))
"""
NOTE_RECORDS = """
import sys
from pathlib import Path
sys.path.insert(0, "/usr/lib/slipway")
from agent.core.process import export_variable
from agent.service.reconcile import records
records.cib.SAVED = Path(sys.argv[1])
with export_variable("CIB_file", sys.argv[1]):
    sys.exit(records.reconcile_records() or 0)
"""


def noted(offline: Offline) -> dict[str, int]:
    """Note the records: the inode of each file, another one when it was written anew."""
    run(["chroot", offline.root, "python3", "-I", "-c", NOTE_RECORDS, AFTER])
    folder = offline.root / "run/slipway/records"
    return {name: (folder / name).stat().st_ino for name in Watcher}


def write(offline: Offline, name: str, text: str) -> None:
    """Write one of Slipway's texts."""
    pair = f'<nvpair id="slipway-{name}-text" name="slipway-{name}" value="{text}"/>'
    xml = f'<cluster_property_set id="slipway-{name}">{pair}</cluster_property_set>'
    argv = ["cibadmin", "--modify", "--allow-create", "--scope", "crm_config", "--xml-text", xml]
    run(["chroot", offline.root, "env", f"CIB_file={AFTER}", *argv])


def test_who_is_told(offline: Offline) -> None:
    before = noted(offline)
    told = {}
    for name in TELLS:
        write(offline, name, "one")
        after = noted(offline)
        told[name] = {kind for kind in after if after[kind] != before[kind]}
        before = after
    assert told == TELLS


def count_scheduler_runs(controller):
    """Wait until the controller is idle, and count the transitions that it has logged."""
    controller.run(["crm_resource", "--wait"])
    status = ["crmadmin", "--quiet", f"--status={controller.name}"]
    wait_until(
        lambda: "S_IDLE" in controller.run(status).stdout or None,
        60,
        "the controller to be idle",
        where=controller.name,
    )
    log = (controller.root / "var/log/pacemaker/pacemaker.log").read_text(errors="replace")
    return log.count("Calculated transition")


def test_a_transaction_reaches_the_other_member(lab, first):
    assert json.loads(lab.nodes[2].run(python(TRANSACTION)).stdout) == [True, False]
    probes = {name: text for name, text in records(first).items() if name.startswith("probe-")}
    assert probes == {"probe-a": "2:a", "probe-c": "c"}
    first.run(["slipway", "reconcile", "run", "records"])
    assert "slipway-probe-b" not in first.run(["cibadmin", "--query"]).stdout


def stop_pcsd_proxies(node):
    """Stop the proxies, as three idle minutes would. Return the states of pcsd's two units."""

    def read_final_states():
        # systemd keeps pcsd if one proxy exits while the other has a job, so they stop in turn.
        for proxy in ("slipway-pcsd.service", "slipway-pcsd-local.service"):
            node.run(["systemctl", "stop", proxy])
        states = node.run(["systemctl", "is-active", "pcsd", "pcsd-ruby"], check=False)
        return states.stdout.split() if set(states.stdout.split()) <= STOPPED else None

    return wait_until(read_final_states, 60, "pcsd to stop", where=node.name)


def test_pcsd_stops_with_its_proxies_and_starts_for_another_member(lab, first):
    assert stop_pcsd_proxies(lab.nodes[2]) == ["inactive", "inactive"]
    assert "node2: Online" in first.run(["pcs", "pcsd", "status", "node2"]).stdout


def test_a_pcsd_that_does_not_exit_leaves_no_failed_unit(lab, first):
    assert "node2: Online" in first.run(["pcs", "pcsd", "status", "node2"]).stdout
    lab.nodes[2].run(["systemctl", "kill", "--signal=SIGSTOP", "pcsd-ruby.service"])
    assert stop_pcsd_proxies(lab.nodes[2]) == ["inactive", "inactive"]


def test_scheduler_inputs_are_limited(first):
    argv = ["crm_attribute", "--query", "--quiet", "--name", "pe-input-series-max"]
    wait_until(
        lambda: first.run(argv, check=False).stdout.strip() == "400" or None,
        180,
        "the limit",
        where=first.name,
    )


def test_a_routine_replication_result_causes_no_scheduler_run(lab, first):
    source = lab.nodes[2]
    wait_online(first, {first.name, source.name})
    controller = next(node for node in (first, source) if node.name == leader(first))

    def save(time, error=""):
        source.run(python(SAVE_OUTCOME, str(time), error))

    def wait_for_time(time):
        def has_time():
            return int(first.run(python(READ_TIME)).stdout) == time or None

        wait_until(has_time, 30, f"the result of {time}", where=first.name)

    # The target has not announced its support yet.
    source.run(python(ANNOUNCE, source.name))
    save(1000)
    save(2000)
    assert records(source)[OUTCOME] == "node2:2000:1:"
    first.run(python(ANNOUNCE, first.name))

    # Other services may still write records after the join; an undisturbed attempt counts.
    def measure():
        before, runs = records(first), count_scheduler_runs(controller)
        for time in (3000, 4000):
            save(time)
            wait_for_time(time)
        runs = count_scheduler_runs(controller) - runs
        assert records(first)[OUTCOME] == "node2:2000:1:"
        return [runs] if records(first) == before else None

    assert wait_until(measure, 120, "a period without other writes", where=first.name) == [0]
    runs = count_scheduler_runs(controller)
    save(4000, "no route")
    wait_until(
        lambda: count_scheduler_runs(controller) > runs or None,
        60,
        "a scheduler run",
        where=controller.name,
    )

    save(5000)
    save(6000)
    wait_for_time(6000)
    source.shut_down()
    argv = ["attrd_updater", "--query", "--all", "--name", "slipway-updates-node2"]
    wait_until(
        lambda: 'host="node2"' not in first.run(argv).stdout or None,
        60,
        "attrd to drop the source",
        where=first.name,
    )
    assert records(first)[OUTCOME] == "node2:5000:1:"
    wait_for_time(6000)
