"""A rule selects a USB disk, a card or a fabric disk only if the answer file asks for it."""

import random

import pytest

from agent.core.errors import SlipwayError
from installer.inventory.disks import index_udev_devices, make_disk
from installer.inventory.model import Disk
from installer.inventory.udev import UdevDevice
from installer.plan.disk_selection import select_disks
from installer.session.defaults import make_default_draft
from tests.unit.installer.plan.storage.machines import machine, setup

PCI, USB = "pci-0000:3b:00.0", "pci-0000:00:14.0-usb-0:2:1.0-scsi-0:0:0:0"
# By its attachment and bus, what lsblk and udev say of a disk: TRAN, ID_BUS, ID_PATH and DEVPATH.
KINDS = [
    ("local", "ata", "sata", "ata", f"{PCI}-ata-1.0", "/ata1/host0/target0:0:0"),
    ("local", "scsi", "sas", "scsi", f"{PCI}-sas-phy0-lun-0", "/host0/port-0:0/end_device-0:0"),
    ("local", "scsi", None, "scsi", f"{PCI}-scsi-0:2:0:0", "/host0/target0:2:0"),
    ("local", "nvme", "nvme", "", f"{PCI}-nvme-1", "/nvme/nvme0"),
    ("local", "nvme", "pcie", "", f"{PCI}-nvme-1", "/virtual/nvme-subsystem/nvme-subsys0"),
    ("local", "virtio", "virtio", "", PCI, "/virtio2"),
    ("usb", "usb", "usb", "usb", USB, "/usb2/2-2/2-2:1.0/host1"),
    ("usb", "usb", "usb", "ata", USB, "/usb2/2-2/2-2:1.0/host1"),
    ("usb", "usb", "usb", "scsi", USB, "/usb2/2-2/2-2:1.0/host1"),
    ("fabric", "fc", "fc", "scsi", f"{PCI}-fc-0x5000a01-lun-1", "/host5/rport-5:0-0/target5:0:0"),
    ("fabric", "fc", "fcoe", "scsi", "", "/host5/rport-5:0-0/target5:0:0"),
    ("fabric", "iscsi", "iscsi", "scsi", "ip-192.0.2.5:3260-iscsi-iqn.a-lun-0", "/session1/target"),
    ("fabric", "srp", None, "scsi", "", "/host7/port-7:1/target7:0:0"),
    ("fabric", "nvme-of", "tcp", "", "", "/virtual/nvme-subsystem/nvme-subsys1"),
    ("fabric", "nvme-of", "nvme", "", "", "/virtual/nvme-fabrics/ctl/nvme1"),
    ("local", "mmc", "mmc", "", PCI, "/mmc_host/mmc0/mmc0:0001"),
    ("removable", "card", "mmc", "", PCI, "/mmc_host/mmc1/mmc1:aaaa"),
    # An SD card may choose the address that eMMC always has.
    ("removable", "card", "mmc", "", PCI, "/mmc_host/mmc2/mmc2:0001"),
    ("removable", "card", None, "", PCI, "/rtsx_pci_ms.0/memstick0/memstick0:0"),
]
EMMC, SD_CARD, SD_CARD_1 = KINDS[-4:-1]
MMC_TYPES = {EMMC: "MMC", SD_CARD: "SD", SD_CARD_1: "SD"}


def probe(name, kind, serial, gigabytes=500, rotational=False, removable=False):
    transport, bus, path, devpath = kind[2:]
    row = {"name": name, "path": f"/dev/{name}", "type": "disk", "size": gigabytes << 30}
    row |= {"log-sec": 512, "phy-sec": 512, "rota": rotational, "rm": removable, "ro": False}
    row |= {"model": "Disk 1", "serial": serial, "wwn": f"0x{serial}", "tran": transport}
    row |= {"mountpoints": [None], "partlabel": None, "partuuid": None}
    udev = {"ID_BUS": bus, "ID_PATH": path, "DEVPATH": f"/devices{devpath}/block/{name}"}
    udev = {key: value for key, value in udev.items() if value} | {"ID_SERIAL_SHORT": serial}
    devices = [UdevDevice(udev["DEVPATH"], (), udev | {"DEVNAME": row["path"]})]
    if kind in MMC_TYPES:
        devices.append(UdevDevice(f"/devices{devpath}", (), {"MMC_TYPE": MMC_TYPES[kind]}))
    return make_disk(row, index_udev_devices(devices), ())


def choose(disks, **table):
    """Return the names of the disks that are erased."""
    try:
        chosen = select_disks(setup(**table), "selected", machine(*disks)).system
    except SlipwayError:
        return []
    return [each.name for each in chosen]


@pytest.mark.parametrize("kind", KINDS, ids=lambda kind: "-".join(map(str, kind[1:4])))
def test_the_attachment_is_detected_and_a_bus_or_name_selects_the_disk(kind):
    disk = probe("sda", kind, "5001")
    assert (disk.attachment, disk.bus) == kind[:2]
    for rule in ({"bus": disk.bus}, {"serial": "5001"}, {"wwn": "0x5001"}, {"name": "sda"}):
        assert choose([disk], select=rule) == ["sda"]
    assert choose([disk], disk_list=["sda"]) == ["sda"]
    is_local = disk.attachment == "local"
    assert choose([disk], select={"not": {"bus": "usb"}}) == ["sda"] * is_local
    assert choose([disk], filter={"ID_SERIAL_SHORT": "*"}) == ["sda"] * is_local
    assert ("disk-list" in make_default_draft(machine(disk))["disk-setup"]) == is_local


def test_an_inventory_of_an_earlier_release_gets_the_attachment():
    saved = probe("sda", KINDS[7], "5001").model_dump(exclude={"attachment"}) | {"bus": "ata"}
    assert Disk.model_validate(saved).attachment == "usb"


@pytest.mark.parametrize(
    ("kind", "removable", "attachment"),
    [
        (SD_CARD, False, "removable"),
        (EMMC, False, "local"),
        (KINDS[2], True, "removable"),
        # A hot-swap bay.
        (KINDS[0], True, "local"),
        (KINDS[4], False, "local"),
    ],
)
def test_an_inventory_of_0_4_0_is_classified_like_a_new_one(kind, removable, attachment):
    disk = probe("sda", kind, "5001", removable=removable)
    saved = disk.model_dump() | {"attachment": "local", "bus": disk.bus.replace("card", "mmc")}
    saved["udev"].pop("MMC_TYPE", None)
    opened = Disk.model_validate(saved)
    assert (opened.attachment, opened.bus) == (disk.attachment, disk.bus)
    assert disk.attachment == attachment


def test_an_sd_card_joins_neither_the_system_nor_a_pool():
    disks = [probe(f"nvme{n}n1", KINDS[3], f"500{n}") for n in range(3)]
    disks += [probe("mmcblk0", EMMC, "6000", 64), probe("mmcblk1", SD_CARD_1, "6001", 128)]
    assert choose(disks, select={"size": ">= 100G", "count": 1, "sort": "smallest"}) == ["nvme0n1"]
    for rule in ({"bus": "mmc"}, {"name": "mmcblk*"}):
        assert choose(disks, select=rule) == ["mmcblk0"]
    pool = {"name": "fast", "layout": "zfs", "zfs": {"raid": "raid0"}}
    table = setup(disk_list=["mmcblk0"], data=[pool | {"select": {"rotational": False}}])
    chosen = select_disks(table, "selected", machine(*disks))
    assert list(chosen.data["fast"]) == disks[:3]
    assert chosen.reasons["/dev/mmcblk1"] == "not named in disk-list"


def test_local_disks_with_one_serial_number_do_not_send_a_rule_to_the_data_disk():
    disks = [probe(name, KINDS[0], "5001", 128) for name in ("sda", "sdb")]
    disks.append(probe("sdc", KINDS[0], "5002", 8000))
    assert choose(disks, select={"size": ">= 100G", "count": 1, "sort": "smallest"}) == []


def make_server(rng):
    """Return disks, and the kind of each by its name. Some have several paths."""
    disks, kinds = [], {}
    for number in range(rng.randint(1, 6)):
        kind, size = rng.choice(KINDS), rng.choice([120, 500, 2000])
        for _ in range(rng.choice([1, 1, 2, 4]) if kind[1] in ("fc", "iscsi", "scsi") else 1):
            kinds[name := f"sd{chr(ord('a') + len(disks))}"] = kind
            disks.append(probe(name, kind, f"500{number}", size, number % 2 == 0))
    return disks, kinds


def make_rule(rng, depth=0):
    """Return a condition, and the buses and serial numbers that it asks for."""
    form = rng.choice(["vague", "vague", "name", *(["any", "all", "not"] if depth < 2 else [])])
    if form == "name":
        word = rng.choice([rng.choice(KINDS)[1], f"500{rng.randrange(6)}"])
        return {"serial" if word.isdigit() else "bus": word}, {word}
    if form == "vague":
        vague = [{"size": ">= 100G"}, {"size": "< 1T"}, {"rotational": False}, {"model": "Disk*"}]
        vague += [{key: "*"} for key in ("name", "serial", "wwn", "bus")]
        vague += [{"name": "sd*"}, {"udev": {"ID_BUS": rng.choice(["ata", "scsi"])}}]
        return rng.choice([*vague, {"udev": {"ID_PATH": "pci-*"}}]), set()
    if form == "not":
        return {"not": make_rule(rng, depth + 1)[0]}, set()
    inner = [make_rule(rng, depth + 1) for _ in range(rng.randint(1, 3))]
    return {form: [rule for rule, _ in inner]}, set().union(*(asked for _, asked in inner))


def test_no_rule_erases_a_disk_that_is_not_local_unless_it_asks_for_that():
    erased = set()
    for seed in range(1500):
        rng = random.Random(seed)
        (disks, kinds), (rule, asked) = make_server(rng), make_rule(rng)
        rule |= {"count": 1, "sort": rng.choice(["smallest", "largest"])}
        chosen = choose(disks, select=rule)
        for disk in (each for each in disks if each.name in chosen):
            attachment, bus = kinds[disk.name][:2]
            assert attachment == "local" or asked & {bus, disk.serial}, (seed, rule, disk)
            assert sum(each.serial == disk.serial for each in disks) == 1, (seed, rule, disk)
            erased.add(attachment)
    assert erased == {"local", "usb", "removable", "fabric"}
