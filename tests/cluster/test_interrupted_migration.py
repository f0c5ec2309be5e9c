"""A migration's process dies at its critical steps, and the cluster removes what is left."""

from itertools import permutations

import pytest

from agent.cluster.network.libvirt import member_uri
from agent.ownership.query import LIBVIRT_DEFINITIONS_DIR
from tests.cluster.ceph_steps import sh, wait
from tests.cluster.laboratory import wait_online
from tests.cluster.members import (
    define,
    domain,
    read_json,
    three_hosts_with_ha,
    wait_for_ha,
    wait_for_owner,
)
from tests.lab.background import repeated

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

SECONDS = 180
# At the chosen call, it does the given work instead, and then hangs.
TRAP = """#!/bin/sh
case "$*" in "{words} "*) {work}; rm "$0"; : >/run/trapped; exec sleep infinity ;; esac
exec {path} "$@"
"""
# The VM has no system that would obey the shutdown.
STOP_AFTER_FAILURE = "! crm_mon -1 | grep -q '^Failed Resource' || virsh destroy web || :"


@pytest.fixture(scope="module")
def members(lab):
    return three_hosts_with_ha(lab)


def cut_power_in(node, command, trap, work):
    program, words = trap.split(maxsplit=1)
    script = TRAP.format(words=words, work=work, path=sh(node, f"command -v {program}"))
    node.run(["install", "/dev/stdin", f"/usr/local/sbin/{program}"], input=script)
    sh(node, f"systemd-run slipway {command}")
    wait(node, "test -e /run/trapped")
    node.power_off()


def boot(node, members):
    node.boot()
    wait_online(node, {each.name for each in members}, SECONDS)
    wait(node, 'test -z "$(ls /var/lib/slipway/unfinished-1)"')


def list_defined(members):
    return [sh(node, "virsh list --all --name") for node in members]


def test_a_vm_that_was_not_handed_over_stays(members):
    first, second, _ = members
    define(first, domain("db"))
    wait_for_owner(second, "db", first.name)
    cut_power_in(first, "migrate db node2", "virsh migrate", '/usr/bin/virsh "$@"')
    assert list_defined([second]) == ["db"]
    boot(first, members)
    assert list_defined(members) == ["db", "", ""]


def test_a_target_that_could_not_save_the_definition_forgets_the_vm(members):
    first, second, _ = members
    sh(second, f"mount --bind --read-only {LIBVIRT_DEFINITIONS_DIR} {LIBVIRT_DEFINITIONS_DIR}")
    assert first.run(["slipway", "migrate", "db", second.name], check=False).status
    assert sh(second, "virsh list --all --transient --name") == "db"
    sh(second, f"umount {LIBVIRT_DEFINITIONS_DIR}")
    wait(first, "slipway reconcile run unfinished >&2")
    assert list_defined(members) == ["db", "", ""]


def test_a_vm_that_was_deleted_on_the_target_does_not_return(members):
    first, second, _ = members
    # This is the only program between the transfer of the claim and the source's undefining.
    sh(first, "virsh autostart db")
    trap = f"virsh --connect {member_uri(second.name)} autostart"
    cut_power_in(first, "migrate db node2", trap, "/usr/bin/virsh autostart --disable db")
    wait(second, "slipway vm delete db --yes >&2")
    boot(first, members)
    assert list_defined(members) == ["", "", ""]
    assert read_json(second, "guest", "list", "--cluster")["guests"] == []


def test_an_ha_managed_vm_is_not_tied_to_the_target(members):
    first, second, _ = members
    define(first, domain("web"))
    wait_for_owner(second, "web", first.name)
    sh(first, "virsh start web; slipway ha add web")
    wait_for_ha(second, "web", first.name)
    cut_power_in(first, "migrate web node2", "pcs resource move", "crm_resource -M -r $3 -N $4")
    assert "cli-prefer" in sh(second, "cibadmin --query --scope constraints")
    boot(first, members)
    assert "cli-prefer" not in sh(second, "cibadmin --query --scope constraints")
    wait_for_ha(second, "web", second.name)


def test_a_full_target_is_refused_before_pacemaker_would_restart_the_vm(members):
    _, second, third = members
    before = sh(second, "virsh domid web")
    sh(third, "mount -t tmpfs -o size=1M full /var/lib/libvirt")
    refused = second.run(["slipway", "migrate", "web", third.name], check=False)
    drain = sh(second, "slipway maintenance on node2 --dry-run")
    sh(third, "umount /var/lib/libvirt")
    assert "No space left" in refused.stderr and sh(second, "virsh domid web") == before
    assert "node1" in drain and "under HA" not in drain


def test_a_drain_sends_no_other_vm_to_a_full_target(members):
    first, *others = members
    define(first, domain("db"))
    wait_for_owner(first, "db", first.name)
    sh(first, "virsh start db")
    for full, free in permutations(others):
        sh(full, "mount -t tmpfs -o size=1M full /var/lib/libvirt")
        drain = sh(first, "slipway maintenance on node1 --dry-run")
        sh(full, "umount /var/lib/libvirt")
        assert free.name in drain and full.name not in drain


def test_a_repeated_migration_is_completed_although_the_cib_changes(members):
    _, second, third = members
    with repeated(lambda: sh(second, "crm_attribute --name=noise --update=$(date +%s)"), 4):
        for target in (third, second, third):
            assert "restarted" not in sh(second, f"slipway migrate web {target.name} 2>&1")
    assert sh(third, "virsh domstate --reason web") == "running (migrated)"
    assert (
        sh(third, "journalctl -q -t pacemaker-controld | grep -c 'Result of migrate_from'") == "2"
    )
    wait(second, "test $(cibadmin --query | grep -c operation=.migrate_from) = 1")


def test_a_migration_that_became_a_restart_says_so(members):
    first, _, third = members
    hook = "/etc/libvirt/hooks/qemu.d/refuse"
    first.run(["install", "/dev/stdin", hook], input='#!/bin/sh\n[ "$2" != migrate ]\n')
    with repeated(lambda: sh(third, STOP_AFTER_FAILURE), 2):
        assert "was restarted" in sh(third, f"slipway migrate web {first.name} 2>&1")
    assert sh(first, "virsh domstate --reason web") == "running (booted)"
