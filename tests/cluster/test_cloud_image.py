"""The first boots of a real cloud image and of its clones."""

import pytest

from image.tryout.wait import wait_until
from tests.cluster.guests import ADDRESS, BRIDGE, Shell, start_host
from tests.guest_image import build_guest_image

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
IMAGE, SHARE, SECONDS = "/var/tmp/guest.qcow2", "/srv/shared", 900
ROUTED = "198.51.100.7"


def test_a_routed_address_resolves_names_and_clones_get_their_own_leases(lab, tmp_path):
    def slipway(line):
        return node.run(["slipway", *line.split()], limit=SECONDS).stdout

    def inside(name, script):
        def has_booted():
            return node.run([*argv, "test -e /run/cloud-init/result.json"], check=False).status == 0

        argv = ["slipway", "vm", "exec", name, "--", "sh", "-ec"]
        wait_until(lambda: has_booted() or None, SECONDS, "cloud-init", where=name, interval=5)
        return node.output(*argv, script)

    node: Shell = start_host(lab, tmp_path).ssh
    node.copy(build_guest_image(), IMAGE)
    listen = (f"--listen-address={ADDRESS}", "--bind-interfaces", "--no-resolv", "--pid-file=")
    node.output("dnsmasq", *listen, "--host-record=files.example.org,192.0.2.80")
    node.run(["sh", "-c", f"rm -f /etc/resolv.conf; echo nameserver {ADDRESS} >/etc/resolv.conf"])
    node.output("ip", "route", "add", ROUTED, "dev", BRIDGE)
    node.output("install", "-d", "-o", "1234", "-g", "1234", SHARE)
    small = "--no-kvm --memory 512M --cores 1 --disk 2G"
    slipway(
        f"vm create base --image {IMAGE} {small} --ip {ROUTED}/32 --gateway {ADDRESS} "
        f"--share {SHARE}"
    )
    assert inside("base", "getent hosts files.example.org").split()[0] == "192.0.2.80"
    assert f"default via {ADDRESS} dev eth0" in inside("base", "ip route")
    inside("base", "mount -t virtiofs shared /mnt; setpriv --reuid 1234 sh -c 'echo hi >/mnt/a'")
    assert node.output("stat", "--format=%u %s", f"{SHARE}/a") == "1234 3"
    identities = [inside("base", "cat /etc/machine-id")]
    slipway(f"vm stop base --timeout {SECONDS}")
    slipway("vm set base --ip dhcp --share none")
    slipway("vm template base")

    for name in ("one", "two"):
        slipway(f"vm clone base {name} --linked")
        slipway(f"vm start {name}")
    leases = set()
    for name in ("one", "two"):
        identities.append(inside(name, "cat /etc/machine-id"))
        script = "/usr/lib/systemd/systemd-networkd-wait-online --ipv4; ip -4 -br address show eth0"
        leases.add(inside(name, script).split()[2])
    assert len(set(identities)) == 3
    assert len(leases) == 2 and all(each.startswith("10.0.2.") for each in leases)
