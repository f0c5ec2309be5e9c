"""Search each location for the answer file, and report every step."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.errors import CommandFailed, ToolMissing
from agent.core.http_client import RetryPolicy
from agent.core.key_positions import DocumentFormat
from agent.core.process import run
from agent.core.urls import mask_secrets
from installer.answers import prepared_iso
from installer.answers.discovery import (
    DiscoveredServer,
    discover_answer_server_by_dns,
    parse_dhcp_options,
)
from installer.answers.fetch import fetch_answer
from installer.answers.host_identity import build_answer_request_body
from installer.answers.load import LoadedAnswer, load_answer
from installer.answers.locations import (
    ANSWER_FILE_NAME,
    AnswerBootParameters,
    AnswerServer,
    AnswerSourceError,
    DhcpDiscovery,
    DnsDiscovery,
    LabelledVolume,
    LocalFile,
    PreparedSource,
    list_answer_locations,
    make_answer_server,
    parse_answer_parameters,
)
from installer.answers.parse import MAX_ANSWER_BYTES
from installer.core.kernel_cmdline import find_kernel_parameter
from installer.core.medium import NETBOOT_URL_PARAMETER
from installer.inventory.probe import ANSWER_DEVICE_LINK, read_inventory

# The timeout for the first DHCP lease. A switch with spanning tree blocks traffic for 50 seconds.
DHCP_TIMEOUT_SECONDS = 90
# The time that slow NICs get to report their link state.
CARRIER_TIMEOUT_SECONDS = 20
MAX_TIMEOUT_SECONDS = 86400.0
MAX_SHOWN_URL_LENGTH = 200
# Plain ISO 9660 has only upper-case names, and level 1 limits extensions to three letters.
ANSWER_FILE_NAMES = (ANSWER_FILE_NAME, ANSWER_FILE_NAME[:-1])
# A loop device is used because the partition is busy if Ventoy booted the ISO image from it.
MOUNT_OPTIONS = "nodev,nosuid,noexec,loop"


def read_hardware_and_installed_nodes() -> Mapping[str, object]:
    """Describe this host and the nodes that are installed on its disks."""
    _settle()
    return build_answer_request_body(read_inventory())


def _settle() -> None:
    """Wait until udev has processed all disks."""
    run(["udevadm", "settle", "--timeout=30"], check=False)


def wait_for_network(seconds: int = DHCP_TIMEOUT_SECONDS) -> None:
    """Wait until NetworkManager has detected link states and requested DHCP leases."""
    waiting = ["nm-online", "--quiet", "--wait-for-startup", f"--timeout={seconds}"]
    with suppress(ToolMissing):
        run(waiting, check=False)


def discover_answer_server_by_dhcp() -> DiscoveredServer | None:
    """Wait for NetworkManager, then return the answer server that a DHCP lease names."""
    wait_for_network()
    try:
        result = run(["nmcli", "--terse", "--fields", "DHCP4", "device", "show"], check=False)
    except ToolMissing:
        return None
    return parse_dhcp_options(result.stdout) if result.status == 0 else None


@dataclass(frozen=True)
class SearchEnvironment:
    """The paths and probes that the search uses. The defaults are those of the live system.

    Attributes:
        device: A symlink that records the answer file's device, so that it is not erased.
    """

    command_line: Path = Path("/proc/cmdline")
    preparation: Path = prepared_iso.SOURCE_PATH
    labels: Path = Path("/dev/disk/by-label")
    device: Path = ANSWER_DEVICE_LINK
    identity: Callable[[], Mapping[str, object]] = read_hardware_and_installed_nodes
    dhcp: Callable[[], DiscoveredServer | None] = discover_answer_server_by_dhcp
    dns: Callable[[], DiscoveredServer | None] = discover_answer_server_by_dns
    patience: RetryPolicy = RetryPolicy()


@dataclass(frozen=True)
class _Content:
    """The bytes of an answer file. `name` identifies its location in messages."""

    name: str
    content: bytes
    format: DocumentFormat = "toml"


@dataclass(frozen=True)
class AnswerOffer:
    """An answer server that DHCP or DNS names. It has not been contacted.

    Attributes:
        load: Fetches and validates its answer file. It raises what `find_answer` raises.
    """

    source: str
    url: str
    load: Callable[[], LoadedAnswer]


def find_answer(
    report: Callable[[str], None], surroundings: SearchEnvironment = SearchEnvironment()
) -> LoadedAnswer | AnswerOffer | None:
    """Find and validate an answer file. Return None if no location has one.

    Whoever boots an unprepared ISO image has not asked for the answer server of the local network,
    so that server is only offered. Any exception ends the search.

    Raises:
        SourceError: A location names an answer file but does not provide it.
        AnswerError: The first file found is invalid.
        BootFromDiskRequested: The answer server tells this host to boot from its disk.
    """
    command_line = surroundings.command_line.read_text(errors="replace")
    search = _Search(parse_answer_parameters(command_line), report, surroundings)
    prepared = prepared_iso.read_embedded_answer_location(surroundings.preparation)
    is_netboot = bool(find_kernel_parameter(command_line, NETBOOT_URL_PARAMETER))
    follows_discovery = is_netboot or prepared != PreparedSource() or bool(search.request.sha256)
    for place in list_answer_locations(search.request, prepared):
        if not isinstance(place, DhcpDiscovery | DnsDiscovery):
            if found := search.look(place):
                return search.load(found)
        elif server := search.discover(place):
            load = partial(search.load_discovered, server)
            return load() if follows_discovery else AnswerOffer(str(place), _show(server), load)
    return None


def _show(server: DiscoveredServer) -> str:
    """Return a server's unchecked URL without secrets and control characters."""
    return re.sub(r"[^!-~]", "?", mask_secrets(server.url))[:MAX_SHOWN_URL_LENGTH]


@dataclass(frozen=True)
class _Search:
    request: AnswerBootParameters
    report: Callable[[str], None]
    surroundings: SearchEnvironment

    def look(self, place: AnswerServer | LocalFile | LabelledVolume) -> _Content | None:
        """Return the answer file at this location, or None."""
        if isinstance(place, AnswerServer):
            return self._fetch(place)
        if isinstance(place, LocalFile):
            return self._read_file(place)
        return self._read_volume(place)

    def discover(self, place: DhcpDiscovery | DnsDiscovery) -> DiscoveredServer | None:
        """Return the answer server that DHCP or DNS names, or None."""
        ask = self.surroundings.dhcp if isinstance(place, DhcpDiscovery) else self.surroundings.dns
        if ask is discover_answer_server_by_dhcp:
            self.report(f"waiting up to {DHCP_TIMEOUT_SECONDS} seconds for DHCP")
        server = ask()
        self.report(
            f"{place} names an answer server" if server else f"no answer file: {place} not found"
        )
        return server

    def load(self, found: _Content) -> LoadedAnswer:
        """Verify and validate an answer file."""
        _check_digest(found, self.request.sha256)
        self.report(f"answer file: {found.name}")
        return load_answer(found.content, found.name, found.format)

    def load_discovered(self, server: DiscoveredServer) -> LoadedAnswer:
        """Fetch, verify and validate the answer file of a discovered server."""
        return self.load(
            self._fetch(make_answer_server(server.url, self.request, server.fingerprint))
        )

    def _fetch(self, place: AnswerServer) -> _Content:
        patience = self.surroundings.patience
        if self.request.timeout:
            patience = replace(patience, total=_seconds(self.request.timeout))
        self.report(f"asking {place}")
        return _Content(
            str(place), *fetch_answer(place, self.surroundings.identity(), self.report, patience)
        )

    def _read_file(self, place: LocalFile) -> _Content | None:
        if not place.required and not place.path.exists():
            self.report(f"no answer file: {place} not found")
            return None
        return _Content(str(place), _read(place.path, str(place)))

    def _read_volume(self, place: LabelledVolume) -> _Content | None:
        _settle()
        device = find_device_by_label(self.surroundings.labels, place.label)
        if device is None:
            self.report(f"no answer file: {place} not found")
            return None
        with TemporaryDirectory(prefix="slipway-answer-") as folder:
            try:
                run(["mount", "--read-only", "--options", MOUNT_OPTIONS, device, folder])
            except CommandFailed as error:
                raise AnswerSourceError(
                    "cannot be mounted", where=f"{place} ({device})", hint=error.output
                ) from None
            try:
                return self._read_root(place, device, Path(folder))
            finally:
                run(["umount", folder])

    def _read_root(self, place: LabelledVolume, device: Path, folder: Path) -> _Content | None:
        names = [
            path for path in sorted(folder.iterdir()) if path.name.lower() in ANSWER_FILE_NAMES
        ]
        if not names:
            self.report(f"no answer file: {place} ({device}) has no {ANSWER_FILE_NAME}")
            return None
        name = f"{place.label}:{ANSWER_FILE_NAME}"
        self.surroundings.device.unlink(missing_ok=True)
        self.surroundings.device.symlink_to(device.resolve())
        return _Content(name, _read(names[0], name))


def find_device_by_label(labels: Path, label: str) -> Path | None:
    """Find the device with this label, also in upper or lower case, in udev's `labels`
    directory.
    """
    for spelling in dict.fromkeys((label, label.upper(), label.lower())):
        escaped = "".join(x if re.fullmatch(r"[\w#+.:=@-]", x) else _escape(x) for x in spelling)
        if (labels / escaped).exists():
            return labels / escaped
    return None


def _escape(character: str) -> str:
    return "".join(f"\\x{byte:02x}" for byte in character.encode())


def _read(path: Path, name: str) -> bytes:
    """Read at most one byte more than the size limit. Raises SourceError."""
    try:
        with path.open("rb") as stream:
            return stream.read(MAX_ANSWER_BYTES + 1)
    except OSError as error:
        raise AnswerSourceError(f"cannot be read: {error.strerror}", where=name) from None


def _check_digest(found: _Content, sha256: str) -> None:
    digest = hashlib.sha256(found.content).hexdigest()
    if sha256 and digest != sha256:
        raise AnswerSourceError(
            f"the answer file has the SHA-256 {digest}, expected {sha256}", where=found.name
        )


def _seconds(text: str) -> float:
    try:
        seconds = float(text)
    except ValueError:
        seconds = -1.0
    if not 0 < seconds <= MAX_TIMEOUT_SECONDS:
        raise AnswerSourceError(
            f"expected seconds from 1 to {MAX_TIMEOUT_SECONDS:.0f}", where="slipway.answer-timeout"
        )
    return seconds
