"""The requests of proxmox-csi-plugin 0.19.1, with its go-proxmox 0.2.0 and luthermonson's 0.5.1."""

import uuid

import pytest

from tests.root.agent.api.clients.go_client import NODE, configure, decode, read_vm
from tests.root.agent.api.qemu.real_node import QEMU
from tests.unit.agent.guests.vm.volumes import vms
from tests.unit.agent.own_node import mount

pytestmark = pytest.mark.usefixtures("client")

# The plugin rounds every size up to a multiple of this. The files are sparse.
SIZE = 512 << 20
OPTIONS = {"backup": "0", "iothread": "1", "replicate": "0"}


@pytest.fixture(scope="module", autouse=True)
def nas(node):
    mount("tmpfs", vms.NAS, "tmpfs")


def start_worker(api, vmid):
    values = {"memory": 64, "kvm": 0, "scsihw": "virtio-scsi-single", "scsi0": "local:0.004"}
    api.finish(api.post(QEMU, values, vmid=vmid, start=1))
    return f"{QEMU}/{vmid}"


def read_size(api, volume):
    """The plugin finds a volume only by its exact ID in the unfiltered list."""
    storage = f"{NODE}/storage/{volume.partition(':')[0]}"
    assert api.get(f"{storage}/status").status == 200
    rows = [decode(x, size=int, used=int, vmid=int) for x in api.get(f"{storage}/content").data]
    return next((x["size"] for x in rows if x["volid"] == volume), None)


def create(api, storage="local", suffix=".raw"):
    name = f"vm-9999-pvc-{uuid.uuid4()}{suffix}"
    volume = f"{storage}:9999/{name}" if suffix else f"{storage}:{name}"
    assert read_size(api, volume) is None
    values = {"vmid": 9999, "node": "node1", "storage": storage, "filename": name}
    values["size"] = str(SIZE // 1024)
    assert api.send("POST", f"{NODE}/storage/{storage}/content", json=values).data == volume
    assert read_size(api, volume) == SIZE
    return volume


def delete(api, volume):
    storage, _, name = volume.partition(":")
    api.finish(api.delete(f"{NODE}/storage/{storage}/content/{name}"))
    assert read_size(api, volume) is None


def find_drive(api, vm, volume):
    """Return the key and the options of the volume's drive, or None."""
    for key, text in read_vm(api, vm)[1].items():
        if key.startswith("scsi") and volume.partition(":")[2] in text:
            return key, dict(each.split("=") for each in text.split(",")[1:])
    return None


def set_drive(api, vm, key, volume, options):
    configure(api, vm, **{key: ",".join((volume, *map("=".join, options.items())))})
    found, written = find_drive(api, vm, volume)
    assert found == key and written.items() >= options.items()


def list_devices(vm):
    return vms.monitor(f"vm-{vm.rpartition('/')[2]}", "info qtree")


def attach(api, vm, volume, **more):
    config = read_vm(api, vm)[1]
    lun = next(number for number in range(1, 30) if f"scsi{number}" not in config)
    wwn = f"0x{f'PVC-ID{lun:02}'.encode().hex()}"
    set_drive(api, vm, f"scsi{lun}", volume, OPTIONS | more | {"wwn": wwn})
    # The plugin in the guest finds the disk only by its WWN.
    assert wwn in list_devices(vm)
    return f"scsi{lun}"


def detach(api, vm, volume):
    key, options = find_drive(api, vm, volume)
    if upid := api.send("PUT", f"{vm}/unlink", json={"idlist": key}).data:
        api.finish(upid)
    # As an unused disk, the volume would be erased with the VM.
    assert volume.partition(":")[2] not in str(read_vm(api, vm)[1])
    assert options["wwn"] not in list_devices(vm)


def test_the_capacity_of_a_local_and_a_shared_storage_is_reported(api):
    rows = {x["storage"]: x for x in api.get("/cluster/resources", type="storage").data}
    for name, kind, shared in (("local", "dir", 0), ("nas", "nfs", 1)):
        row = decode(rows[name], shared=int, disk=int, maxdisk=int, content=str)
        assert (row["plugintype"], row["shared"], row["status"]) == (kind, shared, "available")
        status = api.get(f"/nodes/{row['node']}/storage/{name}/status").data
        assert decode(status, avail=int, total=int, enabled=int, shared=int)["avail"] > 0
    assert decode(api.get("/storage/nas").data, shared=int, nodes=str)["type"] == "nfs"


def test_a_missing_storage_is_reported_in_words_that_the_plugin_knows(api):
    answer = api.get(f"{NODE}/storage/gone/status")
    assert (answer.status, answer.reason.rstrip(".")) == (400, "Parameter verification failed")
    assert "No such storage" in answer.errors["storage"]


@pytest.mark.parametrize("place", [("local", ".raw"), ("nas", ".qcow2"), ("local-lvm", "")])
def test_a_volume_is_created_attached_grown_detached_and_deleted(api, place):
    volume, vm = create(api, *place), start_worker(api, 7100)
    assert [x["vmid"] for x in api.get("/cluster/resources", type="vm").data] == [7100]
    key = attach(api, vm, volume)
    api.finish(api.send("PUT", f"{vm}/resize", json={"disk": key, "size": "1024M"}))
    assert read_size(api, volume) == 2 * SIZE
    detach(api, vm, volume)
    assert read_size(api, volume) == 2 * SIZE
    delete(api, volume)


def test_a_volume_moves_to_another_vm_and_outlives_both(api):
    volume, first, second = create(api), start_worker(api, 7100), start_worker(api, 7101)
    attach(api, first, volume)
    (path,) = vms.POOL_PATH.rglob(volume.rpartition("/")[2])
    with path.open("r+b") as file:
        file.write(b"a database")
    detach(api, first, volume)
    attach(api, second, volume, cache="none", ssd="1", discard="on")
    for vm in (first, second):
        api.finish(api.post(f"{vm}/status/stop"))
        api.finish(api.delete(vm, {"purge": 1, "destroy-unreferenced-disks": 1}))
    with path.open("rb") as file:
        assert file.read(10) == b"a database" and read_size(api, volume) == SIZE
    delete(api, volume)
    assert not path.exists()


def test_a_running_vm_gets_more_volumes_than_one_controller_has(api):
    vm = start_worker(api, 7100)
    assert [attach(api, vm, create(api)) for _ in range(7)][-1] == "scsi7"


def test_the_limits_of_an_attached_volume_are_changed(api):
    volume, vm = create(api), start_worker(api, 7100)
    attach(api, vm, volume)
    # The plugin sends back every option that it has read, including the size.
    key, options = find_drive(api, vm, volume)
    limits = {"iops_rd": "500", "iops_wr": "500", "mbps_rd": "50", "mbps_wr": "50"}
    set_drive(api, vm, key, volume, options | limits)
    assert "iops_rd=500" in vms.monitor("vm-7100", "info block")
