"""The requests of Telmate/terraform-provider-proxmox 225e2894 (after 3.0.2-rc09).

They were recorded from its SDK, Telmate/proxmox-api-go 98ffd4b0, with the provider's defaults.
"""

from pathlib import Path
from urllib.parse import quote

import pytest

from agent.cluster.snapshot import ClusterSnapshot
from agent.guest_model.vm import get_seed_path
from agent.guests.vm.definition import read_vm
from agent.guests.vm.seed import write_seed
from tests.root.agent.api.qemu.real_node import KEY, QEMU, VM

PRIVILEGES = {
    *("Datastore.AllocateSpace", "Datastore.Audit", "Pool.Allocate", "Pool.Audit", "Sys.Audit"),
    *("Sys.Console", "Sys.Modify", "VM.Allocate", "VM.Audit", "VM.Clone", "VM.Migrate"),
    *("VM.PowerMgmt", "VM.Config.CDROM", "VM.Config.Cloudinit", "VM.Config.CPU", "VM.Config.Disk"),
    *("VM.Config.HWType", "VM.Config.Memory", "VM.Config.Network", "VM.Config.Options"),
}
SNIPPET = "#cloud-config\npackages: [qemu-guest-agent]\n"
TEMPLATE = {"vmid": 7100, "name": "debian", "memory": 64, "kvm": 0, "scsihw": "virtio-scsi-pci"}
TEMPLATE |= {"net0": "virtio,bridge=vmbr0", "serial0": "socket", "boot": "order=scsi0"}
RAW, IMPORTED = "local-lvm:0.001,format=raw", "local-lvm:0,import-from=local:import/a.qcow2"
# The SDK sends these in every update. Their types are those that it expects in an answer.
SETTINGS = {"agent": "0", "balloon": 0, "bios": "seabios", "cpu": "host", "kvm": 0, "memory": "64"}
SETTINGS |= {"hotplug": "network,disk,usb", "protection": 0, "scsihw": "lsi", "tablet": 1}
SETTINGS |= {"ciupgrade": 0, "ciuser": "admin", "ipconfig0": "ip=dhcp"}
SETTINGS |= {"sshkeys": quote(f"{KEY}\n", safe="")}
# The provider reads these values, or keeps its own, if a key is absent.
ABSENT = {"agent": "0", "balloon": 0, "bios": "seabios", "hotplug": "network,disk,usb", "kvm": 1}
ABSENT |= {"protection": 0, "scsihw": "lsi", "tablet": 1, "ciupgrade": 0}
# The provider plans to remove each of these keys if it has not sent it.
BLOCKS = {"serial0", "rng0", "startup", "tags", "cicustom", "nameserver", "searchdomain", "ide0"}
BLOCKS |= {"efidisk0", "vcpus", "cpulimit", "cpuunits", "affinity", "onboot", "unused0"}


def parse_disk(text):
    """Return the volume ID, the format and the options. Only the name tells the SDK the format."""
    volume, *options = text.split(",")
    name = volume.partition(":")[2].rpartition("/")[2].split(".")
    return volume, name[1] if len(name) == 2 else "raw", dict(x.split("=") for x in options)


def clone(api, **drives):
    api.finish(api.post(QEMU, TEMPLATE | drives))
    api.finish(api.post(f"{VM}/template"))
    (source,) = (x for x in api.get("/cluster/resources", type="vm").data if x["name"] == "debian")
    vmid = api.get("/cluster/nextid").data
    assert isinstance(vmid, str)
    values = {"full": 1, "name": "web", "newid": vmid, "target": "node1"}
    api.finish(api.post(f"{QEMU}/{source['vmid']}/clone", values))
    assert api.get(f"/cluster/ha/resources/{vmid}").message.startswith("no such resource")
    return f"{QEMU}/{vmid}"


def configure(api, path, **more):
    """Replay the update that follows a clone. Return the values that the next plan compares."""
    volume, disk_format, _ = parse_disk(api.get(f"{path}/config").data["scsi0"])
    # Otherwise the SDK calls move_disk, and then fails because it sends the old volume ID.
    assert (volume.partition(":")[0], disk_format) == ("local-lvm", "raw")
    api.finish(api.put(f"{path}/resize", disk="scsi0", size="8192K"))
    sent = SETTINGS | {"description": "Managed by Terraform."} | more
    devices = {"scsi0": f"{volume},replicate=0", "net0": "virtio,bridge=vmbr0"}
    assert api.put(f"{path}/config", sent | devices, delete="shares,serial0").data is None
    # This node lacks the hook that writes the seed.
    write_seed(read_vm("web", ClusterSnapshot()).stored)
    api.finish(api.post(f"{path}/status/start"))
    return {key: value for key, value in sent.items() if key != "ide2"} | {"name": "web"}


def check_plan(api, path, wanted, size):
    """The provider reads only `pending`. A row with a third field makes it demand a reboot."""
    rows = api.get(f"{path}/pending").data
    assert [row for row in rows if row.keys() != {"key", "value"}] == []
    found = {row["key"]: row["value"] for row in rows}
    assert {key: found.get(key, ABSENT.get(key)) for key in wanted} == wanted
    assert [key for key in BLOCKS - wanted.keys() if found.get(key)] == []
    volume, disk_format, options = parse_disk(found["scsi0"])
    assert (volume.partition(":")[0], disk_format) == ("local-lvm", "raw")
    assert (options["size"], options["replicate"]) == (size, "0")
    assert not {"aio", "cache", "discard", "iothread", "serial", "ssd", "backup"} & options.keys()
    # The SDK takes a CD drive for the seed if its volume has no folder.
    seed, _, options = parse_disk(found["ide2"])
    assert seed.startswith("local-lvm:") and "/" not in seed and options["media"] == "cdrom"
    assert found["net0"].startswith("virtio=") and found["net0"].endswith(",bridge=vmbr0")
    assert api.get(f"{path}/status/current").data["status"] == "running"
    return found


def test_an_administrator_passes_the_check_of_permissions(client):
    assert "root@pam" in [row["userid"] for row in client.get("/access/users", full=1).data]
    found = client.get("/access/permissions", userid="root@pam", path="/").data
    assert PRIVILEGES <= found["/"].keys()


@pytest.mark.parametrize("disk", [RAW, IMPORTED], ids=["raw", "imported"])
def test_a_clone_is_configured_grown_renamed_and_deleted(client, disk):
    path = clone(client, scsi0=disk, ide2="local-lvm:cloudinit")
    wanted = configure(client, path)
    nic = check_plan(client, path, wanted, "8M")["net0"]

    client.finish(client.put(f"{path}/resize", disk="scsi0", size="16384K"))
    change = SETTINGS | {"name": "shop", "net0": nic, "delete": "cipassword,shares"}
    assert client.put(f"{path}/config", change).data is None
    assert check_plan(client, path, wanted | {"name": "shop"}, "16M")["net0"] == nic

    client.finish(client.post(f"{path}/status/stop", {"overrule-shutdown": 1}))
    client.finish(client.delete(path))
    assert [x["name"] for x in client.get("/cluster/resources", type="vm").data] == ["debian"]


def test_a_clone_gets_a_seed_drive_with_a_snippet(client):
    folder = Path(client.get("/storage/local").data["path"], "snippets")
    # The provider does not upload snippets. Its manual has the user write the file on the node.
    folder.mkdir(exist_ok=True)
    (folder / "agent.yml").write_text(SNIPPET)
    path = clone(client, scsi0=RAW)
    more = {"cicustom": "vendor=local:snippets/agent.yml", "ide2": "local-lvm:cloudinit,format=raw"}
    check_plan(client, path, configure(client, path, **more), "8M")
    seed = get_seed_path(read_vm("web", ClusterSnapshot()).stored.uuid).read_bytes()
    assert SNIPPET.encode() in seed and KEY.encode() in seed


def test_a_clone_gets_the_uuid_of_its_smbios_block(client):
    path = clone(client, scsi0=RAW, ide2="local-lvm:cloudinit")
    smbios = "uuid=5a1f0c9e-3b7d-4e62-9c48-0d2f6b8a7e13,serial=d2ViLTAx,base64=1"
    wanted = configure(client, path, smbios1=smbios)
    found = check_plan(client, path, {x: wanted[x] for x in wanted.keys() - {"smbios1"}}, "8M")
    assert set(found["smbios1"].split(",")) == set(smbios.split(","))
