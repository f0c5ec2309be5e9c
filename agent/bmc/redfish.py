"""Controls a server through Redfish, with sushy and the quirks that sushy lacks."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any
from urllib.parse import urlsplit
from xml.etree.ElementTree import Element, SubElement, tostring

import sushy
from sushy import exceptions

from agent.bmc.model import Bmc, BmcError, BootDevice, Identity
from agent.bmc.redfish_session import open_session
from agent.core.server_identity import clean_serial, clean_uuid

MAX_LOG_ENTRIES = 3
TASK_SECONDS = 120
# Only these versions of iDRAC9, and iDRAC10, boot virtual media by the standard request.
STANDARD_IDRAC = re.compile(r"1[456]G.* [67]\.|1[7-9]G")
DELL_IMPORT = "#OemManager.ImportSystemConfiguration"


@contextmanager
def connect(bmc: Bmc) -> Iterator[Redfish]:
    """Log in for the duration of the block. Raises BmcError, also for the driver's calls."""
    with open_session(bmc) as (root, link):
        path = urlsplit(bmc.url).path
        paths = [path] if path else root.get_system_collection().members_identities
        if len(paths) != 1:
            hint = f"Add the path of one to the URL: {', '.join(paths)}"
            raise BmcError(f"the BMC has {len(paths)} servers", where=bmc.url, hint=hint)
        yield Redfish(bmc.url, root.get_system(paths[0]), link)


class Redfish:
    """An agent.bmc.driver.Driver."""

    def __init__(self, url: str, system: Any, link: Any) -> None:
        self._url, self._system, self._link = url, system, link

    @property
    def _is_dell(self) -> bool:
        return str(self._system.manufacturer).lower().startswith("dell")

    def read_identity(self) -> Identity:
        # A Dell's service tag, which its firmware reports as the serial number, is its SKU.
        serial = self._system.sku if self._is_dell else self._system.serial_number
        return Identity(uuid=clean_uuid(self._system.uuid), serial=clean_serial(serial))

    def list_macs(self) -> tuple[str, ...]:
        nics = sorted(
            # The NIC that leads to the BMC itself has the same address in all servers of a model.
            (
                x
                for x in self._read_members(self._system.json, "EthernetInterfaces")
                if x.get("Id") != "ToManager"
            ),
            key=lambda each: each.get("LinkStatus") != "LinkUp",
        )
        texts = (str(x.get("PermanentMACAddress") or x.get("MACAddress")) for x in nics)
        macs = (text.lower().replace("-", ":") for text in texts)
        valid = (x for x in macs if re.fullmatch(r"([0-9a-f]{2}:){5}[0-9a-f]{2}", x))
        return tuple(dict.fromkeys(x for x in valid if x.strip("0:")))

    def is_on(self) -> bool:
        self._system.refresh()
        return bool(self._system.power_state != sushy.PowerState.OFF)

    def switch(self, on: bool) -> None:
        self._send_reset(*(("On", "ForceOn") if on else ("ForceOff",)))

    def reset(self) -> None:
        self._send_reset("ForceRestart", "PowerCycle")

    def _send_reset(self, *names: str) -> None:
        allowed = self._system.get_allowed_reset_system_values()
        kinds = [sushy.ResetType(name) for name in names]
        self._system.reset_system(next((x for x in kinds if x in allowed), kinds[0]))

    def set_boot_device(self, device: BootDevice) -> None:
        if device == "media" and self._is_dell and self._boot_media_on_old_idrac():
            return
        system, once = self._system, sushy.BootSourceOverrideEnabled.ONCE
        target = sushy.BootSource.PXE if device == "network" else sushy.BootSource.CD
        system.refresh()
        mode, allowed = system.boot.mode, system.boot.allowed_values or ()
        # Supermicro's X11 and X12 present virtual media as a USB drive.
        if device == "media" and "UsbCd" in allowed and "Cd" not in allowed:
            target = sushy.BootSource.USB_CD
        try:
            # HPE refuses the mode, and AMI demands it.
            system.set_system_boot_options(target, once)
        except exceptions.BadRequestError:
            system.set_system_boot_options(target, once, mode)
        system.refresh()
        # A Supermicro returns to BIOS mode when its boot device changes.
        if mode and system.boot.mode != mode:
            system.set_system_boot_options(target, once, mode)
        is_kept = system.boot.enabled not in (None, sushy.BootSourceOverrideEnabled.DISABLED)
        # A settings resource takes effect only at the next boot.
        if not is_kept and "@Redfish.Settings" not in system.json:
            raise BmcError("the BMC has not kept the boot device", where=self._url)

    def _boot_media_on_old_idrac(self) -> bool:
        """Dell's library is not used, because it reboots the server on some errors."""
        manager = self._system.managers[0]
        actions = manager.json.get("Actions", {}).get("Oem", {})
        target = next((x["target"] for key, x in actions.items() if key.endswith(DELL_IMPORT)), "")
        if not target or STANDARD_IDRAC.match(f"{manager.model} {manager.firmware_version}"):
            return False
        profile = Element("SystemConfiguration")
        component = SubElement(profile, "Component", FQDD=manager.identity)
        for name, value in (("BootOnce", "Enabled"), ("FirstBootDevice", "VCD-DVD")):
            SubElement(component, "Attribute", Name=f"ServerBoot.1#{name}").text = value
        data = {"ShareParameters": {"Target": "ALL"}, "ImportBuffer": tostring(profile, "unicode")}
        self._link.post(target, data=data, blocking=True, timeout=TASK_SECONDS)
        return True

    def insert_media(self, url: str) -> None:
        for drive in self._list_drives():
            # OpenBMC also lists drives that only its web UI can fill.
            with suppress(exceptions.MissingActionError):
                if drive.inserted:
                    drive.eject_media()
                drive.insert_media(url)
                # sushy hides some refusals.
                drive.refresh()
                if drive.image:
                    return
        raise BmcError(
            "the BMC has no virtual CD drive that accepts the image",
            where=self._url,
            hint="Some BMCs need a licence for virtual media.",
        )

    def eject_media(self, prefix: str) -> None:
        for drive in self._list_drives():
            if (drive.image or "").startswith(prefix):
                drive.eject_media()

    def _list_drives(self) -> list[Any]:
        """The system's own drives come first, because an iDRAC10 boots only the first of them."""
        holders = (self._system, *self._system.managers)
        found = (x.virtual_media.get_members() for x in holders if "VirtualMedia" in x.json)
        kinds = {sushy.VirtualMediaType.CD, sushy.VirtualMediaType.DVD}
        return [each for drives in found for each in drives if kinds & set(each.media_types)]

    def set_locator(self, on: bool) -> None:
        keys = {"LocationIndicatorActive": on, "IndicatorLED": "Blinking" if on else "Off"}
        chassis = self._system.json.get("Links", {}).get("Chassis", ())
        for path in (self._system.path, *(each["@odata.id"] for each in chassis)):
            response = self._link.get(path)
            if key := next((x for x in keys if response.json().get(x) is not None), ""):
                etag = response.headers.get("ETag")
                try:
                    self._link.patch(path, data={key: keys[key]}, etag=etag)
                except exceptions.BadRequestError:
                    if keys[key] != "Blinking":
                        raise
                    self._link.patch(path, data={key: "Lit"}, etag=etag)
                return
        raise BmcError("the server has no locator light", where=self._url)

    def list_faults(self) -> list[str]:
        self._system.refresh()
        system = self._system.json
        status, progress = system.get("Status") or {}, system.get("BootProgress") or {}
        health, stage = status.get("HealthRollup") or status.get("Health"), progress.get(
            "LastState"
        )
        faults = [f"its health is {health}"] if health not in (None, "OK") else []
        faults += [f"its boot has reached {stage}"] if stage not in (None, "None") else []
        for holder in (system, *(each.json for each in self._system.managers)):
            for service in self._read_members(holder, "LogServices"):
                if str(service.get("Id")).upper() in ("SEL", "IML", "EVENTLOG", "LOG1"):
                    faults += self._read_log(service)
        return faults

    def _read_log(self, service: dict[str, Any]) -> list[str]:
        # Entries that are only linked would need a request each.
        entries = self._link.get(service["Entries"]["@odata.id"]).json().get("Members", ())
        bad = (x for x in entries if x.get("Severity") in ("Warning", "Critical"))
        newest = sorted(bad, key=lambda each: str(each.get("Created")))[-MAX_LOG_ENTRIES:]
        return [f"{each.get('Created', '')} {each.get('Message')}".strip() for each in newest]

    def _read_members(self, holder: dict[str, Any], key: str) -> list[dict[str, Any]]:
        if key in holder:
            with suppress(exceptions.ResourceNotFoundError):
                members = self._link.get(holder[key]["@odata.id"]).json().get("Members", ())
                return [self._link.get(each["@odata.id"]).json() for each in members]
        return []
