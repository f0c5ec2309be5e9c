"""The requests of bpg/terraform-provider-proxmox d6bd1ffe (after 0.111.1), and its next plan."""

import re
import time
from pathlib import Path
from urllib.parse import quote
from zoneinfo import ZoneInfo

import pytest

from agent.api import volume_ids
from agent.backup import local_guests
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.process import run
from agent.guest_model.cloud_init import read_cloud_init
from agent.guest_model.vm import get_seed_path
from agent.guests.operations import VmXmlRequest
from agent.guests.vm.definition import read_vm
from agent.guests.vm.host_devices import claim_devices
from agent.guests.vm.seed import write_seed
from agent.node import hypervisor
from tests.root.agent.api.qemu.real_node import KEY, QEMU, VM
from tests.root.agent.guests.container import real_node as containers
from tests.unit.agent.guests.images.samples import make_image
from tests.unit.agent.guests.templates.server import serving
from tests.unit.agent.own_node import make_mappable_folder

NODE, LOCAL = "/nodes/node1", "/nodes/node1/storage/local"
SNIPPET = "#cloud-config\npackages: [qemu-guest-agent]\n"
DISK = "aio=io_uring,backup=1,iothread=0,ssd=0,discard=ignore,cache=none,replicate=1"
# The provider sends these for every VM. Only kvm and the size of the RAM are the tests' own.
BASE = {"vmid": 7100, "name": "web", "kvm": 0, "memory": 64, "balloon": 0, "acpi": 1, "numa": 0}
BASE |= {"bios": "seabios", "cpu": "qemu64", "cores": 1, "sockets": 1, "keyboard": "en-us"}
BASE |= {"onboot": 1, "ostype": "other", "protection": 0, "tablet": 1, "template": 0}
BASE |= {"agent": "enabled=0,fstrim_cloned_disks=0,type=virtio", "scsihw": "virtio-scsi-pci"}
BASE |= {"boot": "order=net0", "net0": "model=virtio,bridge=vmbr0,firewall=0"}
# The provider reads these values if a key or a property is absent. It reads other flags as 0.
ABSENT = {"acpi": 1, "tablet": 1, "cores": 1, "sockets": 1, "bios": "seabios", "cpu": "qemu64"}
ABSENT |= {"keyboard": "en-us", "type": "virtio", "rombar": 1, "mode": "0660", "arch": "amd64"}
ABSENT |= {"aio": "io_uring", "backup": 1, "discard": "ignore", "cache": "none", "replicate": 1}
ABSENT |= {"console": 1, "cmode": "tty", "tty": 2}
IMPLIED = {"agent": "enabled", "virtiofs0": "dirid", "dev0": "path", "mp0": "volume"}
# The provider does not compare these with what it has sent.
WRITE_ONLY = {"vmid", "kvm", "cipassword", "start", "storage", "ostemplate"}
WRITE_ONLY |= {"file", "import-from", "size", "model"}
# The provider plans to remove each of these keys if it has not sent it.
BLOCKS = r"machine|args|startup|cicustom|watchdog|features|ide3"
BLOCKS += r"|(efidisk|tpmstate|rng|serial|net|hostpci|usb|virtiofs|dev|mp)\d+"


def split(text, implied="file"):
    parts = (part.partition("=") for part in text.split(",") if part)
    return dict((name, value) if equals else (implied, name) for name, equals, value in parts)


def list_drift(sent, found):
    drift = {key: found[key] for key in found.keys() - sent.keys() if re.fullmatch(BLOCKS, key)}
    for key in sent.keys() - WRITE_ONLY:
        value = str(found.get(key, ABSENT.get(key, 0)))
        if value != str(sent[key]) and not has_properties(key, value, str(sent[key])):
            drift[key] = value
    return drift


def has_properties(key, text, sent):
    found, wanted = (split(each, IMPLIED.get(key, "file")) for each in (text, sent))
    names = wanted.keys() - WRITE_ONLY
    return "=" in sent and all(str(found.get(x, ABSENT.get(x, 0))) == wanted[x] for x in names)


def refresh(api, vmid=7100):
    assert [x for x in api.get("/cluster/resources", type="vm").data if x["vmid"] == vmid]
    assert api.get("/pools").data == []
    return api.get(f"{QEMU}/{vmid}/config").data


def read_disk(api, text, vmid):
    """Return the storage and the size of a disk that the provider may resize and move."""
    disk = split(text)
    storage, _, path = disk["file"].partition(":")
    assert path.startswith((f"vm-{vmid}-", f"{vmid}/vm-{vmid}-")), "it is not owned by this VM"
    if "format" not in disk and "." not in path:
        assert api.get(f"{NODE}/storage/{storage}/content/{quote(disk['file'])}").data["format"]
    return storage, disk["size"]


def list_sizes(api, content):
    rows = api.get(f"{LOCAL}/content", content=content).data
    assert all(row["content"] == content and isinstance(row["size"], int) for row in rows)
    return {row["volid"]: row["size"] for row in rows}


def download(api, source, content, filename, **more):
    """Return the file's ID, and its size in the storage."""
    with serving() as server:
        server.content[source.name] = source.read_bytes()
        values = {"url": f"{server.address}/{source.name}", "verify-certificates": 1}
        assert api.get(f"{NODE}/query-url-metadata", values).data["size"] == source.stat().st_size
        values |= {"node": "node1", "storage": "local", "content": content, "filename": filename}
        api.finish(api.post(f"{LOCAL}/download-url", values, **more))
    volume = f"local:{content}/{filename}"
    return volume, list_sizes(api, content)[volume]


def delete_file(api, volume):
    path = f"{LOCAL}/content/{quote(volume, safe=':')}"
    assert api.delete(path).status == 200 and "does not exist" in api.delete(path).message


def write_snippet(api, name):
    """The provider runs tee over SSH, and does not create the directory."""
    assert f"local:snippets/{name}" not in list_sizes(api, "snippets")
    storage = api.get("/storage/local").data
    assert "snippets" in storage["content"].split(",")
    Path(storage["path"], "snippets", name).write_text(SNIPPET)
    assert f"local:snippets/{name}" in list_sizes(api, "snippets")
    return f"local:snippets/{name}"


def create_mapping(api, kind, name, *entries, **more):
    assert api.post(f"/cluster/mapping/{kind}", id=name, map=list(entries), **more).status == 200
    found = api.get(f"/cluster/mapping/{kind}/{name}").data
    assert list(map(split, found["map"])) == list(map(split, entries))
    assert found.get("description") == more.get("description") and not found.get("mdev")


def delete_mapping(api, kind, name):
    assert api.delete(f"/cluster/mapping/{kind}/{name}").status == 200
    gone = api.get(f"/cluster/mapping/{kind}/{name}")
    assert gone.status == 404 or gone.status == 500 and "does not exist" in gone.message


def destroy(api):
    if api.get(f"{VM}/status/current").data["status"] != "stopped":
        api.finish(api.post(f"{VM}/status/stop"))
    api.finish(api.delete(f"{VM}/", {"destroy-unreferenced-disks": 1, "purge": 1}))
    assert "does not exist" in api.get(f"{VM}/status/current").message


@pytest.fixture
def container_node(tmp_path_factory, monkeypatch):
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    monkeypatch.setattr(local_guests, "list_vms", lambda: ())
    monkeypatch.setattr(volume_ids, "call", lambda *_: ())
    containers.omit_host_features(monkeypatch)
    with containers.real_node(tmp_path_factory.mktemp("node"), tmp_path_factory.mktemp("nas")):
        yield


# This test comes first, because the node of the other tests exists until the module ends.
def test_a_container_gets_a_device_and_a_directory_of_the_node(container_node, api):
    folder, name, path = Path("/var/tmp/media"), containers.make_name("bpg"), f"{NODE}/lxc/7100"
    folder.mkdir()
    (folder / "letter").write_text("Dear reader")
    sent = {"vmid": 7100, "hostname": name, "ostemplate": "local:vztmpl/tiny.tar", "start": 1}
    sent |= {"console": 1, "cmode": "tty", "tty": 2, "arch": "amd64", "cores": 1, "cpulimit": 0}
    sent |= {"memory": 512, "swap": 0, "ostype": "unmanaged", "protection": 0, "onboot": 1}
    sent |= {
        "template": 0,
        "unprivileged": 1,
        "storage": "local",
        "mp0": f"mp=/srv,volume={folder}",
    }
    sent |= {"net0": "bridge=vmbr0,name=eth0"}
    sent |= {"dev0": "deny-write=0,path=/dev/net/tun,uid=0,gid=0,mode=0660"}
    api.finish(api.post(f"{NODE}/lxc", sent, rootfs="volume=local:4"))
    found = api.get(f"{path}/config").data
    # The fixture has removed the cgroup settings, which hold the limit of the RAM.
    assert list_drift(sent, {"memory": 512} | found) == {} and "lock" not in found
    assert re.fullmatch(r"local:[^,]+,size=4G", found["rootfs"])
    assert split(found["mp0"], "volume") == {"volume": str(folder), "mp": "/srv"}
    assert api.get(f"{path}/status/current").data["status"] == "running"
    assert containers.inside(name, "test -c /dev/net/tun && cat /srv/letter") == "Dear reader"
    api.finish(api.post(f"{path}/status/shutdown", forceStop=1, timeout=55))
    api.finish(api.delete(path))
    assert (folder / "letter").exists()


def test_the_first_example_of_the_manual_has_an_empty_second_plan(client, tmp_path):
    source = make_image(tmp_path / "jammy.img")
    image, size = download(client, source, "import", "jammy.qcow2")
    assert size == source.stat().st_size
    snippet = write_snippet(client, "cloud-config.yaml")
    make_mappable_folder(Path("/var/tmp/share"))
    create_mapping(client, "dir", "data_share", "node=node1,path=/var/tmp/share")
    sent = BASE | {
        "description": "Managed by Terraform",
        "tags": "terraform;ubuntu",
        "startup": "order=3,up=60,down=60",
        **{"cores": 2, "cpu": "x86-64-v2-AES", "balloon": 64, "ostype": "l26"},
        "boot": "order=scsi0;net0",
        "scsi0": f"file=local-lvm:0,import-from={image},size={8 << 30},{DISK}",
        "ide2": "file=local-lvm:cloudinit,",
        **{"ipconfig0": "ip=dhcp", "ciuser": "ubuntu", "cipassword": "only_for%this@test"},
        "sshkeys": quote(KEY, safe=""),
        "cicustom": f"user={snippet}",
        "tpmstate0": "file=local-lvm:1,version=v2.0",
        "serial0": "socket",
        "virtiofs0": "dirid=data_share,cache=always,direct-io=1,expose-acl=0,expose-xattr=0",
    }
    client.finish(client.post(QEMU, sent))
    client.finish(client.put(f"{VM}/resize", disk="scsi0", size=8 << 30))
    # This node lacks the hook that writes the seed and mounts the share.
    write_seed(read_vm("web", ClusterSnapshot()).stored)
    claim_devices(VmXmlRequest(xml=read_vm("web", ClusterSnapshot()).stored.xml))
    client.finish(client.post(f"{VM}/status/start", timeout=1800))
    assert client.get(f"{VM}/status/current").data["status"] == "running"
    assert (
        SNIPPET.encode()
        in get_seed_path(read_vm("web", ClusterSnapshot()).stored.uuid).read_bytes()
    )

    found = refresh(client)
    assert list_drift(sent, found) == {} and found["cipassword"] == "**********"
    assert read_disk(client, found["scsi0"], 7100) == ("local-lvm", "8G")
    assert re.match("local-lvm:[^,]*vm-7100-cloudinit", found["ide2"])
    assert found["tpmstate0"].startswith("local-lvm:") and found["net0"].startswith("virtio=")
    # The provider records an absent ciupgrade as true.
    assert (
        found.get("ciupgrade", 1)
        == read_cloud_init(read_vm("web", ClusterSnapshot()).stored).upgrade
    )
    destroy(client)
    delete_mapping(client, "dir", "data_share")
    for volume in (snippet, image):
        delete_file(client, volume)


@pytest.mark.parametrize(("kind", "program"), [("gz", "gzip"), ("zst", "zstd"), ("bz2", "bzip2")])
def test_a_download_is_decompressed(client, tmp_path, kind, program):
    image = make_image(tmp_path / "os.img", content=b"\1" * 4096)
    run([program, "--keep", image])
    source = tmp_path / f"os.img.{kind}"
    volume, size = download(client, source, "iso", f"{kind}.img", compression=kind)
    assert size == image.stat().st_size
    delete_file(client, volume)


def test_a_cloud_image_is_downloaded_with_the_content_iso(client, tmp_path):
    source = make_image(tmp_path / "noble.img")
    volume, size = download(client, source, "iso", source.name)
    # Otherwise the provider downloads the file again at every apply.
    assert size == source.stat().st_size
    delete_file(client, volume)


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("smbios1", "base64=1,manufacturer=RXhhbXBsZQ==,uuid=5a1f0c9e-3b7d-4e62-9c48-0d2f6b8a7e13"),
        ("net0", "model=virtio,bridge=vmbr0,firewall=1"),
        ("agent", "enabled=1,fstrim_cloned_disks=1,type=virtio"),
    ],
)
def test_a_common_setting_of_a_new_vm_is_read_back(client, key, value):
    client.finish(client.post(QEMU, BASE | {key: value}))
    assert list_drift(BASE | {key: value}, refresh(client)) == {}
    destroy(client)


def test_a_stopped_vm_gets_mapped_pci_and_usb_devices(client, sysfs):
    sysfs.add_pci("0000:7f:00.0", group=90)
    cards = [f"id=8086:1520,node=node{x},path=0000:7f:00.0,iommugroup=9{x}" for x in (1, 2)]
    create_mapping(client, "pci", "nic", *(f"{x},subsystem-id=8086:0000" for x in cards))
    create_mapping(client, "usb", "key", "id=1050:0407,node=node1", description="Cl%C3%A9")
    change = {"map": cards[0], "description": "One port", "delete": "mdev"}
    assert client.put("/cluster/mapping/pci/nic", change).status == 200
    (row,) = client.get("/cluster/mapping/pci").data
    assert (row["id"], list(map(split, row["map"]))) == ("nic", [split(cards[0])])
    sent = BASE | {"hostpci0": "mapping=nic,pcie=0,rombar=0,x-vga=0", "usb0": "mapping=key,usb3=1"}
    client.finish(client.post(QEMU, sent))
    found = refresh(client)
    assert list_drift(sent, found) == {}
    assert not {"file", "host"} & {*split(found["hostpci0"]), *split(found["usb0"])}
    destroy(client)
    delete_mapping(client, "pci", "nic")
    delete_mapping(client, "usb", "key")


def test_the_disk_of_a_restored_vm_is_resized(client):
    client.finish(client.post(QEMU, BASE, scsi0=f"file=local-lvm:1,size={1 << 30},{DISK}"))
    client.finish(client.post(f"{NODE}/vzdump", vmid=7100, storage="local"))
    (archive,) = list_sizes(client, "backup")
    client.finish(client.post(QEMU, vmid=7101, archive=archive))
    disk = refresh(client, 7101)["scsi0"]
    storage, _ = read_disk(client, disk, 7101)
    change = {"scsi0": f"file={split(disk)['file']},{DISK}"}
    assert client.put(f"{QEMU}/7101/config", change).status == 200
    client.finish(client.put(f"{QEMU}/7101/resize", disk="scsi0", size=2 << 30))
    assert read_disk(client, refresh(client, 7101)["scsi0"], 7101) == (storage, "2G")


def test_the_name_servers_of_a_node_are_read(client):
    Path("/etc/resolv.conf").unlink(missing_ok=True)
    Path("/etc/resolv.conf").write_text("search example.org\nnameserver 192.0.2.53\n")
    found = client.get(f"{NODE}/dns").data
    assert (found["search"], found["dns1"]) == ("example.org", "192.0.2.53") and "dns2" not in found


def test_the_time_of_a_node_is_read(client):
    found = client.get(f"{NODE}/time").data
    assert isinstance(found["time"], int) and isinstance(found["localtime"], int)
    assert abs(found["time"] - time.time()) < 60 and ZoneInfo(found["timezone"])


def test_the_options_of_the_cluster_are_read(client):
    objects = ("crs", "ha", "migration", "next-id", "notify", "tag-style", "user-tag-access")
    texts = ("keyboard", "language", "console", "mac_prefix", "http_proxy", "email_from", "bwlimit")
    found = client.get("/cluster/options").data
    assert all(isinstance(found.get(key, {}), dict) for key in objects)
    assert all(isinstance(found.get(key, ""), str) for key in texts)
