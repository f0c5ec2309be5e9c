"""Every key of the Proxmox format: what it takes there is taken here, with the same meaning."""

from __future__ import annotations

import pytest

from tests.credentials import HASH, SSH_KEY
from tests.unit.installer.answers.accepted_keys import ACCEPTED, ZFS, btrfs, lvm, zfs
from tests.unit.installer.answers.files import MINIMAL, REMOVED, changed, errors_of, load

REFUSED: list[tuple[str, object, str]] = [
    ("global", REMOVED, "global: is missing"),
    ("network", REMOVED, "network: is missing"),
    ("disk-setup", REMOVED, "disk-setup: is missing"),
    ("surplus", 1, "surplus: is not a known key"),
    ("global.country", REMOVED, "global.country: is missing"),
    ("global.country", "Austria", "ISO code"),
    ("global.country", "xx", "ISO code"),
    ("global.fqdn", "node1", "node1.example.com"),
    ("global.fqdn", "1234.example.com", "digits"),
    ("global.fqdn", "-a.example.com", ""),
    ("global.fqdn", "a_b.example.com", ""),
    ("global.fqdn", f"{'a' * 64}.example.com", ""),
    ("global.fqdn", ".".join(["a" * 60] * 5), ""),
    ("global.fqdn", {"domain": "example.com"}, "global.fqdn.source: is missing"),
    ("global.fqdn", {"source": "from-answer"}, 'expected "from-dhcp"'),
    ("global.keyboard", "en", "en-us"),
    ("global.mailto", "mail@example.invalid", "mail"),
    ("global.mailto", "admin", "mail"),
    ("global.mailto", "a b@c", "mail"),
    ("global.timezone", "Vienna", "Europe/Vienna"),
    ("global.root-password", "1234567", "8 or more"),
    ("global.root-password", REMOVED, "exactly one of root-password and root-password-hashed"),
    ("global.root-password-hashed", HASH, "exactly one of root-password and root-password-hashed"),
    ("global.root-ssh-keys", SSH_KEY, "expected a list"),
    ("global.root-ssh-keys", [1], "expected a string"),
    ("global.reboot-on-error", "yes", "expected true or false"),
    ("global.reboot-on-error", 1, "expected true or false"),
    ("global.reboot-mode", "poweroff", 'did you mean "power-off"?'),
    ("global.surplus", 1, "global.surplus: is not a known key"),
    ("network.source", REMOVED, "network.source: is missing"),
    ("network.source", "static", 'one of "from-dhcp", "from-answer"'),
    ("network.surplus", 1, "network.surplus: is not a known key"),
    ("network.cidr", "192.0.2.10/24", 'network.cidr: is not allowed with "from-dhcp"'),
    ("network.interface-name-pinning", {}, "enabled: is missing"),
    (
        "network.interface-name-pinning",
        {"enabled": True, "mapping": {"b4:2e:99:ac:ad:b4": "ab", "b4:2e:99:ac:ad:b5": "eno 1"}},
        "mapping",
    ),
    (
        "network.interface-name-pinning",
        {"enabled": True, "mapping": {"b4:2e:99:ac:ad": "lan0"}},
        "mapping",
    ),
    ("disk-setup.filesystem", REMOVED, "disk-setup.filesystem: is missing"),
    ("disk-setup.filesystem", "zsf", 'did you mean "zfs"?'),
    ("disk-setup.filesystem", "ext 4", "expected one of"),
    ("disk-setup.surplus", 1, "disk-setup.surplus: is not a known key"),
    ("disk-setup.disk-list", REMOVED, "exactly one of disk-list, filter and select"),
    ("disk-setup.disk-list", [], "expected a list of 1 or more"),
    ("disk-setup.disk-list", "sda", "expected a list"),
    ("disk-setup.disk-list", ["sda", "sdb"], "exactly one disk"),
    ("disk-setup.filter", {"ID_BUS": "ata"}, "exactly one of disk-list, filter and select"),
    ("disk-setup.filter-match", "both", 'one of "any", "all"'),
    ("disk-setup.zfs", {"raid": "raid0"}, "only [lvm] options apply"),
    ("disk-setup.btrfs", {"raid": "raid0"}, "only [lvm] options apply"),
    ("disk-setup", ZFS, "zfs.raid is needed"),
    ("disk-setup", {**ZFS, "zfs": {}}, "disk-setup.zfs.raid: is missing"),
    ("disk-setup", {**zfs(), "lvm": {}}, "only [zfs] options apply"),
    ("disk-setup", {**zfs(), "disk-list": ["sda"]}, "raid1 needs at least 2 disks"),
    ("disk-setup", {**zfs(), "disk-list": ["sda", "sda"]}, "twice"),
    ("disk-setup", zfs(raid="mirror"), "expected one of"),
    ("disk-setup", zfs(raid="raidz1"), 'did you mean "raidz-1"?'),
    ("disk-setup", zfs(raid="raid10"), "raid10 needs at least 4 disks"),
    ("disk-setup", zfs(ashift=8), "whole number from 9 to 16"),
    ("disk-setup", zfs(ashift=17), "whole number from 9 to 16"),
    ("disk-setup", zfs(ashift=12.0), "whole number from 9 to 16"),
    ("disk-setup", zfs(ashift="4k"), "whole number from 9 to 16"),
    ("disk-setup", zfs(ashift=True), "whole number from 9 to 16"),
    ("disk-setup", zfs(copies=0), "whole number from 1 to 3"),
    ("disk-setup", zfs(copies=4), "whole number from 1 to 3"),
    ("disk-setup", zfs(arc_max=-1), "whole number from 0"),
    ("disk-setup", zfs(arc_max=2**62), "whole number from 0"),
    ("disk-setup", zfs(hdsize=0), "a number above 0"),
    ("disk-setup", zfs(hdsize=-5.5), "a number above 0"),
    ("disk-setup", zfs(hdsize=1e30), "a number above 0"),
    ("disk-setup", zfs(checksum="md5"), "expected one of"),
    ("disk-setup", zfs(checksum=True), "expected one of"),
    ("disk-setup", zfs(compress="lz5"), 'did you mean "lz4"?'),
    ("disk-setup", zfs(surplus=1), "disk-setup.zfs.surplus: is not a known key"),
    ("disk-setup", lvm(hdsize=0), "a number above 0"),
    ("disk-setup", lvm(swapsize=-1), "a number from 0"),
    ("disk-setup", lvm(maxroot=-1), "a number from 0"),
    ("disk-setup", lvm(maxvz=-0.1), "a number from 0"),
    ("disk-setup", lvm(minfree="4 GB"), "a number from 0"),
    ("disk-setup", lvm(hdsize=16, swapsize=8.1), "half of hdsize"),
    ("disk-setup", lvm(surplus=1), "disk-setup.lvm.surplus: is not a known key"),
    ("disk-setup", btrfs(raid="raid5"), "expected one of"),
    ("disk-setup", btrfs(raid="raid10"), "raid10 needs at least 4 disks"),
    ("disk-setup", btrfs(compress="lz4"), "expected one of"),
    ("disk-setup", btrfs(hdsize=0.0), "a number above 0"),
    ("disk-setup", btrfs(surplus=1), "disk-setup.btrfs.surplus: is not a known key"),
    ("first-boot", {}, "first-boot.source: is missing"),
    ("first-boot", {"source": "from-url"}, "source from-url needs url"),
    ("first-boot", {"source": "from-url", "url": "ftp://example.com"}, "http"),
    ("first-boot", {"source": "from-iso", "ordering": "later"}, "expected one of"),
    ("first-boot", {"source": "from-iso", "cert-fingerprint": "ab"}, "64 hexadecimal digits"),
    ("post-installation-webhook", {}, "post-installation-webhook.url: is missing"),
    ("post-installation-webhook", {"url": "https://x", "surplus": 1}, "is not a known key"),
]


@pytest.mark.parametrize(("path", "value"), ACCEPTED)
def test_accepts_what_the_format_allows(path: str, value: object) -> None:
    assert errors_of(changed(path, value)) == []


@pytest.mark.parametrize(("path", "value", "expected"), REFUSED)
def test_refuses_what_the_format_forbids(path: str, value: object, expected: str) -> None:
    messages = errors_of(changed(path, value))
    assert len(messages) == 1
    assert expected in messages[0]


def test_takes_a_hashed_password_instead() -> None:
    data = changed("global.root-password", REMOVED)
    data["global"]["root-password-hashed"] = HASH
    answer = load(data).answer
    assert answer.global_.root_password is None
    assert answer.global_.root_password_hashed is not None
    assert answer.global_.root_password_hashed.get_secret_value() == HASH


@pytest.mark.parametrize("hashed", ["correct horse", "$6$a b", "", "$6$a:b\n"])
def test_refuses_what_is_no_hash(hashed: str) -> None:
    data = changed("global.root-password", REMOVED)
    data["global"]["root-password-hashed"] = hashed
    (message,) = errors_of(data)
    assert "openssl passwd" in message


def test_the_minimal_answer_has_the_defaults_of_the_format() -> None:
    answer = load(MINIMAL).answer
    assert answer.global_.reboot_mode == "reboot"
    assert answer.global_.reboot_on_error is False
    assert answer.disk_setup.filter_match == "any"
    assert answer.disk_setup.raid is None
    assert answer.disk_setup.option_table == "lvm"
    assert answer.wipe == "none"
    assert answer.cluster.mode == "none"


def test_zfs_defaults_are_those_of_the_format() -> None:
    options = load(changed("disk-setup", zfs())).answer.disk_setup.zfs
    assert options is not None
    assert options.model_dump() == {
        "raid": "raid1",
        "vdev_width": None,
        "ashift": 12,
        "arc_max": None,
        "checksum": "on",
        "compress": "on",
        "copies": 1,
        "hdsize": None,
    }


def test_fingerprints_lose_their_colons() -> None:
    hook = {"url": "https://example.com", "cert-fingerprint": ":".join(["AB"] * 32)}
    loaded = load(changed("post-installation-webhook", hook)).answer.post_installation_webhook
    assert loaded is not None
    assert loaded.cert_fingerprint == "ab" * 32


def test_what_was_cut_off_is_refused() -> None:
    (line,) = errors_of(changed("global.root-ssh-keys", [SSH_KEY[:-9]]))
    assert "this one is truncated" in line
    data = changed("global.root-password", REMOVED)
    data["global"]["root-password-hashed"] = HASH[:-9]
    (line,) = errors_of(data)
    assert "43 characters after its last" in line and HASH[-20:-9] not in line
