"""Files are uploaded, downloaded, listed and deleted as Ansible's proxmox_template does it."""

import hashlib
import io
import os
import tarfile
from pathlib import Path
from urllib.parse import quote, urlencode

import httpx
import pytest

from agent.__main__ import main
from agent.api.storages import form, transfer_routes
from agent.core import event_log
from agent.core.caller import Caller, Role
from agent.core.process import run
from agent.guests.images.uploads import WriteRequest
from agent.guests.templates.store import STORE_DIR, TemplateStore
from agent.runtime.dispatch.protocol import MAX_CALL_BYTES, Call
from agent.runtime.tasks import files
from tests.root.agent.api.storages.conftest import (
    FILES,
    LOCAL,
    MAIL,
    STORAGE,
    WEB,
    define_vm,
    give_pool,
    list_ids,
)
from tests.unit.agent.guests.images.samples import ISO, make_image
from tests.unit.agent.guests.templates.server import serving
from tests.unit.agent.own_node import mount

pytestmark = pytest.mark.usefixtures("node")


def upload(api, name, data, content, storage="local", **fields):
    file = {"filename": (name, data, "application/octet-stream")}
    fields["content"] = content
    return api.send("POST", f"{STORAGE}/{storage}/upload", data=fields, files=file)


def list_leftovers():
    return [path for top in (LOCAL, FILES, STORE_DIR) for path in top.rglob(".image*")]


def make_archive():
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w:gz") as archive:
        archive.addfile(tarfile.TarInfo("etc"))
    return stream.getvalue()


def test_an_image_is_uploaded_listed_and_deleted(api, tmp_path):
    image = make_image(tmp_path / "a.qcow2", content=os.urandom(2 << 20)).read_bytes()
    assert list_ids(api) == [f"local:{WEB}/web-vda.qcow2", "local:mail"]
    api.finish(upload(api, "a.qcow2", image, "import"))
    assert (LOCAL / "cloud-images/a.qcow2").read_bytes() == image
    [row] = api.get(f"{STORAGE}/local/content", content="import").data
    assert (row["volid"], row["format"], row["size"]) == (
        "local:import/a.qcow2",
        "qcow2",
        len(image),
    )
    for name in (row["volid"], quote(row["volid"], safe=""), "import/a.qcow2"):
        assert api.get(f"{STORAGE}/local/content/{name}").data.items() >= row.items()
    api.finish(api.delete(f"{STORAGE}/local/content/local:import/a.qcow2"))
    assert api.get(f"{STORAGE}/local/content/import/a.qcow2").message.endswith(" does not exist")
    assert list_leftovers() == []


def test_a_template_extends_the_store(api):
    data = make_archive()
    digest = {"checksum": hashlib.sha1(data).hexdigest(), "checksum-algorithm": "sha1"}
    for _ in range(2):
        api.finish(upload(api, "debian_13-1.tar.gz", data, "vztmpl", **digest))
    assert TemplateStore().get("debian_13-1").path.stat().st_mode & 0o777 == 0o644
    assert list_ids(api, content="vztmpl") == ["local:vztmpl/debian_13-1.tar.gz"]
    assert "already exists" in upload(api, "debian_13-1.tar", data, "vztmpl").message
    api.finish(api.delete(f"{STORAGE}/local/content/local:vztmpl/debian_13-1.tar.gz"))
    assert TemplateStore().entries() == ()


def test_an_iso_is_replaced_unless_a_guest_uses_it(api):
    for data in (ISO, ISO * 2):
        api.finish(upload(api, "a.iso", data, "iso", "files"))
    drive = f"<source file='{FILES}/a.iso'/><target dev='sda'/>"
    define_vm("db", f"<disk type='file' device='cdrom'>{drive}</disk>")
    assert "in use" in upload(api, "a.iso", ISO, "iso", "files").message
    assert main(["image", "delete", "files:a.iso"]) == 1
    assert (FILES / "a.iso").read_bytes() == ISO * 2


@pytest.mark.parametrize("option", ["backing_file={},backing_fmt=raw", "data_file={}"])
def test_an_image_that_names_another_file_is_refused(api, tmp_path, option):
    other, image = tmp_path / "other", tmp_path / "a.qcow2"
    other.write_bytes(bytes(512))
    run(["qemu-img", "create", "-f", "qcow2", "-o", option.format(other), image, "1M"])
    answer = upload(api, "a.qcow2", image.read_bytes(), "import")
    assert "backing or data file" in answer.errors["filename"]
    assert list_ids(api, content="import") == list_leftovers() == []


def test_an_invalid_upload_leaves_nothing(api):
    for parameter, answer in (
        ("filename", upload(api, "a.iso", b"text", "iso")),
        ("filename", upload(api, "a.img", ISO, "iso")),
        ("filename", upload(api, ".a.iso", ISO, "iso")),
        ("filename", upload(api, "a.tar.zst", make_archive(), "vztmpl")),
        ("filename", upload(api, "a.iso", ISO, "iso", filename="../a.iso")),
        ("content", upload(api, "a.tar.gz", make_archive(), "vztmpl", "files")),
        ("content", upload(api, "a.raw", b"a", "images")),
        ("checksum", upload(api, "a.iso", ISO, "iso", checksum="0" * 64)),
        ("tmpfilename", upload(api, "a.iso", ISO, "iso", tmpfilename="a")),
    ):
        assert list(answer.errors) == [parameter], answer
    wrong = {"checksum": "0" * 32, "checksum-algorithm": "md5"}
    assert "md5 is" in api.exit_status(upload(api, "a.iso", ISO, "iso", **wrong))
    assert api.post(f"{STORAGE}/local/upload", content="iso").status == 415
    assert list_ids(api, content="iso,vztmpl") == list_leftovers() == []


def test_an_aborted_or_oversized_upload_leaves_nothing(api, monkeypatch):
    parts = {"data": {"content": "iso"}, "files": {"filename": ("a.iso", ISO * 60)}}
    whole = httpx.Request("POST", "https://node1", **parts)
    body, headers = whole.read(), {"content-type": whole.headers["content-type"]}

    async def stream():
        yield body

    def send(content):
        return api.send("POST", f"{STORAGE}/local/upload", content=content, headers=headers).status

    assert send(body[:-10]) == send(body[:20]) == 400
    monkeypatch.setattr(form, "MAX_UPLOAD_BYTES", len(body) - 1)
    assert send(body) == send(stream()) == 413
    assert list_ids(api, content="iso") == list_leftovers() == []


def test_a_full_disk_leaves_nothing(api):
    mount("tmpfs", FILES, "tmpfs", options="size=1m")
    assert "not enough disk space" in upload(api, "a.iso", ISO * 60, "iso", "files").message
    assert list(FILES.iterdir()) == []


def test_a_part_fits_into_a_call_to_another_member():
    data = "A" * (transfer_routes.PART_BYTES * 4 // 3)
    partial = Path("/" * 4000, "a" * 4000, f".image.{'0' * 12}.new")
    request = WriteRequest(partial=partial, offset=1 << 40, data=data)
    assert len(Call(request=request.model_dump(mode="json")).model_dump_json()) < MAX_CALL_BYTES


def test_a_file_is_downloaded_once_and_its_password_is_not_kept(api):
    with serving() as server:
        server.content["a%20b.iso"] = ISO
        url = f"{server.address}/a%20b.iso".replace("//", "//me:hunter2@")
        found = api.get("/nodes/node1/query-url-metadata", url=url).data
        assert found == {"filename": "a b.iso", "size": len(ISO)}
        path, values = f"{STORAGE}/local/download-url", {"url": url, "content": "iso"}
        digest = {"checksum": hashlib.sha512(ISO).hexdigest(), "checksum-algorithm": "sha512"}
        api.finish(api.post(f"{path}?{urlencode({**values, **digest, 'filename': 'a.iso'})}"))
        assert "refusing to override" in api.post(path, values, filename="a.iso").message
        assert "404" in api.exit_status(api.post(path, values, url=f"{url}2", filename="b.iso"))
        assert "url" in api.post(path, values, url=f"file://{LOCAL}/a.iso", filename="b.iso").errors
        assert api.post(path, {**values, "verify-certificates": 0}, filename="b.iso").status == 400
    assert list_ids(api, content="iso") == ["local:iso/a.iso"] and list_leftovers() == []
    logs = [x for top in (event_log.FOLDER, files.DURABLE) for x in top.rglob("*") if x.is_file()]
    assert logs and not any(b"hunter2" in path.read_bytes() for path in logs)


def test_the_query_of_a_signed_url_reaches_no_log(api):
    path, values = f"{STORAGE}/local/download-url", {"content": "iso", "filename": "a.iso"}
    with serving() as server:
        server.content["a.iso?sig=hunter2"] = ISO
        missing = api.post(path, values, url=f"{server.address}/b.iso?sig=hunter2")
        assert "404" in api.exit_status(missing)
        api.finish(api.post(path, values, url=f"{server.address}/a.iso?sig=hunter2"))
    logs = [x for top in (event_log.FOLDER, files.DURABLE) for x in top.rglob("*") if x.is_file()]
    assert logs and not any(b"hunter2" in path.read_bytes() for path in logs)


def test_only_administrators_of_the_cluster_add_or_delete_files(api):
    api.finish(upload(api, "a.iso", ISO, "iso"))
    with serving() as server:
        for caller in (give_pool("shop", "nobody", "web"), Caller("olga", Role.OPERATOR)):
            other, url = api.as_caller(caller), f"{server.address}/a.iso"
            values = {"url": url, "content": "iso", "filename": "b.iso"}
            assert list_ids(other, content="iso") == ["local:iso/a.iso"]
            assert other.send("POST", f"{STORAGE}/local/upload", content=b"no form").status == 403
            assert other.post(f"{STORAGE}/local/download-url", values).status == 403
            assert other.get("/nodes/node1/query-url-metadata", url=url).status == 403
            assert other.delete(f"{STORAGE}/local/content/local:iso/a.iso").status == 403
        assert server.asked == []


def test_disks_are_listed_only_for_their_users(api):
    [disk] = api.get(f"{STORAGE}/local/content", vmid=WEB).data
    assert (disk["content"], disk["format"], disk["size"]) == ("images", "qcow2", 1 << 30)
    assert list_ids(api, "local-lvm", content="images") == ["local-lvm:web-vda"]
    assert list_ids(api, "files") == []
    limited = api.as_caller(give_pool("shop", "nobody", "mail"))
    assert [x["vmid"] for x in limited.get(f"{STORAGE}/local/content").data] == [MAIL]
    assert limited.get(f"{STORAGE}/local/content/{disk['volid']}").status == 500
    assert "is attached" in limited.delete(f"{STORAGE}/local/content/local:mail").message
