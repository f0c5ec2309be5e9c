"""A hung member is fenced through its BMC, and by its watchdog if that is dead."""

import os
import signal
import threading
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field

import pytest

from agent.cluster.pacemaker.fencing import choose_timeouts
from image.tryout.wait import wait_until
from tests.bmcs import PASSWORD, Recorded, redfish
from tests.cluster.alerts import mailbox_of, watch
from tests.cluster.cockpit import browsing
from tests.cluster.forms import has, lacks, on, submit, use
from tests.cluster.laboratory import record, wait_online
from tests.cluster.members import MOVED_SECONDS, read_json
from tests.cluster.node import Node
from tests.cluster.person import cable, open_page
from tests.cluster.watchdog import watchdog
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
NAMES = {"node1", "node2", "node3"}


@dataclass
class NodeBmc(Recorded):
    """The test boots the node, because a node's processes must not be this thread's."""

    node: Node = field(kw_only=True)
    alive: threading.Event = field(default_factory=threading.Event)
    resets: list = field(default_factory=list)

    def stop(self):
        super().stop()
        self.node.power_off()

    def respond(self, *request):
        self.alive.wait()
        return super().respond(*request)


def set_bmc(caller, name, bmc, **options):
    argv = ["slipway", "node", "bmc", "set", name, "--url", bmc.url, "--username", bmc.username]
    argv += ["--fingerprint", bmc.fingerprint, "--password-file", "-"]
    return caller.run(argv, input=f"{PASSWORD}\n", **options)


def wait(look, what):
    wait_until(lambda: look() or None, MOVED_SECONDS, what, where="lab", interval=0.3)


def read_cib(node):
    return node.run(["cibadmin", "--query"]).stdout


@pytest.fixture(scope="module")
def bmcs(lab):
    nodes = [lab.blank(number) for number in (1, 2, 3)]
    with ExitStack() as stack:
        stack.enter_context(cable(lab.switch))
        mocks, settings = [], []
        for node in nodes:
            (node.root / "etc/has-bmc").touch()
            node.boot()
            resets = stack.enter_context(watchdog(node, choose_timeouts(3).watchdog))
            mocks.append(NodeBmc(f"LAB-{node.name}", is_on=True, node=node, resets=resets))
            settings.append(
                stack.enter_context(redfish(mocks[-1], lab.folder, lab.switch.address(254, 0)))
            )
            mocks[-1].alive.set()
            stack.callback(mocks[-1].alive.set)
        lab.form(nodes, lab.kit((1, 2, 3), ha=True))
        wait_online(nodes[0], NAMES)
        swapped = set_bmc(nodes[0], "node2", settings[2], check=False)
        assert swapped.status == 1 and "LAB-node3" in swapped.stderr
        for node, bmc in zip(nodes, settings, strict=True):
            set_bmc(nodes[0], node.name, bmc)
        wait(
            lambda: all(
                x in read_cib(nodes[0])
                for x in ("(node1|node2|node3)", *(f"hardware-{n}" for n in NAMES))
            ),
            "the fence device",
        )
        nodes[0].run(["pcs", "resource", "create", "service", "ocf:pacemaker:Dummy"])
        nodes[0].run(["pcs", "constraint", "location", "service", "prefers", "node2"])
        yield mocks


def is_serving(node):
    return node.run(["test", "-e", "/run/Dummy-service.state"], check=False).status == 0


def hang(node):
    """Stop all processes of a node, as a hung kernel does."""
    for group in (node.cgroups / node.name).rglob("cgroup.procs"):
        for pid in set(map(int, group.read_text().split())) - {node.life}:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGSTOP)


def measure_failover(bmcs, name):
    first, second, third = (each.node for each in bmcs)
    wait(lambda: [*map(is_serving, (first, second, third))] == [False, True, False], "node2")
    begin = time.monotonic()
    hang(second)
    wait(lambda: is_serving(first) or is_serving(third), "the failover")
    assert second.life is None
    record(test=f"failover of a hung member, {name}", seconds=time.monotonic() - begin)
    second.boot()
    wait_online(first, NAMES, MOVED_SECONDS)


def test_any_member_controls_the_power(bmcs):
    first, _, third = (each.node for each in bmcs)
    assert read_json(third, "node", "power", "status", "node3")["power"] == "on"
    first.run(["slipway", "node", "locate", "node2"])
    refused = first.run(["slipway", "node", "power", "reset", "node2"], check=False)
    assert "--force" in refused.stderr and bmcs[1].locator and not bmcs[1].events


def test_the_web_ui_controls_the_power_and_changes_a_bmc(bmcs):
    first, third = bmcs[0].node, bmcs[2]
    listed = "slipway node bmc list --json"
    known = read_json(first, "node", "bmc", "list")["node3"]
    login = {key: known[key] for key in ("url", "username", "fingerprint")}
    open_page(first)
    with browsing(first.addresses[0], TOP / "out/web-forms") as page:
        page.sign_in()
        page.limit = 120
        for submission in on(
            "nodes/node3/power",
            use("delete-bmc", lacks(listed, "node3")),
            use("edit-bmc", has(listed, "node3"), password=PASSWORD, **login),
        ):
            submit(page, first, submission)
        page.click("locator-on")
        wait(lambda: third.locator, "the light")
        page.click("power-off")
        page.shows("dialog", "Its guests are killed")
        page.click("dialog-cancel")
        page.screenshot("power")
    wait(lambda: "(node1|node2|node3)" in read_cib(first), "the fence device")


def test_the_bmc_fences_a_hung_member(bmcs):
    measure_failover(bmcs, "BMC")
    assert [each.events for each in bmcs] == [[], ["off", "None"], []]


def test_the_watchdog_fences_it_if_the_bmc_is_dead(bmcs):
    bmcs[1].alive.clear()
    before = len(bmcs[1].resets), list(bmcs[1].events)
    measure_failover(bmcs, "dead BMC")
    assert (len(bmcs[1].resets) - 1, bmcs[1].events) == before


def test_a_dead_bmc_raises_an_alert(lab, bmcs):
    with mailbox_of(lab).served() as mailbox:
        watch([each.node for each in bmcs], mailbox)
        mailbox.wait_for("the BMC of node2 cannot be used")


def test_the_web_ui_cuts_and_restores_the_power(bmcs):
    first, third = bmcs[0].node, bmcs[2]
    with browsing(first.addresses[0], TOP / "out/web-forms") as page:
        page.sign_in()
        page.limit = 120
        page.go("nodes/node3/power")
        page.click("power-off")
        page.submit(confirmation="node3")
        assert third.node.life is None
        # Fencing leaves a server on, so it is switched off again.
        wait(lambda: "node3" in read_json(first, "cluster", "status")["fenced"], "the fencing")
        third.is_on = False
        page.reload()
        page.click("power-on")
        wait(lambda: third.is_on, "the power")
    third.node.boot()
    wait_online(first, NAMES, MOVED_SECONDS)


def test_no_password_is_readable_and_the_device_goes_with_the_last_bmc(bmcs):
    first = bmcs[0].node
    for command in (
        "cibadmin --query",
        "journalctl",
        "slipway config export",
        "slipway node bmc list --json",
    ):
        assert "Qx7" not in first.run(command.split()).stdout
    assert (
        first.run(["grep", "-rq", "Qx7", "/var/log", "/var/lib/pacemaker"], check=False).status == 1
    )
    for name in NAMES:
        first.run(["slipway", "node", "bmc", "delete", name])
    wait(lambda: "slipway-bmc" not in read_cib(first).partition("<status")[0], "no fence device")
