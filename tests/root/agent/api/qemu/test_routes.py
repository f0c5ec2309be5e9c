"""The routes of VMs with real libvirt and QEMU, and the requests of real clients."""

from types import SimpleNamespace
from urllib.parse import quote

from agent.access import operations as access
from agent.access.identity import identify_account
from agent.api.firewall import nics
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import read_section
from agent.core.caller import Caller, Role
from agent.core.process import run
from agent.guest_model.cloud_init import read_cloud_init
from agent.guests import power
from agent.guests.images.store import list_images
from agent.guests.vm import definition, interaction, live, operations
from agent.guests.vm.model import SetRequest
from agent.guests.vm.seed import write_seed
from agent.network.firewall.section import SECTION as FIREWALL
from agent.node import hypervisor
from agent.ownership.keys import definition_copy_path
from agent.storage.images import POOL_PATH
from tests.root.agent.api.qemu.real_node import KEY, QEMU, VM, list_volumes
from tests.unit.agent.access.conftest import accounts  # noqa: F401
from tests.unit.agent.guests.vm.volumes import vms

# This is what proxmox_kvm sends for a VM from a cloud image.
ANSIBLE = {
    "name": "a-web",
    "memory": "64",
    "cores": 1,
    "ostype": "l26",
    "onboot": 1,
    "agent": "enabled=1",
    "scsihw": "virtio-scsi-single",
    "serial0": "socket",
    "boot": "order=scsi0",
    "ciuser": "admin",
    "sshkeys": quote(KEY, safe=""),
    "ipconfig0": "ip=192.0.2.50/24,gw=192.0.2.1",
    "nameserver": "192.0.2.1 192.0.2.2",
    "searchdomain": "example.org",
}
# These are the defaults of the bpg and Telmate providers, with their order of properties.
TERRAFORM = {
    "acpi": 1,
    "agent": "enabled=0,fstrim_cloned_disks=0,type=virtio",
    "balloon": 0,
    "bios": "seabios",
    "boot": "order=ide3;virtio0;net0",
    "cores": 2,
    "cpu": "qemu64",
    "hotplug": "network,disk,usb",
    "keyboard": "en-us",
    "memory": "64",
    "numa": 0,
    "onboot": 1,
    "ostype": "other",
    "protection": 0,
    "scsihw": "lsi",
    "sockets": 1,
    "tablet": 1,
    "vga": "memory=16,type=std",
    "ciupgrade": 0,
}
DISK_OPTIONS = "aio=io_uring,backup=1,iothread=0,discard=ignore,cache=none,replicate=0"


def create(client, values=(), **more):
    client.finish(client.post(QEMU, {"vmid": 7100, "memory": 64, "kvm": 0, **dict(values), **more}))
    return client.get(f"{VM}/config").data


def read_xml(name="vm-7100"):
    return definition.read_vm(name, ClusterSnapshot()).stored.xml


def list_pending(client):
    rows = client.get(f"{VM}/pending").data
    return {row["key"]: row for row in rows if row.keys() != {"key", "value"}}


def test_the_requests_of_ansible(client, capsys):
    drives = {
        "scsi0": "local:0,import-from=local:import/a.qcow2,discard=on",
        "ide2": "local:cloudinit",
    }
    more = {"net0": "virtio,bridge=vmbr0", "cipassword": "hunter2", "tags": "web,test"}
    config = create(client, ANSIBLE | drives | more)
    mac = config["net0"].split(",")[0].removeprefix("virtio=")
    assert config == ANSIBLE | {
        "scsi0": "local:7100/vm-7100-disk-0.qcow2,discard=on,size=2M",
        "ide2": "local:vm-7100-cloudinit,media=cdrom",
        "net0": f"virtio={mac},bridge=vmbr0",
        "cipassword": "**********",
        "tags": "web;test",
        "kvm": 0,
        "ciupgrade": 0,
        **{key: config[key] for key in ("sockets", "smbios1", "digest")},
    }
    before = read_xml("a-web")
    assert "hunter2" not in before and "<boot order='1'/>" in before
    assert client.put(f"{VM}/config", ANSIBLE, cipassword="hunter2").data is None
    assert read_xml("a-web") == before

    client.finish(client.put(f"{VM}/resize", disk="scsi0", size="6G"))
    client.finish(client.post(f"{VM}/config", scsi1="local:1,backup=0"))
    write_seed(definition.read_vm("a-web", ClusterSnapshot()).stored)
    run(["virsh", "start", "a-web"])
    assert list_pending(client) == {}
    assert client.put(f"{VM}/config", name="a-web", memory=96, ipconfig0="ip=dhcp").data is None
    assert list_pending(client) == {
        "memory": {"key": "memory", "value": "64", "pending": "96"},
        "ipconfig0": {"key": "ipconfig0", "value": ANSIBLE["ipconfig0"], "pending": "ip=dhcp"},
    }
    config = client.get(f"{VM}/config", current=1).data
    assert config["scsi0"].endswith(",size=6G") and config["memory"] == "64"
    assert config["scsi1"] == "local:7100/vm-7100-disk-1.qcow2,backup=0,size=1G"
    assert client.put(f"{VM}/cloudinit").data is None
    assert client.put(f"{VM}/config", name="no/slash", cores=2).status == 400
    assert client.put(f"{VM}/config", revert="memory").data is None
    assert list(list_pending(client)) == ["ipconfig0"]

    assert "hunter2" not in capsys.readouterr().err
    assert client.delete(VM).message == "VM 7100 is running"
    run(["virsh", "destroy", "a-web"])
    client.finish(client.delete(VM, {"purge": 1, "destroy-unreferenced-disks": 1}))
    assert client.get(f"{VM}/config").message.endswith(" does not exist") and not list_volumes()


def test_the_requests_of_terraform(client):
    nic = "model=virtio,bridge=vmbr0,firewall=0,macaddr=52:54:00:aa:00:01,rate=1.500000"
    disk = f"file=local-lvm:0.001,format=raw,size=8,{DISK_OPTIONS}"
    config = create(
        client, TERRAFORM, virtio0=disk, net0=nic, ide3="file=none,media=cdrom", template=0
    )
    assert config == TERRAFORM | {
        "name": "vm-7100",
        "virtio0": f"local-lvm:vm-7100-disk-0.raw,format=raw,{DISK_OPTIONS},size=2M",
        "net0": "virtio=52:54:00:aa:00:01,bridge=vmbr0,firewall=0,rate=1.500000",
        "ide3": "none,media=cdrom",
        **{key: config[key] for key in ("kvm", "smbios1", "digest")},
    }
    before = read_xml()
    assert client.put(f"{VM}/config", config, delete="cicustom,hostpci0,ipconfig3").data is None
    assert read_xml().split("</metadata>")[1] == before.split("</metadata>")[1]
    assert client.put(f"{VM}/config", delete="name", ciuser=" ", watchdog=" ").data is None
    assert "already exists" in client.post(QEMU, vmid=7100, name="other").message

    client.finish(client.post(f"{VM}/template"))
    assert "set full=1" in client.post(f"{VM}/clone", newid=7101, target="node9").message
    client.finish(client.post(f"{VM}/clone", newid=7101, name="linked", description="a <b>"))
    client.finish(client.post(f"{VM}/clone", newid=7102, full=1, storage="nas", format="raw"))
    assert "depend on" in client.delete(VM).message
    assert (
        client.get(f"{QEMU}/7102/config").data["virtio0"].startswith("nas:7102/vm-7102-disk-0.raw,")
    )
    change = {"name": "web", "sata1": "file=local:cloudinit", "cipassword": "$6$salt$hash"}
    assert client.put(f"{QEMU}/7101/config", change).data is None
    clone = client.get(f"{QEMU}/7101/config").data
    assert (clone["name"], clone["description"], clone["cores"]) == ("web", "a <b>", 2)
    assert (
        clone["sata1"] == "local:vm-7101-cloudinit,media=cdrom" and "aa:00:01" not in clone["net0"]
    )
    assert clone["net0"].endswith("rate=1.500000") and not {"template", "ipconfig0"} & set(clone)
    assert (
        read_cloud_init(definition.read_vm("web", ClusterSnapshot()).stored).password_hash
        == "$6$salt$hash"
    )
    assert client.put(f"{QEMU}/7101/config", delete="sata1,ciuser,cipassword").data is None
    assert read_cloud_init(definition.read_vm("web", ClusterSnapshot()).stored) is None


def test_qemu_starts_with_every_device(client):
    options = {
        "bios": "ovmf",
        "cpu": "x86-64-v2-AES,flags=-sse4.2",
        "sockets": 2,
        "cores": 2,
        "vcpus": 3,
        "numa": 1,
        "balloon": 48,
        "keyboard": "de",
        "ostype": "win11",
        "vga": "serial1",
        "serial1": "socket",
        "tablet": 0,
        "rng0": "source=/dev/urandom,max_bytes=512,period=500",
        "watchdog": "i6300esb,action=poweroff",
        "boot": "dc",
        "bootdisk": "scsi8",
        "startup": "order=2,up=5",
    }
    config = create(
        client,
        options,
        scsi8="local:0.001,iothread=1,ssd=1,serial=a%20b,mbps_rd=1.5,iops=50,werror=stop",
        virtio1="nas:0.001,iothread=1,ro=1",
        cdrom="local:iso/a.iso",
        net3="virtio,bridge=vmbr0,queues=2,mtu=1400,link_down=1",
        efidisk0="local:1,efitype=4m,pre-enrolled-keys=True",
        tpmstate0="local:1,version=v2.0",
        smbios1="base64=1,serial=YSxi",
    )
    assert options.items() <= config.items() and config["smbios1"].endswith(",serial=YSxi")
    assert config["efidisk0"] == "local:vm-7100-efi,efitype=4m,pre-enrolled-keys=1,size=528K"
    assert config["tpmstate0"] == "local:vm-7100-tpm,version=v2.0,size=4M"
    assert config["ide2"].startswith("local:iso/a.iso,media=cdrom,size=")
    client.finish(client.post(f"{VM}/move_disk", disk="tpmstate0", storage="nas"))
    xml = read_xml()
    wanted = (
        "VARS_4M.ms.fd",
        "nas:1,version=v2.0",
        "<read_bytes_sec>1572864<",
        ">a,b<",
        "queues='2'",
        "'localtime'",
    )
    assert all(text in xml for text in wanted) and xml.count("iothread='1'") == 2
    assert client.put(f"{VM}/config", delete="tpmstate0,cores,vcpus", cpulimit="0").data is None
    run(["virsh", "start", "--paused", "vm-7100"])
    assert operations.read_vm_details(operations.VmQuery(name="vm-7100")).pending == ()
    assert "Secure Boot" in client.put(f"{VM}/config", efidisk0="local:1").message
    run(["virsh", "destroy", "vm-7100"])
    assert client.put(f"{VM}/config", machine="pc", bios="seabios", cpulimit="1.5").data is None
    config = client.get(f"{VM}/config").data
    assert (config["machine"], config["cpulimit"], config.get("cores")) == ("pc", 1.5, None)
    assert "pc-i440fx-" in read_xml() and "OVMF" not in read_xml() and "efidisk0" not in config
    client.finish(client.delete(VM))
    assert not list_volumes()


def test_a_failed_creation_leaves_nothing(client):
    assert (
        "no image"
        in client.post(QEMU, vmid=7100, scsi0="local:0,import-from=local:import/b").message
    )
    assert "no CPU flag" in client.post(QEMU, vmid=7100, cpu="qemu64,flags=+imaginary").message
    # Only libvirt refuses this machine type, after the disk was created.
    failed = client.post(QEMU, vmid=7100, kvm=0, scsi0="local:1", machine="pc-q35-99.9")
    assert "99.9" in client.exit_status(failed)
    assert not list_volumes() and not hypervisor.list_vms()
    client.finish(client.post(QEMU, vmid=7100, memory=64, start=1, storage="nas", sata0="1"))
    assert list_volumes() == [vms.NAS / "vm-7100-disk-0.qcow2"]
    assert vms.state("vm-7100") == "running"


def test_a_refused_deletion_leaves_the_disk_of_a_protected_vm_attached(client):
    config = create(client, scsi0="local:0.001", protection=1)
    assert "protection=1" in client.put(f"{VM}/unlink", idlist="scsi0", force=1).message
    assert client.get(f"{VM}/config").data == config


def test_a_disk_in_a_snapshot_is_not_detached_for_its_deletion(client):
    create(client, scsi0="local:0.001")
    client.finish(client.post(f"{VM}/snapshot", snapname="first"))
    config = client.get(f"{VM}/config").data
    assert "snapshots: first" in client.put(f"{VM}/unlink", idlist="scsi0", force=1).message
    assert client.get(f"{VM}/config").data == config


def test_a_restored_medium_is_private_and_is_deleted_with_its_vm(client):
    medium = POOL_PATH / "vm-7100-sda.medium"
    create(client, sata0="local:iso/a.iso,media=cdrom")
    medium.write_bytes((POOL_PATH / "a.iso").read_bytes())
    run(["virsh", "define", "/dev/stdin"], input=read_xml().replace("a.iso", medium.name))
    assert [image.name for image in list_images("local") if image.kind == "iso"] == ["a.iso"]
    text = client.get(f"{VM}/config").data["sata0"]
    assert client.put(f"{VM}/config", sata0=text).data is None and medium.name in read_xml()
    assert client.put(f"{VM}/config", sata1=text).status in (400, 500)
    client.finish(client.delete(VM))
    assert not medium.exists()


def test_a_vm_with_a_damaged_record_is_still_described(client):
    create(client, tags="web")
    run(["virsh", "define", "/dev/stdin"], input=read_xml().replace('{"', "{"))
    config = client.get(f"{VM}/config").data
    assert (config["name"], config["memory"]) == ("vm-7100", 64)
    assert "incomplete" in config["description"]
    assert [row["name"] for row in client.get(f"{VM}/snapshot").data] == ["current"]


def test_the_removal_of_a_nic_does_not_wait_for_a_silent_guest(client, monkeypatch, capsys):
    monkeypatch.setattr(live, "UNPLUG_SECONDS", 0)
    create(client, net0="virtio,bridge=vmbr0", start=1)
    request = SetRequest(name="vm-7100", nics={"net0": None}, dry_run=True)
    assert "detach-device-alias" in str(operations.change_vm_settings(request))
    assert client.put(f"{VM}/config", delete="net0").data is None
    assert "did not accept" not in capsys.readouterr().err
    assert "net0" not in client.get(f"{VM}/config").data
    assert list_pending(client)["net0"]["delete"] == 1


def test_a_backup_is_restored_with_its_keys(client):
    config = create(client, scsi3="local:0.001,ssd=1", net1="virtio,bridge=vmbr0", ciuser="ann")
    client.finish(client.post("/nodes/node1/vzdump", vmid=7100, storage="local"))
    (backup,) = client.get("/nodes/node1/storage/local/content", content="backup").data
    restore = {"vmid": 7101, "archive": backup["volid"]}
    assert list(client.post(QEMU, restore, cores=2).errors) == ["cores"]
    client.finish(client.post(QEMU, restore, name="copy", start=1))
    copy = client.get(f"{QEMU}/7101/config").data
    assert copy.keys() == config.keys() and copy["net1"] != config["net1"]
    assert copy["scsi3"].endswith(",ssd=1,size=2M") and vms.state("copy") == "running"
    client.finish(client.post(QEMU, restore, vmid=7100, force=1))
    again = client.get(f"{VM}/config").data
    assert (again["net1"], again["smbios1"]) == (config["net1"], config["smbios1"])
    assert sorted(each.name for each in hypervisor.list_vms()) == ["copy", "vm-7100"]


def test_disks_of_a_running_vm_become_unused_and_keep_their_keys(client):
    create(client, scsi0="local:0.001", scsi1="local:0.002", start=1)
    assert "no storage" in client.put(f"{VM}/config", scsi0="other:1").message
    assert (
        client.put(f"{VM}/config", delete="scsi0,scsi1", virtio2="local:0.003,iothread=1").data
        is None
    )
    config = client.get(f"{VM}/config").data
    assert config["unused1"] == "local:7100/vm-7100-disk-1.qcow2" and "scsi0" not in config
    assert client.put(f"{VM}/unlink", idlist="unused0", force=0).data is None
    assert client.get(f"{VM}/config").data["unused1"] == config["unused1"]
    assert "modified" in client.put(f"{VM}/config", cores=2, digest=config["digest"]).message
    assert client.put(f"{VM}/config", scsi5=f"{config['unused1']},discard=on").data is None
    client.finish(client.post(f"{VM}/move_disk", disk="scsi5", storage="nas", delete=1))
    config = client.get(f"{VM}/config").data
    assert config["scsi5"] == "nas:7100/vm-7100-disk-0.qcow2,discard=on,size=3M"
    assert list(list_pending(client)) == ["virtio2"]
    assert "shrinking" in client.put(f"{VM}/resize", disk="scsi5", size="1M").message
    assert client.put(f"{VM}/unlink", idlist="scsi5", force=1).data is None
    assert [path.name for path in list_volumes()] == ["vm-7100-disk-2.qcow2"]


def test_the_definition_wins_over_the_spelling(client):
    nic = "<interface type='bridge'><source bridge='vmbr0'/><model type='e1000e'/></interface>"
    cd = "<disk type='file' device='cdrom'><target dev='sdb' bus='sata'/></disk>"
    vms.make("old", devices=nic + cd)
    (vmid,) = (row["vmid"] for row in client.get(QEMU).data)
    path = f"{QEMU}/{vmid}/config"
    config = client.get(path).data
    assert config["virtio0"] == f"local:{vmid}/old.qcow2,serial=first,size=4M"
    expected = {"sata1": "none,media=cdrom", "boot": "order=virtio0", "machine": "q35", "kvm": 0}
    assert expected.items() <= config.items()

    filtered = "e1000e,bridge=vmbr0,firewall=1"
    assert client.put(path, net0=filtered, memory="current=80", cpu="host").data is None
    now = client.get(path).data
    assert (now["memory"], now["cpu"]) == ("current=80", "host")
    assert now["net0"] == f"{config['net0']},firewall=1"
    run(["virsh", "setmaxmem", "old", "96M", "--config"])
    now = client.get(path).data
    assert (now["memory"], now["balloon"]) == ("96", 80)


def test_the_task_names_the_options_without_effect_and_ends_with_ok(client):
    values = {"vmid": 7100, "kvm": 0, "memory": 64, "balloon": 32, "boot": "order=scsi0;net3"}
    answer = client.post(
        QEMU, values, scsi0="local:0.01,replicate=0", scsi1="local:0.01,replicate=1"
    )
    client.finish(answer)
    warnings = answer.body["warnings"]
    options = [each.partition(" has no effect: ")[0] for each in warnings]
    assert options == ["replicate=0 of scsi0", "balloon=32", "net3 in boot"]
    log = [each["t"] for each in client.get(f"/nodes/node1/tasks/{answer.data}/log").data]
    assert log[:3] == [f"WARN: {each}" for each in warnings] and log[-1] == "TASK OK"
    assert client.put(f"{VM}/config", balloon=64).body == {"data": None}


def test_only_the_clusters_administrator_exempts_a_nic_from_the_firewall(client, monkeypatch):
    nic = "virtio,bridge=vmbr0,firewall="
    client.finish(client.post(QEMU, vmid=7100, kvm=0, memory=64, net0=f"{nic}0", net1=f"{nic}1"))

    def list_unfiltered():
        return read_section(FIREWALL).guest["vm-7100"].unfiltered_nics

    assert (
        "net0 has firewall=0" in client.put(f"{VM}/firewall/options", enable=1).body["warnings"][0]
    )
    assert list_unfiltered() == ("net0",)
    with monkeypatch.context() as patch:
        patch.setattr(nics, "current_caller", lambda: Caller("paula", Role.ANYONE))
        (warning,) = client.put(f"{VM}/config", net1=f"{nic}0").body["warnings"]
    assert warning.startswith("firewall=0 of net1 has no effect") and list_unfiltered() == ("net0",)
    assert client.put(f"{VM}/config", net1=f"{nic}0", delete="net0").data is None
    assert list_unfiltered() == ("net1",)
    client.finish(client.delete(VM))


def test_the_content_of_a_storage_keeps_new_disks_out(client):
    assert client.put("/storage/local", content="iso,backup").data
    refused = client.post(QEMU, vmid=7100, kvm=0, scsi0="local:0.01")
    assert client.put("/storage/local", delete="content").data
    assert refused.errors == {"scsi0": "the storage local holds only iso, backup, not images"}


def test_an_ha_managed_vm_changes_in_its_copy(client, monkeypatch):
    create(client, onboot=1)
    copy = definition_copy_path("vm-vm-7100")
    copy.parent.mkdir(parents=True, exist_ok=True)
    copy.write_text(read_xml())
    for module in (definition, power):
        monkeypatch.setattr(module, "find_resource", lambda _kind, name, _cluster: f"vm-{name}")
    monkeypatch.setattr(definition.owner, "read_active_nodes", lambda *_: {})
    assert (
        client.put(f"{VM}/config", onboot=0, machine="pc", ide0="none", serial2="socket").data
        is None
    )
    assert (
        "pc-i440fx-" in copy.read_text() and "purge parameter not set" in client.delete(VM).message
    )
    run(["virsh", "create", copy])
    assert list_pending(client) == {} and client.get(f"{VM}/config").data["onboot"] == 0
    assert operations.read_vm_details(operations.VmQuery(name="vm-7100")).pending == ()
    copy.unlink()


def test_the_guest_agent_and_the_keyboard(client, monkeypatch):
    create(client)
    path = f"{VM}/agent/network-get-interfaces"
    assert (
        client.get(path).message
        == client.put(f"{VM}/sendkey", key="a").message
        == "VM 7100 is not running"
    )
    run(["virsh", "start", "vm-7100"])
    assert client.post(f"{VM}/agent/ping").message == "QEMU guest agent is not running"
    assert client.post(f"{VM}/agent/file-write").status == 501
    monkeypatch.setattr(interaction, "has_connected_agent", lambda _vm: True)
    assert client.get(path).message == "QEMU guest agent is not running"
    with monkeypatch.context() as patch:
        answers = iter(('{"return": [{"name": "lo"}]}', "[" * 100_000))
        patch.setattr(
            interaction, "run", lambda *_, **__: SimpleNamespace(stdout=next(answers), stderr="")
        )
        assert client.get(path).data == {"result": [{"name": "lo"}]}
        assert "invalid answer" in client.get(path).message
    assert client.put(f"{VM}/sendkey", key="ctrl-alt-f2").data is None
    assert "no key" in client.put(f"{VM}/sendkey", key="imaginary").message
    assert list(client.put(f"{VM}/sendkey", key="a'; quit").errors) == ["key"]


def test_an_administrator_of_a_pool_manages_only_its_vms(client, accounts):  # noqa: F811
    access.create_pool(access.CreatePoolRequest(name="shop"))
    access.grant_role(access.GrantRequest(role="administrator", users=["ann"], pool="shop"))
    ann = client.as_caller(identify_account("ann"))
    assert ann.post(QEMU, vmid=7100).status == 403
    create(
        ann,
        ANSIBLE,
        pool="shop",
        scsi0="local:0,import-from=local:import/a.qcow2",
        net0="virtio,bridge=vmbr0",
    )
    assert ann.put(f"{VM}/config", scsi1="local:0.001", ide0="local:iso/a.iso").data is None
    foreign = vms.make("payroll")
    for change in ({"scsi2": f"local:{foreign.name}"}, {"affinity": "0"}, {"cpuunits": 5000}):
        assert ann.put(f"{VM}/config", change).status == 403
    viewer = client.as_caller(Caller("eve", Role.VIEWER))
    assert viewer.get(f"{VM}/config").status == 200 and viewer.put(f"{VM}/config").status == 403


def test_pvecontrol_learns_of_local_disks_before_a_migration(client):
    config = create(client, scsi0="local:0.01", ide2="local:iso/a.iso,media=cdrom")
    check = client.get(f"{VM}/migrate", node="node1", target="node2").data
    (disk,) = check.pop("local_disks")
    assert (disk["volid"], disk["is_unused"]) == (config["scsi0"].partition(",")[0], 0)
    assert check == {"running": 0, "local_resources": []}


def test_ansible_may_allow_the_merging_of_memory_pages(client):
    assert create(client, {"allow-ksm": 1})["allow-ksm"] == 1
    assert list(client.put(f"{VM}/config", {"allow-ksm": 0}).errors) == ["allow-ksm"]
    assert client.put(f"{VM}/config", delete="allow-ksm").data is None
    assert "allow-ksm" not in client.get(f"{VM}/config").data
