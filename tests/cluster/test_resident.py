"""The reconcilers repair what they own, and no guest depends on the node's service."""

import pytest

from agent.cluster.paths import SHARED_SECRET
from agent.cluster.previous_release import channels, csync2
from agent.node.config import ROLLBACK_SNAPSHOT_MARKER
from image.tryout.wait import wait_until
from tests.cluster.members import (
    define,
    domain,
    paused,
    running,
    three_hosts_with_ha,
    wait_for_ha,
    wait_for_owner,
    wait_until_idle,
)

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
# Longer than the period of each reconciler that notices a change without a hint.
SECONDS = 200
SAVED_CIB = "/var/lib/pacemaker/cib/cib.xml"
OWNED_FILES = (
    "/etc/slipway/cluster.nft",
    *("/etc/chrony/sources.d/slipway-members.sources", "/run/slipway/records/guests"),
    *("/etc/slipway/firewall/settings.json", "/etc/slipway/firewall/guests"),
    *("/etc/slipway/firewall/node.nft", "/var/lib/slipway/definitions/vm-web.xml"),
    "/var/lib/slipway/configuration/records/config-section-firewall",
    "/etc/udev/rules.d/61-slipway-guest-devices.rules",
)
LVM_FILTER = "/etc/lvm/lvmlocal.conf"
TABLES = (
    "inet slipway_cluster",
    "inet slipway_consoles",
    "inet slipway_tunnel",
    "inet slipway_node",
    "bridge slipway_guests",
)
NIC = "<interface type='bridge'><source bridge='vmbr0'/><target dev='tapweb'/></interface>"
SERVICE = ("slipway-api.socket", "slipway-api.service")


def sh(node, script, **options):
    return node.run(["sh", "-ec", script], **options).stdout


def read_status(node):
    return sh(node, "slipway reconcile status", check=False)


def wait_for(node, condition, what):
    wait_until(lambda: condition() or None, SECONDS, what, where=node.name, interval=0.5)


@pytest.fixture(scope="module")
def members(lab):
    made = first, second, _ = three_hosts_with_ha(lab)
    define(first, domain("web", NIC))
    wait_for_owner(second, "web", "node1")
    # The host's kernel may be unable to track connections on a bridge.
    sh(first, "slipway firewall guest web --no-stateful; slipway firewall enable")
    sh(first, "slipway firewall confirm || true; slipway vm start web")
    for node in made:
        path = node.root / "etc/slipway/firewall/node.nft"
        wait_for(node, path.exists, "the firewall to be enabled")
    wait_until_idle(made, 3)
    return made


def test_deleted_and_corrupted_files_and_rules_are_repaired(members):
    def read(node):
        queries = [["cat", x] for x in OWNED_FILES]
        queries += [["lvmconfig", "devices/global_filter"]]
        queries += [["nft", "--stateless", f"list table {x}"] for x in TABLES]
        return {argv[-1]: node.run(argv, check=False).stdout for argv in queries}

    def delete(node):
        sh(node, f"rm {' '.join(OWNED_FILES)}; nft flush ruleset; sed -i /node3/d /etc/hosts")
        sh(node, f"rm {LVM_FILTER}")

    def corrupt(node):
        sh(node, "; ".join(f"echo damaged >{path}" for path in OWNED_FILES))
        sh(node, "; ".join(f"nft add chain {table} damaged" for table in TABLES))
        sh(node, f"sed -i s/rbd/damaged/ {LVM_FILTER}")

    # Only a node with a filtered guest has all tables.
    first, before = members[0], read(members[0])
    assert all(before.values()), before
    for damage in (delete, corrupt):
        damage(first)
        wait_for(first, lambda: read(first) == before, "all files and rules to be repaired")
        assert "node3" in sh(first, "cat /etc/hosts")


def test_certificates_and_second_factors_are_repaired(members):
    first, second, _ = members
    state, link = "/var/lib/slipway/cluster", "/etc/pki/libvirt/servercert.pem"
    secret = "/var/lib/slipway/second-factor/root"
    is_whole = (
        f"[ ! -s {state}/revoked.crl ]; cmp {link} {state}/node.crt; "
        f"openssl x509 -noout -in {state}/serving.pem; head -n 1 {secret}"
    )
    sh(first, "slipway sign-in enrol root")
    wanted = sh(first, is_whole)
    for damage in (
        "true",
        f"echo damaged | tee {state}/revoked.crl {state}/serving.pem; ln -sf /none {link}",
        f"echo damaged >{secret}",
        f"rm {state}/serving.pem {link} {secret}",
    ):
        sh(second, damage)
        wait_for(second, lambda: sh(second, is_whole, check=False) == wanted, "the repair")


def test_a_key_that_changes_during_a_run_is_derived_again(members):
    node = members[0]
    shared, key = (node.root / x.relative_to("/") for x in (SHARED_SECRET, csync2.SECRET))
    original = shared.read_bytes()
    # Only a member that serves the previous release has this key.
    sh(node, f"install -D /dev/null {ROLLBACK_SNAPSHOT_MARKER}")
    sh(node, f"systemctl enable {channels.SOCKETS[0]}; slipway reconcile run previous-release")
    # The reconciler calls nft after it has derived the key, so this changes its input meanwhile.
    wrapper = node.root / "usr/local/sbin/nft"
    wrapper.write_text(
        "#!/bin/sh\n[ $2 != /etc/slipway/cluster.nft ] || [ ! -e /root/key ] ||\n"
        f'mv /root/key {SHARED_SECRET}\nexec /usr/sbin/nft "$@"\n'
    )
    wrapper.chmod(0o755)
    sh(node, "systemctl stop slipway-api.service")
    (node.root / "root/key").write_bytes(original)
    shared.write_bytes(b"an earlier key")
    sh(node, "systemctl start slipway-api.service")
    wait_for(node, lambda: not (node.root / "root/key").exists(), "the key to change")
    wait_for(node, lambda: key.read_text().strip() == csync2.derive_key(original), "the new key")
    wrapper.unlink()
    sh(node, f"rm {ROLLBACK_SNAPSHOT_MARKER}; slipway reconcile run previous-release")


def test_a_guests_port_is_attached_again_while_another_reconciler_hangs(members):
    first = members[0]
    with paused(first, "guests"):
        sh(first, "touch /run/slipway/reconcile/guests.hint; ip link set tapweb nomaster")
        sh(first, "/usr/lib/NetworkManager/dispatcher.d/80-slipway vmbr0 up")
        wait_for(
            first, lambda: "master vmbr0" in sh(first, "ip link show up dev tapweb"), "the port"
        )
        wait_for(first, lambda: "guests: " in read_status(first), "the difference")
    wait_for(first, lambda: "web to vmbr0" in sh(first, "journalctl -u slipway-api"), "its log")


def test_pacemaker_saves_the_cib_again_after_a_failed_write(members):
    first, second, _ = members
    folder = SAVED_CIB.rpartition("/")[0]
    sh(second, f"mount --bind -o ro {folder} {folder}")
    sh(first, "slipway firewall rule add accept --guest web --comment unsaved")
    settings = second.root / "etc/slipway/firewall/settings.json"
    wait_for(second, lambda: "unsaved" in settings.read_text(), "the change to be applied")
    wait_for(second, lambda: "Pacemaker has not saved" in read_status(second), "the difference")
    sh(second, f"umount {folder}")
    wait_for(second, lambda: "No differences" in read_status(second), "the CIB to be saved")
    assert "slipway-save-request" in sh(second, f"cat {SAVED_CIB}")


@pytest.mark.parametrize(
    ("disable", "enable"),
    [
        (f"systemctl stop {' '.join(SERVICE)}", f"systemctl start {' '.join(SERVICE)}"),
        ("systemctl freeze slipway-api", "systemctl thaw slipway-api"),
    ],
    ids=["stopped", "frozen"],
)
def test_guests_start_stop_and_fail_over_without_the_service(members, disable, enable):
    first, second, third = members
    name = f"ha-{disable.split()[1]}"
    define(first, domain(name))
    wait_for_owner(second, name, "node1")
    sh(first, f"slipway vm start {name}; slipway ha add {name}")
    wait_for_ha(first, name, "node1")
    wait_until_idle(members, 2)
    try:
        for node in members:
            sh(node, disable)
        sh(first, "slipway vm stop web --force")
        assert "web" not in running(first)
        sh(first, "slipway vm start web")
        assert "web" in running(first)
        # A guest that has failed as often as it may is recovered on another node.
        sh(first, f"slipway ha set {name} --max-restarts 0; virsh destroy {name}")
        wait_for(second, lambda: name in running(second) + running(third), "the failover")
    finally:
        for node in members:
            sh(node, enable)


def test_a_guest_that_a_tag_names_leaves_ha(members):
    first, second, _ = members
    define(first, domain("tagged"))
    wait_for_owner(second, "tagged", "node1")
    sh(first, "slipway vm start tagged; slipway ha add tagged; pcs tag create site vm-tagged")
    wait_for_ha(first, "tagged", "node1")
    sh(first, "slipway ha remove tagged")
    assert "tagged" in running(first)
    assert "vm-tagged" not in sh(first, "cibadmin --query --scope resources")
