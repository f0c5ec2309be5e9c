"""Downloading, uploading, finding and deleting images, with a real server and qemu-img."""

import hashlib
import json
from types import SimpleNamespace

import pytest

from agent.core.errors import SlipwayError
from agent.guests.images import lookup, operations, store
from agent.guests.templates import simplestreams
from agent.node import config
from tests.unit.agent.guests.images.samples import ISO, make_image
from tests.unit.agent.guests.templates.server import serving


def digest(data):
    return hashlib.sha256(data).hexdigest()


@pytest.fixture
def node(tmp_path, monkeypatch):
    folders = {name: tmp_path / name for name in ("local", "nas", "source")}
    for folder in folders.values():
        folder.mkdir()
    source = folders.pop("source")
    (source / "debian/13").mkdir(parents=True)
    image = make_image(source / "debian/13/amd64.qcow2").read_bytes()
    # A name in another encoding must not break the catalogue.
    sums = f"{digest(image)}  debian/13/amd64.qcow2\n{digest(b'')}  ".encode() + b"\xff.img\n"
    (source / "SHA256SUMS").write_bytes(sums)
    sources = (config.TemplateSource(name="own", kind="directory", url=str(source)),)
    settings = SimpleNamespace(templates=config.TemplateConfig(sources=sources))
    monkeypatch.setattr(config, "load", lambda: settings)
    monkeypatch.setattr(store, "read_storage_folders", lambda: folders)
    monkeypatch.setattr(lookup, "LOCKS", tmp_path / "locks")
    with serving() as server:
        server.content.update({"a.qcow2": image, "my%20cd.iso": ISO})
        yield SimpleNamespace(server=server, image=image, source=source, **folders)


def list_files(node):
    return [path.name for path in node.local.rglob("*") if path.is_file()]


def test_image_by_name_is_downloaded_once(node):
    assert lookup.obtain_cloud_image("debian/13", dry_run=True).size_bytes == 0
    assert list_files(node) == []
    image = lookup.obtain_cloud_image("debian/13")
    assert (image.format, image.path.read_bytes()) == ("qcow2", node.image)
    (node.source / "SHA256SUMS").unlink()
    for reference in ("debian/13/amd64", "debian-13.img", "local:debian-13.img", str(image.path)):
        assert lookup.obtain_cloud_image(reference) == image


def test_url_needs_the_right_checksum(node):
    url = f"{node.server.address}/a.qcow2"
    for checksum, reason in (("", "needs a"), ("md5:1", "invalid"), ("0" * 64, "sha256 is")):
        with pytest.raises(SlipwayError, match=reason):
            lookup.obtain_cloud_image(url, checksum)
    assert list_files(node) == []
    for _ in range(2):
        assert lookup.obtain_cloud_image(url, f"SHA256:{digest(node.image)}").size_bytes == 1 << 20
    assert len(node.server.asked) == 2


def test_iso_is_downloaded_found_and_deleted(node, monkeypatch):
    url = f"{node.server.address}/my%20cd.iso".replace("//", "//me:secret@")
    values = {"source": url, "checksum": digest(ISO), "storage": "nas"}
    request = operations.DownloadRequest(**values, dry_run=True)
    plan = operations.download_image(request)
    assert "secret" not in f"{plan} {operations.download_image.describe(request)}"
    operations.download_image(operations.DownloadRequest(**values))
    assert lookup.find_iso("my-cd.iso") == node.nas / "my-cd.iso"
    with pytest.raises(SlipwayError, match="already has"):
        operations.download_image(operations.DownloadRequest(**values))
    operations.upload_image(operations.UploadRequest(file=node.nas / "my-cd.iso"))
    with pytest.raises(SlipwayError, match="several storages"):
        lookup.find_iso("my-cd.iso")
    checked = []
    monkeypatch.setattr(operations, "list_dependent_guests", lambda x: checked.append(x) or ())
    operations.delete_image(operations.DeleteRequest(image="nas:my-cd.iso"))
    assert checked == [node.nas / "my-cd.iso"]
    assert list(map(str, store.list_images())) == ["local:my-cd.iso"]


@pytest.mark.parametrize(
    "name, reason", [("a.iso", "not an ISO"), ("a.img", "truncated"), ("../a", "invalid image")]
)
def test_rejected_upload_leaves_nothing(node, tmp_path, name, reason):
    (tmp_path / "file").write_bytes(node.image[:400_000])
    with pytest.raises(SlipwayError, match=reason):
        operations.upload_image(operations.UploadRequest(file=tmp_path / "file", name=name))
    assert list_files(node) == []


def test_a_disk_image_with_the_mark_of_an_iso_is_rejected(node, tmp_path):
    (tmp_path / "file").write_bytes(node.image[:0x8001] + b"BEA01" + node.image[0x8006:])
    with pytest.raises(SlipwayError, match="not an ISO, but a qcow2 image"):
        operations.upload_image(operations.UploadRequest(file=tmp_path / "file", name="a.iso"))
    assert list_files(node) == []


def test_vm_disks_are_not_images(node):
    make_image(node.local / "web.qcow2")
    with pytest.raises(SlipwayError, match="no image"):
        operations.delete_image(operations.DeleteRequest(image="web.qcow2"))


def test_simplestreams_offers_only_disks_with_cloud_init():
    def product(variant, ftype, aliases):
        items = {"disk": {"ftype": ftype, "path": f"{variant}/{ftype}", "sha256": "a" * 64}}
        names = {"os": "Debian", "release": "trixie", "arch": "amd64", "aliases": aliases}
        return {**names, "variant": variant, "versions": {"1": {"items": items}}}

    products = {
        "plain": product("default", "disk-kvm.img", "debian/13"),
        "cloud": product("cloud", "disk-kvm.img", "debian/13/cloud"),
    }
    document = json.dumps({"products": products}).encode()
    (image,) = simplestreams.parse_cloud_images(document, "https://example.org", "list")
    assert image.names == ("debian/13/amd64", "debian/trixie/amd64")
    assert image.location == "https://example.org/cloud/disk-kvm.img"
    products["cloud"]["variant"] = "cloud+zfs"
    document = json.dumps({"products": products}).encode()
    assert len(simplestreams.parse_cloud_images(document, "https://example.org", "list")) == 1


@pytest.mark.parametrize("name", ["web.ova", "vzdump-qemu-100.vma.zst", "vzdump-lxc-100.tar.gz"])
def test_a_guest_to_import_is_stored_as_it_is_and_for_root_alone(node, tmp_path, name):
    (tmp_path / name).write_bytes(b"a guest's data")
    operations.upload_image(operations.UploadRequest(file=tmp_path / name))
    (stored,) = store.list_importable_files()
    assert (stored.name, stored.read_bytes()) == (name, b"a guest's data")
    assert stored.stat().st_mode & 0o777 == 0o600
    with pytest.raises(SlipwayError, match="whole guest"):
        lookup.obtain_cloud_image(name)


def test_an_archive_that_was_stored_as_a_cloud_image_is_still_listed(node):
    (node.local / "cloud-images").mkdir()
    (node.local / "cloud-images/old.ova").touch()
    assert [(x.name, x.kind) for x in store.list_images()] == [("old.ova", "cloud")]


def test_an_uploaded_disk_image_is_private(node, tmp_path):
    make_image(tmp_path / "base.qcow2")
    operations.upload_image(operations.UploadRequest(file=tmp_path / "base.qcow2"))
    (stored,) = node.local.rglob("base.qcow2")
    assert stored.stat().st_mode & 0o777 == 0o600


def test_images_of_an_earlier_release_are_closed_unless_a_vm_reads_them(node, monkeypatch):
    expected = {"cloud-images/a.img": 0o600, "imports/b.ova": 0o600, "cloud-images/base.img": 0o644}
    expected |= {"cd.iso": 0o644, "web-vda.qcow2": 0o644}
    for name in expected:
        (node.nas / name).parent.mkdir(exist_ok=True)
        (node.nas / name).touch()
        (node.nas / name).chmod(0o644)
    (node.nas / "cloud-images/link.img").symlink_to(node.nas / "web-vda.qcow2")
    users = {str(node.nas / "cloud-images/base.img"): {"vm-web"}}
    monkeypatch.setattr(store.DiskUsers, "_on_node", users)
    store.close_stored_images()
    assert {name: (node.nas / name).stat().st_mode & 0o777 for name in expected} == expected
