"""What the templates become is read by the program that it is for."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from agent.core.template import TEMPLATES
from tests.in_place import run_in_place
from tests.root.templates import trees

Trees = Callable[[Path], Iterator[Path]]
Made = Callable[[Trees], list[Path]]


@dataclass(frozen=True)
class Read:
    """The trees that have what a template becomes, and the line of shell that reads it there.

    The line gets the files as its arguments, and ends well when its program understands them.
    at: where the files are, when that is not the template's path, whole or below its first folder.
    """

    trees: Trees
    line: str
    at: str = ""


def each(line: str) -> str:
    """A line that reads one file, for all of them."""
    return f"set -e; for file; do {line}; done"


def silent(line: str) -> str:
    """For a program that ends well whatever it reads: it says nothing."""
    return f"! {line} 2>&1 | grep ."


APPARMOR = """echo 'profile x { include <local/abstractions/libvirt-qemu> }' |
apparmor_parser --skip-kernel-load --skip-cache"""
APT = "apt-config dump"
CEPH = each('ceph-conf --conf "$file" --name osd.0 --show-config-value fsid | grep ^8b6c')
DRBD = each('/usr/lib/drbd/drbdadm-84 -d -c "$file" attach all | grep resource-and-stonith')
CHRONY = "chronyd -p"
CHRONY_SOURCES = each('chronyd -p -f "$file"')
COMPLETION = 'shellcheck --shell=bash "$@"'
# Status 2: there is no file to show.
CSYNC2 = each('CSYNC2_SYSTEM_DIR=${file%/*} csync2 -N node1.tunnel -L || [ "$?" = 2 ]')
DNSMASQ = 'dnsmasq --test --conf-file="$1"'
FSTAB = "findmnt --verify"
GRUB = each('grub-script-check "$file"')
KEYS = each('[ "$(ssh-keygen -l -f "$file" | wc -l)" = "$(wc -l <"$file")" ]')
IFUPDOWN = 'ifquery --interfaces="$1" eth0'
LINKS = "! udevadm test-builtin net_setup_link /sys/class/net/lo 2>&1 | grep ^/etc"
LXC = each('lxc-info --name=x --rcfile="$file" --config=lxc.hook.pre-start')
# What it does not know it does not tell.
LXC_DEFAULTS = """grep ^[^#] "$1" | while read -r key _ value; do
    [ "$(lxc-config "$key")" = "$value" ] || exit 1
done"""
JSON = each('python3 -m json.tool "$file"')
MANUAL = 'mandoc -T lint -W error "$@"'
MODPROBE = "! modprobe --showconfig 2>&1 | grep ignoring"
# It has no other way than to start, and tells its state when it has read all.
NETWORKD = """mkdir /run/systemd; /usr/lib/systemd/systemd-networkd 2>/tmp/said &
while kill -0 $! && ! [ -e /run/systemd/netif/state ]; do sleep 0.1; done
kill $!; wait; ! grep ^/etc /tmp/said"""
NETWORK_MANAGER = "NetworkManager --print-config"
# It knows users by their numbers.
NFT = "useradd --system slipway-enrolment\n" + each('nft --check --file "$file"')
NGINX = 'nginx -t -c "$1"'
PAM = silent("pam-auth-update --enable slipway-second-factor slipway-enrolled-only")
PRESET = silent("systemctl --root=/ --quiet preset slipway-agent.service")
# What it does not know is not in what it gives back.
PROFILE = each(
    'nmcli --offline connection modify connection.zone "" <"$file" >/tmp/kept; '
    'grep --invert-match --line-regexp --fixed-strings --file=/tmp/kept "$file" && exit 1 || true'
)
PYTHON = 'python3 -m py_compile "$@"'
# Some are for the initrd, whose functions they source.
SHELL = 'shellcheck --severity=warning --exclude=SC1091 "$@"'
SETTINGS = 'shellcheck --shell=sh --exclude=SC2034 "$@"'
SFTP_LOGIN = 'ssh -G -F "$1" backup@nas | grep "^identityfile /run/key$"'
SOURCES = "apt-get update --print-uris | grep 0.2.0-3f9a1c"
DEBIAN_SOURCES = "apt-get update --print-uris | grep debian-security.list/dists/trixie-security"
SSHD = "mkdir -p /run/sshd; ssh-keygen -t ed25519 -N '' -f /key; sshd -t -h /key"
SSSD = "sssctl config-check"
# It says so when it has read all, if it may, and goes on.
STUNNEL = """sed 's/^foreground = .*/foreground = yes/' "$1" >/loud
stunnel4 /loud >/said 2>&1 &
while kill -0 $! && ! grep 'Configuration successful' /said; do sleep 0.1; done
grep 'Configuration successful' /said"""
SUDO = "visudo --check"
SYSTEMD = 'systemd-analyze verify --man=no --recursive-errors=no "$@"'
# A drop-in for a prefix has no unit of its own, and Cockpit is only on nodes, so units are made up.
SYSTEMD_ADDED = f"""set -- $(for file; do
    unit=${{file%.d/*}}
    case $unit in *-.service | */cockpit-*)
        unit=/tmp/$(basename "$unit" | sed 's/-[.]/-any./')
        printf '[Service]\\nExecStart=/bin/true\\n' >"$unit"
    esac
    echo "$unit"
done); {SYSTEMD}"""
SYSUSERS = 'systemd-sysusers --dry-run "$@"'
TMPFILES = 'systemd-sysusers slipway.conf && systemd-tmpfiles --dry-run --create "$@"'
TOML = """python3 -c 'import sys, tomllib
for path in sys.argv[1:]:
    tomllib.load(open(path, "rb"))' "$@\""""
UDEV = 'udevadm verify "$@"'

UNITS = "etc/systemd/system"
PROFILES = "etc/NetworkManager/system-connections"
STORAGES = "etc/slipway/storages"
READ = {
    "administrator/DEBIAN/p*": Read(trees.administrator, SHELL),
    "agent/acme/hook": Read(trees.acme_hooks, SHELL, "hook"),
    "agent/adoption/NetworkManager.conf": Read(trees.adopted, NETWORK_MANAGER, "etc/*/conf.d/*"),
    "agent/adoption/apt-pins": Read(trees.adopted, "apt-cache policy", "etc/apt/preferences.d/*"),
    "agent/adoption/bridge.*": Read(trees.adopted, PROFILE, f"{PROFILES}/*"),
    "agent/adoption/node.toml": Read(trees.adopted, TOML, "etc/slipway/*"),
    "agent/adoption/sshd.conf": Read(trees.adopted, SSHD, "etc/ssh/sshd_config.d/*"),
    "agent/backup/ssh_config": Read(trees.storage_servers, SFTP_LOGIN),
    "agent/ceph/ceph.conf": Read(trees.ceph, CEPH, "*/ceph.conf"),
    "agent/ceph/ceph.nft": Read(trees.ceph, NFT, "*/ceph.nft"),
    "agent/ceph/disks.rules": Read(trees.ceph, UDEV, "*/disks.rules"),
    "agent/ceph/external-monitor.sh": Read(trees.ceph, SHELL, "*/monitor.sh"),
    "agent/drbd/resource.res": Read(trees.drbd, DRBD, "etc/*.res"),
    "agent/drbd/peer.nft": Read(trees.drbd, NFT, "*.nft"),
    "agent/etc/slipway/ceph.toml": Read(trees.ceph, TOML, "*/ceph.toml"),
    "agent/container/config": Read(trees.containers, LXC),
    "agent/container/etc/network/*": Read(trees.containers, IFUPDOWN, "etc/network/*"),
    "agent/container/etc/systemd/network/*": Read(
        trees.containers, NETWORKD, "etc/systemd/network/*"
    ),
    "agent/etc/chrony/sources.d/*": Read(trees.time_sources, CHRONY_SOURCES),
    "agent/etc/default/sbd": Read(trees.kit_members, SETTINGS),
    "agent/etc/lxc/lxc.conf": Read(trees.storages, LXC_DEFAULTS),
    "agent/etc/slipway/*.nft": Read(trees.members, NFT),
    "agent/etc/slipway/csync2.cfg": Read(trees.members, CSYNC2, "etc/slipway/csync2/*/*"),
    "agent/etc/slipway/ovs.toml": Read(trees.nodes, TOML),
    "agent/etc/slipway/storages/storage.toml": Read(trees.storages, TOML, f"{STORAGES}/*"),
    "agent/etc/ssh/sshd_config.d/*": Read(trees.nodes, SSHD),
    "agent/etc/sssd/*": Read(trees.nodes, SSSD, "etc/sssd/**/*.conf"),
    "agent/etc/stunnel/*": Read(trees.members, STUNNEL),
    "agent/etc/sudoers.d/*": Read(trees.nodes, SUDO),
    "agent/etc/systemd/system/images.mount": Read(trees.storages, SYSTEMD, f"{UNITS}/*"),
    "agent/etc/systemd/system/[br]*": Read(trees.schedules, SYSTEMD, f"{UNITS}/*"),
    "agent/kit/*": Read(trees.kits, TOML),
    "agent/run/NetworkManager/*": Read(trees.ovs_devices, NETWORK_MANAGER, "etc/*/conf.d/*"),
    "agent/storages/*.rules": Read(trees.storage_servers, UDEV),
    "agent/storages/lio.py": Read(trees.storage_servers, PYTHON),
    "agent/storages/ssh_config": Read(trees.storage_servers, 'ssh -G -F "$1" server'),
    "agent/networks/dnsmasq.conf": Read(trees.guest_networks, DNSMASQ, "dnsmasq.conf"),
    "agent/networks/rules.nft": Read(trees.guest_networks, NFT, "rules.nft"),
    "agent/upgrade/no-guests.conf": Read(trees.old_systems, SYSTEMD_ADDED, f"{UNITS}/lxc*.d/*"),
    "agent/upgrade/slipway.sources": Read(trees.old_systems, SOURCES, "etc/apt/*/slipway.sources"),
    "agent/upgrade/take-over": Read(trees.old_systems, SHELL, "var/lib/slipway-take-over"),
    "agent/upgrade/take-over.service": Read(trees.old_systems, SYSTEMD, f"{UNITS}/*"),
    "boot/*": Read(trees.boot_menus, GRUB),
    "debian-template/etc/systemd/network/*": Read(trees.image, NETWORKD),
    "initramfs/etc/initramfs-tools/conf.d/*": Read(trees.image, SETTINGS),
    "initramfs/usr/share/initramfs-tools/hooks/*": Read(trees.image, SHELL),
    "initramfs*/etc/initramfs-tools/scripts/*/*": Read(trees.image, SHELL),
    "initramfs/usr/share/initramfs-tools/conf-hooks.d/*": Read(trees.image, SHELL),
    "initramfs/usr/lib/slipway/unlock-root": Read(trees.image, SHELL),
    "initramfs*/etc/initramfs-tools/*s/slipway-links": Read(trees.image, SHELL),
    "initramfs-live/etc/initramfs-tools/hooks/slipway-build-host": Read(trees.image, SHELL),
    "initramfs-live/usr/lib/live/boot/*": Read(trees.image, SHELL),
    "iso/boot/grub/*": Read(trees.boot_menus, GRUB),
    "live/etc/NetworkManager/conf.d/*": Read(trees.live, NETWORK_MANAGER),
    "live/etc/ssh/*": Read(trees.live, SSHD, "etc/ssh/sshd_config.d/*"),
    "live/etc/systemd/system/*.d/*": Read(trees.live, SYSTEMD_ADDED),
    "live/etc/systemd/system/slipway-*": Read(trees.live, SYSTEMD),
    "live/usr/lib/slipway/installer-console": Read(trees.live, PYTHON),
    "manual/*": Read(trees.manual, MANUAL, "usr/share/man/man8/*"),
    "netboot/server/*.cfg": Read(trees.boot_menus, GRUB),
    "netboot/tree/grub/*": Read(trees.boot_menus, GRUB),
    "node/etc/NetworkManager/dispatcher.d/*": Read(trees.nodes, SHELL),
    "agent/networks/profile.*": Read(trees.nodes, PROFILE, f"{PROFILES}/*"),
    "node/etc/apt/apt.conf.d/*": Read(trees.nodes, APT),
    "node/etc/chrony/chrony.conf": Read(trees.nodes, CHRONY),
    "node/etc/chrony/sources.d/*": Read(trees.time_sources, CHRONY_SOURCES),
    "node/etc/default/keyboard": Read(trees.nodes, SETTINGS),
    "node/etc/fstab": Read(trees.nodes, FSTAB),
    "node/etc/modprobe.d/*": Read(trees.nodes, MODPROBE),
    "node/etc/slipway/*": Read(trees.nodes, TOML),
    "node/etc/ssh/sshd_config.d/*": Read(trees.nodes, SSHD),
    "node/etc/sudoers.d/*": Read(trees.nodes, SUDO),
    "node/etc/systemd/network/*": Read(trees.nodes, LINKS, "etc/systemd/network/*"),
    "node/etc/systemd/system/*.service": Read(trees.nodes, SYSTEMD),
    "node/root/.ssh/*": Read(trees.nodes, KEYS, "*/**/.ssh/*"),
    "package/DEBIAN/p*": Read(trees.package, SHELL),
    "package/etc/NetworkManager/conf.d/*": Read(trees.package, NETWORK_MANAGER),
    "package/etc/apt/apt.conf.d/*": Read(trees.package, APT),
    "package/etc/apparmor.d/*": Read(trees.package, APPARMOR, "etc/apparmor.d/local/*/*"),
    "package/etc/initramfs/*": Read(trees.package, SHELL, "etc/initramfs/*/*"),
    "package/etc/kernel/*": Read(trees.package, SHELL, "etc/kernel/*/*"),
    "package/etc/libvirt/*": Read(trees.package, SHELL, "etc/libvirt/hooks/qemu.d/*"),
    "package/etc/shadow-maint/*": Read(trees.package, SHELL, "etc/shadow-maint/*/*"),
    "package/etc/ssh/*": Read(trees.package, SSHD, "etc/ssh/sshd_config.d/*"),
    "package/etc/sudoers.d/*": Read(trees.package, SUDO),
    "package/usr/bin/slipway": Read(trees.package, PYTHON),
    "package/usr/sbin/fence_slipway": Read(trees.package, PYTHON),
    "package/usr/lib/NetworkManager/*": Read(trees.package, SHELL, "usr/lib/NetworkManager/*/*"),
    "package/usr/lib/modprobe.d/*": Read(trees.package, MODPROBE),
    "package/usr/lib/ocf/*": Read(trees.package, SHELL, "usr/lib/ocf/resource.d/*/*"),
    "package/usr/lib/slipway/[!c]*": Read(trees.package, SHELL),
    "package/usr/lib/slipway/ceph-osd-may-start": Read(trees.package, SHELL),
    "package/usr/lib/slipway/ceph-mgr/*": Read(trees.package, PYTHON),
    "package/usr/lib/systemd/system-preset/*": Read(trees.package, PRESET),
    "package/usr/lib/systemd/system/*.d/*": Read(trees.package, SYSTEMD_ADDED),
    # This leaves out the drop-ins, which end in .conf.
    "package/usr/lib/systemd/system/slipway-*[!f]": Read(trees.package, SYSTEMD),
    "package/usr/lib/sysusers.d/*": Read(trees.package, SYSUSERS),
    "package/usr/lib/tmpfiles.d/*": Read(trees.package, TMPFILES),
    "package/usr/lib/udev/rules.d/*": Read(trees.package, UDEV),
    "package/usr/share/bash-completion/completions/*": Read(trees.package, COMPLETION),
    "package/usr/share/cockpit/*": Read(trees.package, JSON, "usr/share/cockpit/*/override.json"),
    "package/usr/share/lxc/config/common.conf.d/*": Read(trees.package, LXC),
    "package/usr/share/pam-configs/*": Read(trees.package, PAM),
    "presets/*": Read(trees.adopted, PRESET, "usr/lib/systemd/system-preset/*"),
    "sources/etc/apt/sources.list.d/*": Read(trees.packages, DEBIAN_SOURCES),
    "zfs-modules/DEBIAN/p*": Read(trees.packages, SHELL),
    "serve/dnsmasq.conf": Read(trees.servers, DNSMASQ),
    "serve/nginx.conf": Read(trees.servers, NGINX),
}
# Why no program of the tools tree can tell whether it understands them.
UNREAD = {
    "administrator/DEBIAN/con*": "dpkg-deb makes the package of it in another test",
    "agent/ceph/alert.xml": "cibadmin reads it in tests/unit/agent/storage/ceph",
    "agent/container/etc/[hmr]*": "names and addresses: what is none is skipped in silence",
    "agent/etc/corosync/*": "tests/cluster/test_forming.py compares it with what pcs writes",
    "agent/etc/dma/*": "dma reads them in another test",
    "agent/etc/modules-load.d/*": "one name",
    "agent/firewall/*": "tests/unit/agent/network/firewall sends packets through them",
    "agent/run/slipway/banner": "people read it",
    "agent/storages/iscsi-*": "open-iscsi is on nodes",
    "agent/storages/multipath.conf": "multipath needs the kernel's device-mapper",
    "deb/*": "people read it, and dpkg-parsechangelog in another test",
    "debian-template/etc/machine-id": "it is empty",
    "image/etc/[hrs]*": "names and numbers alone",
    "image/etc/iscsi/*": "one value",
    "initramfs/etc/udev/*": "links",
    "package/etc/systemd/journald.conf.d/*": "journald reads it when it takes over the log",
    "package/usr/share/lintian/*": "lintian reads it in another test",
    "package/usr/share/polkit-1/*": "polkitd reads it in another test",
    "package/usr/share/slipway/cockpit/*": "Chromium shows them in tests/cluster/test_page.py",
    "live/etc/hostname": "one name",
    "live/etc/issue": "people read it",
    "live/etc/mdadm/*": "one word; mdadm is on nodes",
    "live/etc/systemd/system.conf.d/*": "the first process reads it",
    "live/etc/systemd/system/[bd]*": "links",
    "live/etc/udev/*": "a link",
    "locale/etc/locale.gen": "one name",
    "metapackage/*": "apt reads it in another test",
    "netboot/*.ipxe": "iPXE reads scripts only when it starts a machine",
    "node/etc/aliases": "dma is on nodes",
    "node/etc/apt/mirrors/*": "one address, which apt reads only when it downloads",
    "node/etc/cockpit/*": "one name",
    "node/etc/host*": "names and addresses: what is none is skipped in silence",
    "node/etc/locale.conf": "one value",
    "node/etc/multipath/*": "tests/lab/test_multipath.py boots a node with them",
    "node/etc/systemd/system/*.d/*": "tests/lab/test_multipath.py boots a node with it",
    "package/DEBIAN/con*": "dpkg-deb makes the package of them in another test",
    "package/DEBIAN/triggers": "dpkg reads it in another test",
    "package/etc/cockpit/*": "names alone",
    "package/etc/issue.d/*": "a link",
    "package/etc/lvm/profile/*": "LVM is on nodes",
    "package/etc/motd.d/*": "a link",
    "package/usr/lib/systemd/system/*.wants/*": "links",
    "repository/*": "apt reads it in another test",
    "prepared/*": "the installer reads it in another test",
    "zfs-modules/DEBIAN/con*": "dpkg-deb makes the package of it",
    "sources/etc/apt/mirrors/*": "one address",
    "zfs/*": "apt reads it in another test",
    "serve/first.ipxe": "iPXE reads scripts only when it starts a machine",
}
# Together no program takes this for anything.
DAMAGE = '}{ slipway "\nlxc.slipway = 1\n.slipway'


def test_every_template_is_read_or_cannot_be() -> None:
    names = [
        str(path.relative_to(TEMPLATES)).removesuffix(".j2")
        for path in TEMPLATES.rglob("*")
        if path.is_symlink() or path.is_file()
    ]
    told = {name: [x for x in (*READ, *UNREAD) if fnmatchcase(name, x)] for name in names}
    assert {name: found for name, found in told.items() if len(found) != 1} == {}
    assert {*READ, *UNREAD} == {x for found in told.values() for x in found}


@pytest.fixture(scope="module")
def made(tmp_path_factory: pytest.TempPathFactory) -> Made:
    """The trees of each function, made once."""
    known: dict[Trees, list[Path]] = {}

    def make(function: Trees) -> list[Path]:
        if function not in known:
            folder = tmp_path_factory.mktemp("trees") / function.__name__
            known[function] = list(function(folder))
        return known[function]

    return make


def files(template: str, tree: Path) -> list[str]:
    """Where the tree has what the template became."""
    places = [READ[template].at] if READ[template].at else [template.partition("/")[2], template]
    found = [path for place in places for path in tree.glob(place)]
    return [f"/{path.relative_to(tree)}" for path in found if path.is_file()]


def having(template: str, made: Made) -> list[tuple[Path, list[str]]]:
    """The trees with such files."""
    found = [(tree, files(template, tree)) for tree in made(READ[template].trees)]
    return [(tree, files) for tree, files in found if files]


@pytest.mark.parametrize("template", READ)
def test_its_program_reads_it(template: str, made: Made) -> None:
    trees_with_it = having(template, made)
    assert trees_with_it
    for tree, found in trees_with_it:
        said = run_in_place(tree, "sh", "-c", READ[template].line, "sh", *found)
        assert said.status == 0, said.stdout + said.stderr


@pytest.mark.parametrize(
    "template", {read.line: template for template, read in READ.items()}.values()
)
def test_each_program_notices_an_error(template: str, made: Made) -> None:
    tree, found = having(template, made)[0]
    damaged = f"printf '{DAMAGE}\\n' >>\"$1\"; {READ[template].line}"
    said = run_in_place(tree, "sh", "-c", damaged, "sh", *found)
    assert said.status != 0, said.stdout + said.stderr
