"""Root trees with what the templates become: the product renders them, from values that it allows.

Each function makes trees below a folder and gives their paths. What has no place on a node lies at
its template's own path.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterator, Mapping
from ipaddress import ip_interface, ip_network
from pathlib import Path
from typing import Any

from agent import __version__
from agent.cluster import kit, kit_tables
from agent.cluster.clock import peers
from agent.cluster.forming import member_files
from agent.cluster.network import firewall, tunnel
from agent.cluster.previous_release import csync2
from agent.cluster.trust import authority, identity
from agent.cluster.trust.authority import CertificateAuthority, RevokedCertificate
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.template import render, render_tree
from agent.guest_model.lxc import config
from agent.guest_model.lxc.model import ContainerNetwork, ContainerSpec
from agent.guests.container import rootfs
from agent.ha.replication import plan as replication
from agent.lifecycle.first_boot.steps.storage import LocalStorageStep as StorageStep
from agent.lifecycle.upgrade import rollback
from agent.lifecycle.upgrade.root_snapshots import BtrfsRoot, LvmRoot, ZfsRoot
from agent.network.guest_networks.model import GuestNetwork
from agent.network.guest_networks.plan import render_dhcp_configuration, render_rules
from agent.node import ceph as node_ceph
from agent.node.boot.fallback_menu import render_fallback_menu
from agent.node.boot.layout import esp_files
from agent.node.config import FIRST_BOOT
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs
from agent.node.systemd import Systemd
from agent.ownership.keys import OwnershipClaim
from agent.ownership.replication_records import ReplicationJob
from agent.storage import images, registry
from agent.storage.ceph import node_files
from agent.storage.ceph.model import CephCluster
from agent.storage.drbd import device as drbd_device
from agent.storage.model import Nfs, SharedLvm, Smb, ZfsIscsi
from image.packaging.agent_deb import render_package_files
from image.packaging.deb import MAINTAINER
from image.packaging.manpages import write_man_pages
from image.packaging.plain_debian import write_presets
from image.serve import certificate, daemons
from image.serve import netboot_scripts as scripts
from image.serve.site import Dhcp, Server
from installer.execute.files import write_files, write_root_only_executable, write_secret
from installer.plan.model import WriteSecret
from installer.plan.planner import collect_secrets, make_plan
from tests.unit.agent.lifecycle.adoption import samples as adoption
from tests.unit.agent.storage.drbd.samples import make_mirror
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.network.machines import STATIC, lease, nic
from tests.unit.installer.plan.storage.machines import disk, machine

NOW = datetime.datetime.now(datetime.UTC)
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"
LONG = "a" * 63
CA = "-----BEGIN CERTIFICATE-----\nMII\n-----END CERTIFICATE-----\n"
DIRECTORY: dict[str, Any] = {
    "kind": "ldap",
    "uri": "ldaps://ldap.example.com",
    "base": "dc=example,dc=com",
    "administrators": "admins",
}
# Tables of answer files.
NODES: tuple[Mapping[str, Any], ...] = (
    {"network": STATIC | {"interface": "eno1"}, "sign-in": {"directory": DIRECTORY}},
    {
        "global": MINIMAL["global"]
        | {"fqdn": f"{LONG}.example.com", "keyboard": "fr-ch", "root-ssh-keys": [KEY]},
        "network": {
            "source": "dhcp",
            "management-interface": "vmbr0.20",
            "bonds": [{"name": "bond0", "mode": "802.3ad", "interfaces": ["eno1", "eno2"]}],
            "bridges": [{"name": "vmbr0", "ports": ["bond0"], "vlan-aware": True}],
            "vlans": [
                {"name": "vmbr0.20", "id": 20, "interface": "vmbr0", "mtu": 9000},
                {"name": "storage", "id": 30, "interface": "eno3", "cidr": "2001:db8::5/64"},
            ],
            "interface-name-pinning": {"enabled": True},
        },
        "disk-setup": {"filesystem": "zfs", "zfs": {"raid": "raid1"}, "disk-list": ["sda", "sdb"]},
        "users": [
            {"name": "all", "groups": ["sudo"], "ssh-keys": [KEY]},
            {"name": "_-", "groups": ["sudo"], "ssh-keys": [f'command="echo \\"#\\" $HOME" {KEY}']},
        ],
        "system": {
            "ntp-servers": ["192.0.2.5", "2001:db8::1", f"{LONG}.example.com"],
            "proxy": 'http://proxy.example.com:3128/";{a}//\\',
            "debian-mirror": "http://mirror.example.com/debian",
            "debian-security-mirror": "http://[2001:db8::1]:3142/security",
            "root-password-login": False,
            "kernel-parameters": ["memmap=64M$0x18400000", "a;b|c&d<e>f{g}#h'i", 'j="k"', "\\l"],
        },
        "sign-in": {
            "second-factor": "totp",
            "directory": DIRECTORY
            | {
                "kind": "ad",
                "uri": ["ldap://[2001:db8::1]:389/", "ldaps://ldap.example.com"],
                "base": "ou=Röcke & Hosen;#[x],dc=example,dc=com",
                "bind-dn": 'cn="node, 1";#,dc=example,dc=com',
                "bind-password": "[a];b #c = %d \\",
                "ca": CA,
                "viewers": ["1st (floor)'s", "*?|&<>$~^`;[x]{y}"],
                "operators": "Domänen-Benutzer",
            },
        },
        "first-boot": {"source": "from-iso", "ordering": "before-network"},
    },
    {
        "network": {
            "source": "dhcp",
            "bridges": [{"name": "vmbr0", "kind": "openvswitch", "ports": ["eno1"]}],
        },
    },
)


def put(tree: Path, files: Mapping[Any, str]) -> Path:
    """The tree, with these texts at their paths below /."""
    for name, text in files.items():
        path = tree / str(name).lstrip("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return tree


def nodes(folder: Path) -> Iterator[Path]:
    """What the installer writes. The package is there too: some files refer to others of it."""
    cards = tuple(nic(number) for number in (1, 2, 3))
    computer = machine(disk("sda"), disk("sdb")).model_copy(
        update={"interfaces": cards, "leases": (lease(),)}
    )
    for number, tables in enumerate(NODES):
        answer = load({**MINIMAL, **tables}).answer
        plan = make_plan(answer, computer)
        tree = folder / str(number)
        render_package_files(tree)
        write_files((file.model_copy(update={"owner": "root"}) for file in plan.files), tree)
        write_root_only_executable(b"#!/bin/sh\n", str(FIRST_BOOT), tree)
        for action in plan.actions:
            if isinstance(action, WriteSecret):
                secret = collect_secrets(answer)[action.secret].get_secret_value()
                write_secret(secret, action.path, tree)
        yield tree


def members(folder: Path) -> Iterator[Path]:
    """What a member of a cluster has."""
    own = CertificateAuthority.create("lab", NOW)
    for revoked, addresses in (
        ((), ("192.0.2.1",)),
        ((RevokedCertificate(7, NOW),), ("192.0.2.1", "2001:db8::1")),
    ):
        tree = folder / str(len(addresses))
        state = ClusterStateDir(tree / "cluster")
        state.write(state.authority, authority.to_pem(own.certificate))
        identity.issue_own_certificate(state, own, "node1", addresses)
        if revoked:
            state.write(state.revoked, own.revocation_list(revoked, NOW))
        links = {"eno1": [ip_interface(f"{address}/28") for address in addresses]}
        put(
            tree,
            {
                **tunnel.render_configurations(addresses, state),
                firewall.PATH: firewall.render_rules(
                    firewall.find_join_networks(addresses, links, ["10.0.0.1"]),
                    firewall.build_links({"node1": addresses, "node2": ["10.0.0.1"]}, "node1"),
                ),
                **csync2.render_configurations(["node1", LONG], "node1"),
                csync2.SECRET: csync2.derive_key(b"shared"),
            },
        )
        yield tree


def time_sources(folder: Path) -> Iterator[Path]:
    """The other members and the time servers of a lease, as chrony's sources."""
    addresses, leased = ["192.0.2.2", "2001:db8::2"], "etc/chrony/sources.d/slipway-dhcp.sources"
    peers.write_sources(addresses, folder / peers.SOURCES.relative_to("/"))
    yield put(folder, {leased: render(f"node/{leased}", servers=addresses)})


def ovs_devices(folder: Path) -> Iterator[Path]:
    """Which of Open vSwitch's interfaces NetworkManager manages."""
    name = "NetworkManager/conf.d/50-slipway-ovs.conf"
    text = render(f"agent/run/{name}", nics=["eno1", "eno2"], own=["vmbr0"])
    yield put(folder, {f"etc/{name}": text})


def kits(folder: Path) -> Iterator[Path]:
    """A cluster's kit."""
    made = kit.create_answer_cluster_sections(
        "lab", ["node1", "node2"], {"node1": "2001:db8::1"}, NOW
    )
    tables = {"agent/kit/create.toml": made["node1"], "agent/kit/join.toml": made["node2"]}
    form = kit_tables.create_kit_tables("lab", {"node1": ["2001:db8::1", "192.0.2.1"]}, NOW)
    texts = {name: table.table() for name, table in tables.items()}
    yield put(folder, texts | {"agent/kit/form.toml": form["node1"]})


def kit_members(folder: Path) -> Iterator[Path]:
    """The fencing settings of a kit's node."""
    made = kit.generate_cluster_kit("lab", {"node1": ["192.0.2.1"]}, NOW, ha=True)
    yield put(folder, {"etc/default/sbd": member_files.render_sbd_settings(made, "node1")})


def containers(folder: Path) -> Iterator[Path]:
    """A container's configuration, with the package's part of it, and what is inside."""
    for name, network in {
        "web-1": ContainerNetwork("vmbr0", "52:54:00:00:00:01"),
        LONG: ContainerNetwork(
            "vmbr0.20",
            "52:54:00:00:00:02",
            (ip_interface("192.0.2.5/24"), ip_interface("2001:db8::5/64")),
            ("192.0.2.1", "fe80::1"),
            ("192.0.2.1", "2001:db8::1"),
        ),
    }.items():
        made = ContainerSpec(name, network, memory_bytes=512 << 20, cores=0.5, start_at_boot=True)
        text = config.render_config(made, f"lvm:/dev/slipway/container-{name}")
        tree = folder / name
        render_package_files(tree)
        put(tree, {"agent/container/config": text, **rootfs.render_identity_files(made)})
        yield tree


def schedules(folder: Path) -> Iterator[Path]:
    """Services and timers around guests."""
    render_package_files(folder)
    own = OwnershipClaim("node1", ("1" * 64,))
    jobs = {key: ReplicationJob(900, ("node1", "node2")) for key in ("vm-Web_1.x", "container-web")}
    units = replication.render_units(jobs, {key: own for key in jobs}, "node1")
    put(folder / "etc/systemd/system", units)
    names = {"name": "nightly", "calendar": "Mon..Fri 22:30", "fallback": "web --to /a+b --keep 7"}
    for kind in ("service", "timer"):
        text = render(f"agent/etc/systemd/system/backup.{kind}", **names)
        put(folder, {f"/etc/systemd/system/slipway-backup-nightly.{kind}": text})
    yield folder


def storages(folder: Path) -> Iterator[Path]:
    """Where guests' disks lie: LXC's part, the mount of virtual machines' disks, and storages."""
    kinds: tuple[GuestStorage, ...] = (
        LvmThin(volume_group="slipway", thin_pool="data"),
        Zfs(dataset="rpool/guests"),
        Directory(path=Path("/var/lib/slipway/guests")),
    )
    declared = {
        "nas": Nfs(server="2001:db8::9", export='/export/"a"\\ b', version="4.2"),
        "share": Smb(server="nas.example.org", share="a $b'", username='"ö"'),
    }
    path = Path("/var/lib/slipway/storages/fast-disks_2")
    mount = render("agent/etc/systemd/system/images.mount", path=path, device="/dev/a-b/images")
    files = {
        f"etc/systemd/system/{images.mount_unit_name(path)}": mount,
        **{registry.config_path(name): registry.render_storage(x) for name, x in declared.items()},
    }
    for number, kind in enumerate(kinds):
        text = StorageStep(kind, {}, Systemd()).lxc_text
        yield put(folder / str(number), {"etc/lxc/lxc.conf": text, **files})
        files = {}


def storage_servers(folder: Path) -> Iterator[Path]:
    """The files with which a node uses a shared volume group, ZFS over iSCSI, and SFTP."""
    group = SharedLvm(volume_group="a+b.c", wwids=("3" * 33,))
    server = ZfsIscsi(
        server="nas", host_key=f"{KEY} a %x", dataset="tank", target="iqn.2026-01.org.example:a"
    )
    login = {"host": "nas", "user": "backup", "identity": "/run/key", "host_key": KEY}
    values: dict[str, dict[str, object]] = {
        "agent/backup/ssh_config": {"logins": [login]},
        "agent/storages/guest-disks.rules": {"name": "san", "storage": group},
        "agent/storages/guest-devices.rules": {
            "families": ["zd"],
            "links": ["/dev/disk/by-id/wwn-0x5000"],
            "groups": ["bulk"],
        },
        "agent/storages/ssh_config": {"name": "tank", "storage": server},
        "agent/storages/lio.py": {"username": "ö", "password": "'\"\\", "listen": "[::0]"},
    }
    yield put(folder, {name: render(name, **each) for name, each in values.items()})


def ceph(folder: Path) -> Iterator[Path]:
    """Ceph's files on a large node with IPv4, and on a small one with IPv6."""
    fsid, files = "8b6c7a52-6f0e-4f0b-9d0b-3a1de2b5c001", {}
    for gib, one, two in ((64, "192.0.2.1", "192.0.2.9"), (4, "2001:db8::1", "2001:db8::9")):
        cluster = CephCluster(fsid=fsid, founder="a", monitors={"a": one, "b": two}, copies=2)
        text = node_files.render_config(cluster, "a", one)
        script = {"name": "b", "fsid": fsid, "config": text, "keyring": "[mon.]\n"}
        settings = node_ceph.CephConfig(disks=[fsid], monitor=two)
        files |= {
            f"{gib}/ceph.conf": text,
            f"{gib}/ceph.nft": node_files.render_rules(one, [two]),
            f"{gib}/ceph.toml": node_ceph.render_config(settings),
            f"{gib}/disks.rules": render("agent/ceph/disks.rules", disks=[fsid]),
            f"{gib}/monitor.sh": render("agent/ceph/external-monitor.sh", **script),
        }
    yield put(folder, files)


def drbd(folder: Path) -> Iterator[Path]:
    """A mirror's files with IPv4 and with IPv6."""
    files = {}
    for version, mirror in ((4, make_mirror()), (6, make_mirror("2001:db8::"))):
        files[f"etc/{version}.res"] = drbd_device.render_resource("mirror", mirror, "node1")
        files[f"{version}.nft"] = drbd_device.render_rules(mirror, "node1")
    yield put(folder, files)


def administrator(folder: Path) -> Iterator[Path]:
    """What the package for administrators has of its own."""
    render_tree("administrator", folder, version=__version__, maintainer=MAINTAINER)
    yield folder


def package(folder: Path) -> Iterator[Path]:
    """The Debian package, and units that it adds to which the tools tree does not have."""
    render_package_files(folder)
    service, socket = "[Service]\nExecStart=/bin/true\n", "[Socket]\nListenStream=/run/socket\n"
    names = ("corosync-qdevice", "libvirtd", "libvirtd-tls", "pcsd", "pcsd-ruby", "ceph-mgr@")
    units = {f"{name}.service": service for name in names}
    put(folder / "usr/lib/systemd/system", {**units, "libvirtd-tls.socket": socket})
    yield folder


def manual(folder: Path) -> Iterator[Path]:
    """The manual pages."""
    write_man_pages(folder, __version__)
    yield folder


def image(folder: Path) -> Iterator[Path]:
    """What the node's image has beside its packages."""
    for name in ("image", "initramfs", "initramfs-live", "locale", "debian-template"):
        render_tree(name, folder)
    yield folder


def live(folder: Path) -> Iterator[Path]:
    """The live system's own files."""
    render_tree("live", folder, version=__version__)
    yield folder


def boot_menus(folder: Path) -> Iterator[Path]:
    """GRUB's menus, on an ESP, on the medium and from a netboot server."""
    parameters = [
        each for tables in NODES for each in tables.get("system", {}).get("kernel-parameters", ())
    ]
    esp = esp_files(["6.12.1+deb13-amd64", "6.12.9"], ["console=ttyS0", *parameters], "1A2B-3C4D")
    texts = {file.path: file.text for file in esp if file.text}
    tree = scripts.NetbootTree("http://[2001:db8::1]:8080/netboot", "ab" * 32)
    server = "netboot/server"
    put(
        folder,
        {
            "boot/grub.cfg": texts["grub/grub.cfg"],
            "boot/stub.cfg": texts["EFI/debian/grub.cfg"],
            "boot/old.cfg": render_fallback_menu(
                "6.12.1+deb13-amd64", ["root=/dev/a/b"], parameters
            ),
            f"{server}/disk.cfg": scripts.render_grub_disk_boot_script(),
            f"{server}/first.cfg": scripts.render_grub_bootstrap_config(
                "http://[2001:db8::1]:8080"
            ),
            f"{server}/install.cfg": scripts.render_grub_install_script(tree, ["a=%;/?:@&[x]"]),
            f"{server}/media.cfg": scripts.render_media_menu(["a=%;/?:@&[x]"]).decode(),
            f"{server}/wait.cfg": scripts.render_grub_wait_script(),
        },
    )
    live = {"parameters": scripts.KERNEL_PARAMETERS, "serial": scripts.SERIAL_LINES}
    put(folder, {"boot/serial.cfg": render("boot/serial.cfg", serial=scripts.SERIAL_LINES)})
    render_tree("iso", folder / "iso", version=__version__, mark="1", marker="slipway-1", **live)
    render_tree(
        "netboot/tree",
        folder / "netboot/tree",
        version=__version__,
        **live,
        sums_sha256="ab" * 32,
        seconds=15,
    )
    yield folder


def old_systems(folder: Path) -> Iterator[Path]:
    """What an upgrade writes into the system as it was, and what apt is told."""
    roots = (
        LvmRoot("slipway", "root", "xfs"),
        ZfsRoot("rpool/ROOT/slipway"),
        BtrfsRoot("1-2", "@"),
    )
    told = {"address": "http://[2001:db8::1]:2227/.releases/1", "release": "0.2.0-3f9a1c"}
    sources = render("agent/upgrade/slipway.sources", key="/etc/apt/site.asc", **told)
    for root in roots:
        tree = put(folder / type(root).__name__, rollback.render_rollback_files(root))
        yield put(tree, {"etc/apt/sources.list.d/slipway.sources": sources})


def adopted(folder: Path) -> Iterator[Path]:
    """What the package and `slipway adopt` write on a plain Debian."""
    write_presets(adoption.STACK, folder)
    unit = "[Service]\nExecStart=/usr/bin/true\n[Install]\nWantedBy=multi-user.target\n"
    put(folder, {"usr/lib/systemd/system/slipway-agent.service": unit})
    yield put(folder, adoption.list_files(adoption.make_plan(nat=adoption.NAT)))


def packages(folder: Path) -> Iterator[Path]:
    """Programs of packages that a build makes beside Slipway's own."""
    values = {"name": "slipway-zfs-6.12.1", "version": "2", "kernel": "6.12.1+deb13-amd64"}
    render_tree("zfs-modules", folder, **values, maintainer=MAINTAINER)
    mirror = "http://mirror.example.org/debian"
    render_tree("sources", folder, suite="trixie", archive=mirror, security=f"{mirror}-security")
    yield folder


def acme_hooks(folder: Path) -> Iterator[Path]:
    """The program that uacme calls for each challenge."""
    folder.mkdir()
    (folder / "hook").write_text(render("agent/acme/hook"))
    yield folder


def guest_networks(folder: Path) -> Iterator[Path]:
    """The rules of a NAT network beside a VLAN, and its dnsmasq with and without DHCP."""
    dmz = GuestNetwork(vlan=20, bridge="vmbr0")
    full = {
        "reservations": {"52:54:00:12:34:56": "10.10.0.10"},
        "forwards": [{"protocol": "udp", "port": 53, "to": "10.10.0.10:53"}],
    }
    for name, values in {"full": full, "bare": {"dhcp": False}}.items():
        lab = GuestNetwork.model_validate({"nat": "10.10.0.1/24", **values})
        files = {
            "rules.nft": render_rules({"lab": lab, "dmz": dmz}),
            "dnsmasq.conf": render_dhcp_configuration("lab", lab),
        }
        yield put(folder / name, files)


def servers(folder: Path) -> Iterator[Path]:
    """The netboot server's nginx and dnsmasq."""
    folder.mkdir()
    own = certificate.load_self_signed(folder, "192.0.2.1")
    network = {"interface": "lo", "network": ip_network("192.0.2.0/24")}
    full = {"range": ("192.0.2.50", "192.0.2.99"), "router": "192.0.2.1", "dns": ["192.0.2.2"]}
    for mode, more in {"proxy": {}, "full": full}.items():
        tree, http = folder / mode, "http://192.0.2.1:8080"
        web = Server(address="192.0.2.1", http_port=8080, https_port=8443)
        dhcp = Dhcp.model_validate({**network, "mode": mode, **more})
        run, netboot = folder / "run", folder / "netboot"
        run.mkdir(exist_ok=True)
        netboot.mkdir(exist_ok=True)
        nginx = daemons.nginx_configuration(web, run, netboot, own, "https://192.0.2.1:8443")
        dnsmasq = daemons.dnsmasq_configuration(dhcp, "192.0.2.1", http, netboot, run / "leases")
        yield put(tree, {"serve/nginx.conf": nginx, "serve/dnsmasq.conf": dnsmasq})
