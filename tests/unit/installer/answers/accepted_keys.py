"""Valid values of the answer file's keys."""

from __future__ import annotations

from typing import Any

from tests.credentials import SSH_KEY

DIGEST = "0123456789abcdef" * 4
ZFS = {"filesystem": "zfs", "disk-list": ["sda", "sdb"]}


def zfs(**options: Any) -> dict[str, Any]:
    return {**ZFS, "zfs": {"raid": "raid1", **{k.replace("_", "-"): v for k, v in options.items()}}}


def lvm(**options: Any) -> dict[str, Any]:
    return {"filesystem": "ext4", "disk-list": ["sda"], "lvm": options}


def btrfs(**options: Any) -> dict[str, Any]:
    return {
        "filesystem": "btrfs",
        "disk-list": ["sda", "sdb"],
        "btrfs": {"raid": "raid1", **options},
    }


ACCEPTED: list[tuple[str, object]] = [
    ("global.country", "us"),
    ("global.fqdn", "n.lan"),
    ("global.fqdn", "3com.example.com"),
    ("global.fqdn", {"source": "from-dhcp"}),
    ("global.fqdn", {"source": "from-dhcp", "domain": "example.com"}),
    ("global.fqdn", {"source": "from-dhcp", "domain": ""}),
    ("global.keyboard", "pt-br"),
    ("global.mailto", "a+b@c.d"),
    ("global.mailto", "root@localhost"),
    ("global.timezone", "UTC"),
    ("global.timezone", "America/Argentina/Buenos_Aires"),
    ("global.root-password", "12345678"),
    ("global.root-password", " & \" ' \\ ` $(x) ü "),
    ("global.root-ssh-keys", []),
    ("global.root-ssh-keys", [f"{SSH_KEY} a@b", f'from="10.0.0.0/8" {SSH_KEY} c']),
    ("global.reboot-on-error", True),
    ("global.reboot-mode", "power-off"),
    ("global.subscription-key", "anything"),
    ("network", {"source": "from-dhcp", "interface-name-pinning": {"enabled": True}}),
    (
        "network",
        {
            "source": "from-answer",
            "cidr": "192.0.2.10/24",
            "dns": "192.0.2.1",
            "gateway": "192.0.2.1",
            "filter": {"ID_NET_NAME_MAC": "*b42e99acadb4"},
        },
    ),
    (
        "network",
        {
            "source": "from-answer",
            "cidr": "2001:db8::10/64",
            "dns": "2001:db8::1",
            "gateway": "2001:db8::1",
            "filter": {"ID_NET_NAME": "eno1"},
            "interface-name-pinning": {
                "enabled": True,
                "mapping": {"B4:2E:99:AC:AD:B4": "uplink0"},
            },
        },
    ),
    ("disk-setup.disk-list", ["/dev/sda"]),
    ("disk-setup", {"filesystem": "xfs", "filter": {"ID_SERIAL": "S4*"}, "filter-match": "all"}),
    ("disk-setup", {"filesystem": "xfs", "filter": {"ID_SERIAL": "S4*"}, "filter-match": "any"}),
    ("disk-setup", lvm()),
    ("disk-setup", lvm(hdsize=100, swapsize=8, maxroot=30.5, maxvz=0, minfree=4)),
    ("disk-setup", lvm(hdsize=16.0, swapsize=8.0)),
    ("disk-setup", lvm(swapsize=0)),
    ("disk-setup", zfs()),
    ("disk-setup", zfs(raid="RAID1")),
    ("disk-setup", zfs(raid="raid0", ashift=9, arc_max=0, checksum="fletcher4", copies=3)),
    ("disk-setup", zfs(ashift=16, arc_max=2048, checksum="sha256", compress="zstd", hdsize=50)),
    ("disk-setup", {**zfs(raid="raidz-1"), "disk-list": ["sda", "sdb", "sdc"]}),
    ("disk-setup", {**zfs(raid="RAIDZ-2"), "disk-list": ["sda", "sdb", "sdc", "sdd"]}),
    ("disk-setup", {"filesystem": "zfs", "zfs": {"raid": "raid10"}, "filter": {"A": "b"}}),
    ("disk-setup", btrfs(compress="lzo", hdsize=20.5)),
    ("disk-setup", btrfs(raid="raid0")),
    ("first-boot", {"source": "from-iso"}),
    ("first-boot", {"source": "from-iso", "ordering": "before-network"}),
    (
        "first-boot",
        {"source": "from-url", "url": "https://example.com/x", "cert-fingerprint": DIGEST},
    ),
    ("post-installation-webhook", {"url": "https://example.com/hook"}),
    (
        "post-installation-webhook",
        {
            "url": "http://192.0.2.1:8080/hook?a=b",
            "cert-fingerprint": ":".join(["AB"] * 32),
            "auth-token": "name:secret",
        },
    ),
]
