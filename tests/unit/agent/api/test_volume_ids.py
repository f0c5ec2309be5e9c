"""Volume IDs are converted in both directions, and never name a path of the node."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.api import volume_ids
from agent.api.volume_ids import VolumeId, parse_volume_id
from agent.guests.images.store import StoredImage
from agent.storage.management import operations


@pytest.mark.parametrize(
    "text, parsed",
    [
        ("local:100/web-vda.qcow2", VolumeId("local", "images", "web-vda.qcow2", 100)),
        ("local-zfs:web-vda", VolumeId("local-zfs", "images", "web-vda")),
        ("nas:iso/debian.ISO", VolumeId("nas", "iso", "debian.ISO")),
        ("local:import/a.qcow2", VolumeId("local", "import", "a.qcow2")),
        ("local:vztmpl/debian/13/amd64.tar", VolumeId("local", "vztmpl", "debian/13/amd64.tar")),
        ("nas:backup/vzdump-lxc-100-x", VolumeId("nas", "backup", "vzdump-lxc-100-x")),
    ],
)
def test_an_id_is_parsed_and_formatted(text, parsed):
    assert parse_volume_id(text) == parsed
    assert str(parsed) == text


@pytest.mark.parametrize(
    "text",
    [
        "/srv/disk.raw",
        "/srv:disk",
        "local",
        "local:",
        "local:..",
        "local:/srv/disk.raw",
        "local:100/../disk.raw",
        "local:iso/../a.iso",
        "local:iso/a.qcow2",
        "local:import/a.iso",
        "local:vztmpl/../a.tar",
        "local:vztmpl/a.zip",
        "local:snippets/../a.yaml",
        "local:a\nb",
    ],
)
def test_an_invalid_id_is_rejected(text):
    with pytest.raises(ValueError):
        parse_volume_id(text)


def test_only_a_disk_file_has_its_vmid_as_a_folder():
    assert volume_ids.format_disk_id("local", "a.qcow2", 100) == "local:100/a.qcow2"
    assert volume_ids.format_disk_id("local-lvm", "a.qcow2", 100) == "local-lvm:a.qcow2"
    assert volume_ids.format_disk_id("tank", "a", 100) == "tank:a"


def test_images_and_templates_get_the_names_that_operations_use():
    image = StoredImage("nas", "a.qcow2", "cloud", Path("/a"), 1)
    text = "nas:import/a.qcow2"
    assert volume_ids.to_image_reference(text, "import") == str(image)
    assert volume_ids.to_template_name("local:vztmpl/debian/13/amd64.tar.zst") == "debian/13/amd64"
    with pytest.raises(ValueError, match="STORAGE:iso/NAME"):
        volume_ids.to_image_reference(text, "iso")
    with pytest.raises(ValueError, match="only in the storage local"):
        volume_ids.to_template_name("nas:vztmpl/a.tar")


@pytest.mark.parametrize("pools, name", [(["local"], "local"), (["local-lvm"], "local-lvm")])
def test_local_lvm_is_the_default_storage_unless_it_exists(monkeypatch, pools, name):
    monkeypatch.setattr(operations, "read_storage_states", lambda: dict.fromkeys(pools, True))
    assert volume_ids.resolve_storage("local-lvm") == name
