"""An imitation of the parts of sysfs that describe PCI and USB devices."""

import pytest

from agent.guests.devices import node_use


class Sysfs:
    def __init__(self, top):
        self.top = top

    def link(self, name, target):
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        target.mkdir(parents=True, exist_ok=True)
        (self.top / name).symlink_to(target)

    def add(self, bus, name, **values):
        folder = self.top / "devices" / name
        self.link(f"bus/{bus}/devices/{name}", folder)
        for key, value in values.items():
            (folder / key).write_text(f"{value}\n")
        return folder

    def add_pci(self, address, *, group=None, driver="", types=()):
        folder = self.add("pci", address, vendor="0x8086", device="0x1520", **{"class": "0x030000"})
        if group is not None:
            self.link(f"devices/{address}/iommu_group", self.top / f"kernel/iommu_groups/{group}")
            self.link(f"kernel/iommu_groups/{group}/devices/{address}", folder)
        if driver:
            self.link(f"devices/{address}/driver", self.top / "bus/pci/drivers" / driver)
        for name, count in dict(types).items():
            (kind := folder / "mdev_supported_types" / name).mkdir(parents=True)
            (kind / "available_instances").write_text(f"{count}\n")
        return folder

    def add_usb(self, port, ids, number):
        vendor, product = ids.split(":")
        values = {"idVendor": vendor, "idProduct": product, "bDeviceClass": "00"}
        return self.add("usb", port, busnum=port.partition("-")[0], devnum=number, **values)


@pytest.fixture
def sysfs(tmp_path, monkeypatch):
    monkeypatch.setattr(node_use, "SYSFS", tmp_path / "sys")
    return Sysfs(tmp_path / "sys")
