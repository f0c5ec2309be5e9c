"""The requests of hashicorp/packer-plugin-proxmox 3d091ba8 (after 1.2.4), without its SSH phase.

They were recorded from its SDK, Telmate/proxmox-api-go b149708f, with the plugin's defaults.
"""

import os
import re
from urllib.parse import quote

import pytest

from tests.root.agent.api.qemu.real_node import KEY, QEMU
from tests.unit.agent.guests.images.samples import ISO
from tests.unit.agent.guests.templates.server import serving
from tests.unit.agent.own_node import PROGRAMS, stand_in

LOCAL = "/nodes/node1/storage/local"
# Both builders send these. The plugin chooses the MAC address.
SETTINGS = {"agent": 1, "cores": 1, "sockets": 1, "cpu": "kvm64", "numa": 0, "kvm": 0, "onboot": 0}
SETTINGS |= {"memory": 64, "ostype": "other", "scsihw": "lsi", "name": "packer-build"}
SETTINGS |= {"description": "Packer ephemeral build VM"}
NIC = "e1000=96:3C:44:C0:63:{:02X},bridge=vmbr0"
DISK = "local-lvm:1,cache=none,format=raw,replicate=0"
CLOUD_INIT_KEYS = r"cipassword|ciuser|nameserver|searchdomain|sshkeys|ipconfig\d+"


@pytest.fixture
def packer(client, monkeypatch):
    """The VMs have no operating system, so a request to shut down powers them off."""
    script = 'for x; do shift; [ "$x" = shutdown ] && x=destroy; set -- "$@" "$x"; done'
    stand_in("virsh", f'{script}; exec /usr/bin/virsh "$@"')
    monkeypatch.setenv("PATH", f"{PROGRAMS}:{os.environ['PATH']}")
    yield client
    (PROGRAMS / "virsh").unlink()


def upload(api, name):
    file = {"filename": (name, ISO, "application/octet-stream")}
    api.finish(api.send("POST", f"{LOCAL}/upload", data={"content": "iso"}, files=file))
    return f"local:iso/{name}"


def find_vmids(api, name):
    return [x["vmid"] for x in api.get("/cluster/resources", type="vm").data if x["name"] == name]


def create(api, **drives):
    vmid = int(api.get("/cluster/nextid").data)
    api.finish(api.post(QEMU, SETTINGS | drives, vmid=vmid, net0=NIC.format(vmid), scsi0=DISK))
    return f"{QEMU}/{vmid}"


def build(api, path, **changes):
    """Replay the steps that both builders share. Return the configuration of the template."""
    api.finish(api.post(f"{path}/status/start"))
    for key in ("esc", "shift-a", "spc", "shift-semicolon", "slash", "ctrl-x", "ret"):
        assert api.put(f"{path}/sendkey", key=key).status == 200
    config = api.get(f"{path}/config").data
    seeds = [
        key for key, value in config.items() if re.search("-cloudinit.*,media=cdrom", f"{value}")
    ]
    if keys := seeds + [key for key in config if re.fullmatch(CLOUD_INIT_KEYS, key)]:
        api.finish(api.post(f"{path}/config", delete=",".join(keys)))
    api.finish(api.post(f"{path}/status/shutdown"))
    api.finish(api.post(f"{path}/template"))
    # The plugin would delete unused disks, and it needs a free slot for a new seed.
    assert not {"unused0", *seeds} & api.get(f"{path}/config").data.keys()
    api.finish(api.post(f"{path}/config", changes))
    config = api.get(f"{path}/config").data
    assert (config["template"], config["name"]) == (1, changes["name"])
    return config


def test_the_iso_builder_creates_a_template_with_cloud_init(packer):
    installer, answers = upload(packer, "debian.iso"), upload(packer, "packer123.iso")
    path = create(packer, ide2=f"{installer},media=cdrom", ide0=f"{answers},media=cdrom")
    assert "media=cdrom" in packer.get(f"{path}/config").data["ide0"]
    config = build(packer, path, name="base", ide1="local-lvm:cloudinit", delete="ide2,ide0")
    assert re.match("local-lvm:[^,]*-cloudinit.*,media=cdrom", config["ide1"])
    assert not {"ide0", "ide2"} & config.keys() and config["scsi0"].startswith("local-lvm:")
    # The plugin deletes an ISO that it has generated from cd_files.
    packer.finish(packer.delete(f"{LOCAL}/content/{answers}"))


def test_a_forced_build_uploads_the_iso_that_the_old_template_still_has(packer):
    """Without `unmount`, the template keeps its ISO. The upload precedes its deletion."""
    drive = f"{upload(packer, 'kept.iso')},media=cdrom"
    build(packer, create(packer, ide2=drive), name="base", ide2=drive)
    upload(packer, "kept.iso")
    (old,) = find_vmids(packer, "base")
    assert packer.get(f"{QEMU}/{old}/config").data["template"]
    assert packer.get(f"{QEMU}/{old}/status/current").data["status"] == "stopped"
    packer.finish(packer.delete(f"{QEMU}/{old}"))
    build(packer, create(packer, ide2=drive), name="base", ide2=drive)


def test_the_node_downloads_the_iso(packer):
    with serving() as server:
        server.content["remote.iso"] = ISO
        values = {"content": "iso", "filename": "remote.iso", "storage": "local"}
        packer.finish(
            packer.post(f"{LOCAL}/download-url", values, url=f"{server.address}/remote.iso")
        )
    path = create(packer, ide2="local:iso/remote.iso,media=cdrom")
    # This is the plugin's cleanup after a failed build.
    packer.finish(packer.post(f"{path}/status/stop"))
    packer.finish(packer.delete(path))


def test_the_clone_builder_creates_a_second_template_of_the_same_name(packer):
    packer.finish(
        packer.post(f"{create(packer, name='base', ide0='local-lvm:cloudinit')}/template")
    )
    (source,) = find_vmids(packer, "base")
    vmid = int(packer.get("/cluster/nextid").data)
    values = {"full": 1, "name": SETTINGS["name"], "newid": vmid, "target": "node1"}
    packer.finish(packer.post(f"{QEMU}/{source}/clone", values))
    path = f"{QEMU}/{vmid}"
    assert packer.get(f"/cluster/ha/resources/{vmid}").message.startswith("no such resource")
    change = {"ciuser": "root", "sshkeys": quote(f"{KEY} \n", safe=""), "tags": "", "vmid": vmid}
    change |= {"net0": NIC.format(vmid), "delete": "searchdomain,nameserver"}
    assert packer.put(f"{path}/config", SETTINGS | change).data is None
    assert all(row.keys() == {"key", "value"} for row in packer.get(f"{path}/pending").data)

    config = build(packer, path, name="base", ide0="local-lvm:cloudinit")
    assert not {"ciuser", "sshkeys"} & config.keys() and "-cloudinit" in config["ide0"]
    # The disk must still look raw, so that the Telmate provider can use this template.
    assert re.match(r"local-lvm:[^.,]+(\.raw)?,", config["scsi0"])
    assert sorted(find_vmids(packer, "base")) == [source, vmid]
