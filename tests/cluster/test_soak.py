"""For two hours, three users work on three members that lose power, links and free space.

Each round has one fault. After the recovery, every acknowledged write and change must be there. The
seed decides the faults and each user's choices, but not how their timing interleaves. A power cut
kills a node's processes, but loses none of the host's cached writes.
"""

import os
import time
from concurrent.futures import ThreadPoolExecutor, wait
from operator import not_
from random import Random
from threading import Event

import pytest

from agent.core.wait import poll_until
from tests.cluster.api import CLIENT_WARNINGS
from tests.cluster.ceph_steps import sh
from tests.cluster.soak.faults import FAULTS
from tests.cluster.soak.site import WRITERS, log, open_site
from tests.cluster.soak.users import ApiUser, Operator, ShellUser, read_facts

MINUTES = int(os.environ.get("SLIPWAY_SOAK_MINUTES", "120"))
SEEDS = os.environ.get("SLIPWAY_SOAK_SEED", "1 2 3").split()
# Pacemaker forgets a failure after ten minutes.
ALERT_SECONDS = 720
# The allocator and the caches vary this much without a leak.
MEMORY_TOLERANCE, FILES_TOLERANCE = 1.1, 4
# A unit's main process may be only the client of a worker, which the service has forked for it.
USAGE = """service=$(systemctl show --value --property MainPID slipway-api)
workers=$(for unit in api rest watch; do
    pgrep --oldest --parent $service --cgroup /system.slice/slipway-$unit.service || exit
done)
for pid in $service $workers; do
    echo $pid $(awk '/^RssAnon/ { print $2 }' /proc/$pid/status) $(ls /proc/$pid/fd | wc -l)
done"""
COMPLAINTS = "journalctl --quiet --unit='slipway*' --grep='Traceback|is damaged' || :"

pytestmark = [pytest.mark.lab, pytest.mark.matrix(minutes=MINUTES + 25), CLIENT_WARNINGS]


# The ID has the duration, so that a short run is not recorded as the long one.
@pytest.fixture(scope="module", params=SEEDS, ids=lambda seed: f"seed-{seed}-{MINUTES}-minutes")
def seed(request):
    settings = f"SLIPWAY_SOAK_SEED={request.param} SLIPWAY_SOAK_MINUTES={MINUTES}"
    log(f"to repeat: ./build.sh run -- env {settings} python3 -m pytest -sm matrix {__file__}")
    return request.param


@pytest.fixture
def site(seed):
    with open_site() as made:
        yield made


def read_agreed_facts(site):
    first, *others = map(read_facts, site.members)
    return all(each == first for each in others) and first


def run_round(site, users, fault, victim, chance):
    ended = Event()
    with ThreadPoolExecutor() as pool:
        working = [pool.submit(user.work, ended) for user in users]
        try:
            wait(working, chance.uniform(15, 45))
            log("FAULT", fault.__name__, victim.name)
            with fault(victim):
                wait(working, chance.uniform(40, 70))
        finally:
            ended.set()
        log("the fault has ended")
        site.recover()
    for each in working:
        each.result()
    site.recover()
    facts = site.wait(lambda: read_agreed_facts(site), "all members to agree")
    for user in users:
        user.check(facts)
    for name in WRITERS:
        site.check_writer(name)
    for node in site.members:
        assert not sh(node, COMPLAINTS)


def read_usage(node):
    """Return the KiB of RAM and the number of open files of each lasting process, by its PID."""
    rows = (map(int, line.split()) for line in sh(node, USAGE).splitlines())
    return {pid: (memory, files) for pid, memory, files in rows}


def list_grown(node, warm):
    usage = read_usage(node)
    assert usage.keys() == warm.keys(), "a service has restarted"
    return [
        (warm[pid], usage[pid])
        for pid, (memory, files) in warm.items()
        if usage[pid][0] > memory * MEMORY_TOLERANCE or usage[pid][1] > files + FILES_TOLERANCE
    ]


def check_nothing_is_left(site):
    assert {path.name for path in site.share.rglob("*") if path.is_file()} == set(WRITERS)
    for node in site.members:
        assert read_facts(node).keys() == {("vm", name) for name in WRITERS}
        assert set(sh(node, "virsh list --all --name").split()) <= set(WRITERS)
    assert "rsc_location" not in sh(site.members[0], "cibadmin --query --scope constraints")


def test_nothing_is_lost_or_left_behind(site, seed):
    chance = Random(seed)
    administrators = [
        kind(site, name, Random(chance.random()), writer)
        for kind, name, writer in zip((ShellUser, ApiUser), ("shell", "script"), WRITERS)
    ]
    users = [*administrators, Operator(site, "mover", Random(chance.random()))]
    # One member has no fault, so that its service grows old.
    steady, *victims = chance.sample(site.members, len(site.members))
    # Nodes in namespaces always have some alerts, for example about their clocks.
    alerts, usages, end = site.list_alerts(), [], time.monotonic() + MINUTES * 60
    while time.monotonic() < end:
        for fault in chance.sample(FAULTS, len(FAULTS)):
            run_round(site, users, fault, chance.choice(victims), chance)
            usages.append(read_usage(steady))
            log("PID, KiB and files:", usages[-1])
    log("confirmed:", *(user.confirmed for user in users))
    assert all(user.confirmed.total() >= len(usages) / 2 for user in users)
    for user in administrators:
        assert user.confirmed.keys() >= {"create_vm", "set_vm", "create_pool"}
        user.delete_all()
    site.recover()
    check_nothing_is_left(site)
    assert poll_until(alerts.issuperset, site.list_alerts, ALERT_SECONDS, 10) <= alerts
    # The members query each other, and a request has open files while it lasts.
    assert not poll_until(not_, lambda: list_grown(steady, usages[len(usages) // 4]), 60, 2)
