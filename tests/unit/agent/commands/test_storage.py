"""`slipway storage create`: its options are the fields of each kind."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.__main__ import main, make_parser
from agent.commands.storage import parse_storage_options
from agent.core.errors import SlipwayError
from agent.node.storage import Directory, StorageKind, Zfs
from agent.storage.management import operations
from agent.storage.model import (
    EXISTING_KINDS,
    Gluster,
    Iscsi,
    Lvm,
    Nfs,
    Rbd,
    Smb,
    ThinPool,
    list_storage_fields,
)

TARGET = "iqn.2026-11.org.example:disks"


@pytest.mark.parametrize(
    ("line", "storage"),
    [
        ("directory a --path /srv/a", Directory(path=Path("/srv/a"))),
        ("lvm a --volume-group san", Lvm(volume_group="san")),
        (
            "lvm-thin a --volume-group fast --thin-pool data",
            ThinPool(volume_group="fast", thin_pool="data"),
        ),
        ("zfs a --dataset tank/guests", Zfs(dataset="tank/guests")),
        (
            "nfs a --server nas --export /a --version 4.2",
            Nfs(server="nas", export="/a", version="4.2"),
        ),
        (
            "smb a --server nas --share a --username node",
            Smb(server="nas", share="a", username="node"),
        ),
        (
            f"iscsi a --portal nas --port 3261 --target {TARGET}",
            Iscsi(portal="nas", port=3261, target=TARGET),
        ),
        ("rbd a --monitor m1 --monitor m2 --pool vms", Rbd(monitors=("m1", "m2"), pool="vms")),
        ("gluster a --server g1 --volume vms", Gluster(servers=("g1",), volume="vms")),
    ],
)
def test_a_storage_from_the_command_line(line: str, storage: StorageKind) -> None:
    options = make_parser("storage").parse_args(["storage", "create", *line.split()])
    assert parse_storage_options(options) == storage


def test_portals_need_a_target() -> None:
    line = f"storage create shared-lvm a --volume-group san --wwid {'3' * 33} --portal nas"
    with pytest.raises(SlipwayError, match="--target is required"):
        parse_storage_options(make_parser("storage").parse_args(line.split()))


def test_an_option_that_cannot_be() -> None:
    words = ["storage", "create", "nfs", "a", "--server", "nas", "--export", "a"]
    with pytest.raises(SlipwayError, match="--export cannot be 'a'"):
        parse_storage_options(make_parser("storage").parse_args(words))


@pytest.mark.parametrize("kind", EXISTING_KINDS)
def test_help_tells_what_each_option_is(kind: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["storage", "create", kind, "--help"])
    said = " ".join(capsys.readouterr().out.split())
    for field in list_storage_fields(kind).values():
        assert field.description and " ".join(field.description.split()) in said


def test_a_secret_reaches_the_other_node_but_no_log():
    add, storage = operations.register_storage, Smb(server="nas", share="a", username="node")
    request = operations.AddStorageRequest(name="a", storage=storage, secret="hunter22")
    assert add.parse_request(request.model_dump(mode="json")) == request
    assert "hunter22" not in add.describe(request) + repr(request)
