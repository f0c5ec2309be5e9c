"""Translates the keys that do not concern drives into the fields of a VM's request. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping

from agent.api.errors import invalid
from agent.api.guest_config import blaming, parse_metadata
from agent.api.properties import OptionTexts
from agent.api.qemu import boot
from agent.api.qemu.cloud_init_keys import parse_password
from agent.api.qemu.config import KEYS
from agent.api.qemu.keys import HIDDEN, Facts, Fields, list_cloud_init_facts, read_facts
from agent.api.qemu.nics import parse_nic
from agent.api.qemu.passthrough_keys import translate_passthrough
from agent.guest_model.device_change import DeviceChange
from agent.guest_model.drives import SLOT
from agent.guest_model.hardware import HOST_CPU_MODES
from agent.guest_model.hardware_change import MAX_CORES, HardwareChange
from agent.guests.metadata import MetadataRequest
from agent.guests.vm.configuration import VmConfiguration
from agent.guests.vm.model import CloudInitChange, NicSettings

MODELS = {"hardware": HardwareChange, "devices": DeviceChange, "cloud_init": CloudInitChange}
NEW_VM = {"topology.sockets": 1, "topology.cores": 1, "topology.online": 0, "vm.balloon": True}


class SettingsChange:
    """The change of a VM, or with `vm` None the settings of a new one.

    `kinds` has the kind of each drive after the change. Methods raise ApiError.
    """

    def __init__(self, vm: VmConfiguration | None, kinds: Mapping[str, str]) -> None:
        self._vm, self._kinds = vm, dict(kinds)
        values = read_facts(vm, vm.next) if vm else Facts(NEW_VM)
        self._has_seed = bool(vm and vm.next.cloud_init and "seed" in kinds.values())
        # The settings of cloud-init go with its drive.
        cleared = {} if self._has_seed else list_cloud_init_facts(None)
        self._facts = Facts(values.values | cleared, values.synonyms)
        self._wanted: Fields = {}
        self._nics: dict[str, NicSettings | None] = {}
        self._spellings: dict[str, str | None] = {}

    def set_key(self, name: str, text: str, *, hidden: bool = False) -> None:
        """Set a key of KEYS, or with "" delete it. A hidden key is not read back."""
        key = KEYS[name]
        # The Telmate provider clears a key with a space.
        hidden, text = hidden or not text.strip(), text.strip() or key.unset
        with blaming(name):
            values = key.parse(text)
            changes = self._facts.select_changes(values)
            for part, model in MODELS.items():
                model(**_select(changes, part))
            self._spellings[name] = (HIDDEN + text if hidden else text) if text else None
            MetadataRequest(spellings={name: self._spellings[name]})
        self._wanted |= values

    def translate(self, texts: OptionTexts) -> Fields:
        """Return the fields of SetRequest for the keys."""
        for name, text in texts.items():
            if name in KEYS:
                self.set_key(name, text)
            elif name.startswith("net"):
                self._set_nic(name, text)
        changes = self._facts.select_changes(self._wanted)
        if texts.get("cipassword") or ("cipassword" in texts and self._has_seed):
            changes |= parse_password(texts["cipassword"])
        metadata = parse_metadata(texts)
        hardware, spelled = (self._vm.next.hardware, self._vm.spellings) if self._vm else (None, {})
        devices, written = translate_passthrough(texts, hardware, spelled)
        changes |= {f"hardware.{name}": value for name, value in devices.items()}
        fields = {
            "hardware": self._make_hardware(changes),
            "devices": self._make_devices(changes),
            "cloud_init": self._make_cloud_init(changes),
            "nics": self._nics,
            "boot_order": self._make_boot_order(texts),
            "start_at_boot": changes.get("vm.start_at_boot"),
        }
        spellings = self._spellings | written | metadata.pop("spellings")
        if self._vm:
            metadata = {x: y for x, y in metadata.items() if y != getattr(self._vm.metadata, x)}
        return {**fields, **metadata, "spellings": spellings}

    def _set_nic(self, name: str, text: str) -> None:
        before = self._vm.next.nics.get(name) if self._vm else None
        self._spellings[name] = text or None
        if text:
            with blaming(name):
                settings = parse_nic(name, text, before)
            if settings != NicSettings():
                self._nics[name] = settings
        elif before:
            self._nics[name] = None

    def _list_nics(self) -> list[str]:
        names = dict.fromkeys(self._vm.next.nics if self._vm else (), NicSettings()) | self._nics
        return [name for name, settings in names.items() if settings is not None]

    def _make_hardware(self, changes: Fields) -> HardwareChange:
        values, now = _select(changes, "hardware"), self._facts.values | self._wanted
        if _select(changes, "topology") or self._vm is None:
            total = now["topology.sockets"] * now["topology.cores"]
            if total > MAX_CORES:
                raise invalid("cores", f"a VM has at most {MAX_CORES} vCPUs")
            if now["topology.online"] > total:
                raise invalid("vcpus", f"the VM's sockets have only {total} cores")
            online = now["topology.online"] or total
            values |= {"sockets": now["topology.sockets"], "max_cores": total, "cores": online}
        if "vm.balloon" in changes:
            values["balloon_bytes"] = now["hardware.memory_bytes"] if changes["vm.balloon"] else 0
        is_model = values.get("cpu") not in (None, *HOST_CPU_MODES)
        if is_model and now.get("hardware.nested") is None:
            # Some models include a virtualization extension that the node may lack.
            values["nested"] = False
        return HardwareChange(**values)

    def _make_devices(self, changes: Fields) -> DeviceChange:
        values, now = _select(changes, "devices"), self._facts.values | self._wanted
        if "hardware.cpu" in changes:
            # A new model replaces the flags.
            values["cpu_flags"] = now["devices.cpu_flags"]
        if uuid := changes.get("vm.uuid"):
            values["smbios_uuid"] = "" if self._vm and uuid == self._vm.uuid else uuid
        if _select(changes, "serial"):
            values["serial_ports"] = [int(x) for x, has in _select(now, "serial").items() if has]
        return DeviceChange(**values)

    def _make_cloud_init(self, changes: Fields) -> CloudInitChange:
        values = _select(changes, "cloud_init")
        networks = {
            name: {"addresses": sorted(addresses), "gateways": sorted(gateways)}
            for name, (addresses, gateways) in _select(changes, "networks").items()
        }
        if not self._has_seed and (values or networks or "seed" in self._kinds.values()):
            for name in self._list_nics()[:1]:
                # cloud-init begins with DHCP on this NIC.
                if name not in networks:
                    self._spellings[name.replace("net", "ipconfig")] = f"{HIDDEN}ip=dhcp"
        return CloudInitChange.model_validate({**values, "networks": networks or None})

    def _make_boot_order(self, texts: OptionTexts) -> tuple[str, ...] | None:
        vm = self._vm
        given = {key: texts[key] for key in ("boot", "bootdisk") if key in texts}
        merged = (boot.find_valid_spellings(vm.next, vm.spellings) if vm else {}) | given
        if not merged:
            return None
        self._spellings |= {key: merged.get(key) or None for key in ("boot", "bootdisk")}
        if not re.fullmatch(f"({SLOT})?", disk := merged.get("bootdisk", "")):
            raise invalid("bootdisk", "name a drive, such as scsi0")
        kinds = self._kinds | dict.fromkeys(self._list_nics(), "network")
        with blaming("boot"):
            order = boot.parse_boot(merged.get("boot", ""), disk, kinds)
        # A device that is replaced loses its rank.
        is_kept = vm and order == vm.next.boot_order and texts.keys().isdisjoint(order)
        return None if is_kept else order


def _select(fields: Fields, part: str) -> Fields:
    prefix = f"{part}."
    return {name[len(prefix) :]: x for name, x in fields.items() if name.startswith(prefix)}
