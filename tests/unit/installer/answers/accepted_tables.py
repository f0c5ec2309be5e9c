"""Valid values of Slipway's own tables."""

from __future__ import annotations

from typing import Any

from tests.credentials import HASH, SSH_KEY

PGP = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nmDME\n-----END PGP PUBLIC KEY BLOCK-----\n"
PEM = "-----BEGIN CERTIFICATE-----\nMII\n-----END CERTIFICATE-----\n"
BIND = {"bind-dn": "cn=node", "bind-password": "geheim"}
KIT = {"authority": "PEM", "tokens": ["0123456789abcdef:ab:1:node2:new"]}


def select(**conditions: Any) -> dict[str, Any]:
    keys = {name.rstrip("_"): value for name, value in conditions.items()}
    return {"filesystem": "ext4", "select": keys}


def data(**pool: Any) -> dict[str, Any]:
    table = {"name": "fast", "layout": "lvm-thin", "disk-list": ["sdb"], **pool}
    return {"filesystem": "ext4", "disk-list": ["sda"], "data": [table]}


def people(**keys: Any) -> dict[str, Any]:
    given = {name.replace("_", "-"): value for name, value in keys.items()}
    table = {"kind": "ldap", "uri": "ldaps://ldap.example.com", "base": "dc=example,dc=com"}
    return {"directory": {**table, "operators": "vm operators", **given}}


ACCEPTED: list[tuple[str, object]] = [
    ("wipe", "selected"),
    ("disk-setup", select(serial="S4*")),
    ("disk-setup", select(wwn=["0x5*", "eui.*"], model="*SSD*", bus="nvme", rotational=False)),
    ("disk-setup", select(size=[">= 400G", "< 2TiB"], count=1, sort="smallest")),
    ("disk-setup", select(udev={"ID_BUS": "ata"}, any_=[{"bus": "ata"}, {"not": {"bus": "usb"}}])),
    ("disk-setup", select(all_=[{"name": "sd?"}, {"name": "/dev/disk/by-id/*"}])),
    ("disk-setup", select(sort="largest")),
    (
        "disk-setup",
        {"filesystem": "xfs", "disk-list": ["sda", "sdb"], "lvm": {"raid": "raid1"}},
    ),
    ("disk-setup", data()),
    ("disk-setup", data(lvm={"hdsize": 100, "raid": "raid1"}, **{"disk-list": ["sdb", "sdc"]})),
    ("disk-setup", data(layout="zfs", zfs={"raid": "raid0"})),
    ("system.ntp-servers", ["ntp.example.com", "192.0.2.1", "2001:db8::1"]),
    ("system.proxy", "http://proxy.example.com:3128"),
    ("system.kernel-parameters", ["intel_iommu=on", "quiet"]),
    ("system.commands", [["systemctl", "enable", "a b & c"], ["true"]]),
    ("users", [{"name": "anna", "ssh-keys": [SSH_KEY], "groups": ["sudo"], "full-name": "Anna Ü"}]),
    ("users", [{"name": "anna", "password": "correct horse"}]),
    ("users", [{"name": "anna", "password-hashed": HASH}]),
    ("sign-in", {"second-factor": "totp"}),
    ("sign-in", people()),
    ("sign-in", people(kind="ad", uri=["ldap://[2001:db8::1]:389", "ldaps://b/"], ca=PEM, **BIND)),
    ("sign-in", people(kind="ldap-rfc2307bis", administrators=["Domänen-Admins", "ops"])),
    ("alerts", {"mail": [], "smarthost": "192.0.2.1"}),
    ("webhook", {"url": "http://example.com:8080/hook"}),
    ("webhook", {"url": "https://[2001:db8::1]/", "cert-fingerprint": "ab" * 32, "token": "a:b"}),
    ("cluster", {"mode": "none"}),
    ("cluster", {"mode": "create", "name": "lab", "qdevice": {"host": "q.example.com"}}),
    ("cluster", {"mode": "join", "token": "abc", "links": ["192.0.2.1", "2001:db8::1"]}),
    ("cluster", {"mode": "join", "token": "abc", "links": ["eno2", "192.0.2.0/24"]}),
    ("cluster", {"mode": "create", "name": "lab", **KIT, "ha": True}),
    ("stack", {"profile": "kvm-ha", "packages": ["htop", "libstdc++6"]}),
    (
        "stack.apt-sources",
        [{"name": "own", "uris": ["https://example.com/apt"], "suites": ["./"], "signed-by": PGP}],
    ),
    ("templates", {"fetch": ["debian/13", "alpine/3.22/amd64"], "sources": []}),
    (
        "templates.sources",
        [
            {"name": "usb", "kind": "directory", "url": "/srv/templates"},
            {"name": "apl", "kind": "aplinfo", "url": "http://x/a.dat.gz", "keyring": PGP},
        ],
    ),
    (
        "templates.sources",
        [{"name": "own", "kind": "simplestreams", "url": "https://example.com/"}],
    ),
    ("storage", [{"type": "directory", "name": "a", "path": "/srv/a"}]),
    (
        "storage",
        [{"type": "nfs", "name": "a", "server": "nas", "export": "/x y", "version": "4.2"}],
    ),
    (
        "storage",
        [
            {"type": "smb", "name": "a", "server": "nas", "share": "s"},
            {
                "type": "smb",
                "name": "b",
                "server": "nas",
                "share": "s",
                "username": "u",
                "password": "p",
            },
        ],
    ),
    (
        "storage",
        [{"type": "iscsi", "name": "a", "portal": "::1", "target": "iqn.2003-01.com.example:x"}],
    ),
    (
        "storage",
        [{"type": "rbd", "name": "a", "monitors": ["192.0.2.1"], "pool": "vms", "key": "AQ=="}],
    ),
    ("storage", [{"type": "gluster", "name": "a", "servers": ["g1", "g2"], "volume": "v"}]),
]
