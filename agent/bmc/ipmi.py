"""Controls a server through IPMI 2.0 over the network, with ipmitool."""

from __future__ import annotations

import re
from contextlib import suppress
from urllib.parse import urlsplit
from uuid import UUID

from agent.bmc.model import Bmc, BmcError, BootDevice, Identity, LoginRejectedError
from agent.core.errors import CommandTimeout
from agent.core.process import run
from agent.core.server_identity import clean_serial, clean_uuid

PORT = 623
# With SHA-256, and with SHA-1 for older BMCs. A refused suite involves no password.
CIPHER_SUITES = ("17", "3")
MAX_PASSWORD_BYTES = 20
COMMAND_SECONDS = 25
MAX_LOG_ENTRIES = 3
GET_SYSTEM_GUID = ("raw", "0x06", "0x37")
# Without this request, the BMC forgets the boot device after 60 seconds.
KEEP_BOOT_FLAGS = ("raw", "0x00", "0x08", "0x03", "0x08")
# What ipmitool prints with -v. Only the RAKP messages involve the account.
REJECTED = re.compile("RAKP.*(HMAC is invalid|unauthorized (name|role)|invalid (integrity|role))")
# The first request of a session involves neither a cipher suite nor a password.
NO_RESPONSE = "Get Auth Capabilities error"
NO_SESSION = "Unable to establish IPMI v2"


class _Refused(BmcError):
    """The BMC has accepted the login, but not the command."""


class Ipmi:
    """An agent.bmc.driver.Driver. Each command has its own session."""

    def __init__(self, bmc: Bmc, *, is_uefi: bool) -> None:
        self._bmc, self._is_uefi, self._suites = bmc, is_uefi, list(CIPHER_SUITES)
        if len(bmc.password.get_secret_value().encode()) > MAX_PASSWORD_BYTES:
            raise BmcError(f"IPMI allows {MAX_PASSWORD_BYTES} bytes in a password", where=bmc.url)

    def read_identity(self) -> Identity:
        uuid, serial = "", ""
        with suppress(_Refused, ValueError):
            # The specification has another byte order, but most BMCs use that of SMBIOS.
            uuid = str(UUID(bytes_le=bytes.fromhex(self._run(*GET_SYSTEM_GUID))))
        with suppress(_Refused):
            found = re.search(r"(?m)^ *Product Serial *: (.*)$", self._run("fru", "print", "0"))
            serial = found[1] if found else ""
        return Identity(uuid=clean_uuid(uuid), serial=clean_serial(serial))

    def list_macs(self) -> tuple[str, ...]:
        """IPMI knows only the BMC's own NIC."""
        return ()

    def is_on(self) -> bool:
        return self._run("chassis", "power", "status").strip() != "Chassis Power is off"

    def switch(self, on: bool) -> None:
        self._run("chassis", "power", "on" if on else "off")

    def reset(self) -> None:
        self._run("chassis", "power", "reset")

    def set_boot_device(self, device: BootDevice) -> None:
        if device == "media":
            raise self._no_media_error()
        # OpenBMC may lack this request.
        with suppress(_Refused):
            self._run(*KEEP_BOOT_FLAGS)
        # `chassis bootdev` exits with 0 after some errors. The bytes are: valid, once, mode; PXE.
        self._run("raw", "0x00", "0x08", "0x05", "0xa0" if self._is_uefi else "0x80", *"4000")

    def insert_media(self, url: str) -> None:
        raise self._no_media_error()

    def eject_media(self, prefix: str) -> None:
        raise self._no_media_error()

    def _no_media_error(self) -> BmcError:
        return BmcError("IPMI has no virtual media; use Redfish", where=self._bmc.url)

    def set_locator(self, on: bool) -> None:
        self._run("chassis", "identify", "force" if on else "0")

    def list_faults(self) -> list[str]:
        faults = re.findall(r"(?m)^(.*(?:Fault|Overload)) *: true$", self._run("chassis", "status"))
        with suppress(_Refused):
            lines = self._run("sel", "list", "last", str(MAX_LOG_ENTRIES)).splitlines()
            faults += [" ".join(" ".join(x.split("|")[1:]).split()) for x in lines if "|" in x]
        return [each.strip() for each in faults]

    def _run(self, *words: str) -> str:
        bmc, parts = self._bmc, urlsplit(self._bmc.url)
        argv = [
            "ipmitool",
            "-I",
            "lanplus",
            "-H",
            parts.hostname or "",
            "-p",
            str(parts.port or PORT),
        ]
        argv += [
            "-U",
            bmc.username,
            "-E",
            "-L",
            "OPERATOR",
            "-C",
            self._suites[0],
            "-N",
            "2",
            "-R",
            "2",
        ]
        # Only root and the same user can read a process's environment.
        password = {"IPMI_PASSWORD": bmc.password.get_secret_value()}
        try:
            done = run([*argv, "-v", *words], env=password, check=False, timeout=COMMAND_SECONDS)
        except CommandTimeout:
            raise BmcError("the BMC does not respond in time", where=bmc.url) from None
        if done.status == 0:
            # A later failure, such as a lack of free sessions, is not the suite's.
            del self._suites[1:]
            return done.stdout
        if REJECTED.search(done.stderr):
            raise LoginRejectedError(bmc)
        is_suite_wrong = NO_SESSION in done.stderr and NO_RESPONSE not in done.stderr
        if is_suite_wrong and self._suites[1:]:
            del self._suites[0]
            return self._run(*words)
        if NO_SESSION in done.stderr:
            hint = "Check that IPMI over LAN is enabled, with the cipher suite 17 or 3."
            raise BmcError("the BMC does not respond", where=bmc.url, hint=hint)
        reason = done.stderr.strip().rpartition("\n")[2]
        raise _Refused(f"the BMC refuses: {reason}", where=bmc.url)
