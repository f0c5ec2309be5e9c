"""Decide where to search for the answer file, and in which order.

The kernel command line and the settings of a prepared ISO image determine the locations.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote, urlsplit

from pydantic import BaseModel, ConfigDict, SecretStr

from agent.core.errors import SlipwayError
from agent.core.http_endpoint import HttpEndpoint
from installer.inventory.disks import LIVE_MEDIUM_MOUNT_POINT

DEFAULT_VOLUME_LABEL = "SLIPWAY"
ANSWER_FILE_NAME = "answer.toml"
ANSWER_ON_MEDIUM_PATH = Path(LIVE_MEDIUM_MOUNT_POINT) / "slipway" / ANSWER_FILE_NAME
PARAMETER_PREFIX = "slipway.answer"
KNOWN_PARAMETERS = (
    PARAMETER_PREFIX,
    f"{PARAMETER_PREFIX}-label",
    f"{PARAMETER_PREFIX}-fingerprint",
    f"{PARAMETER_PREFIX}-sha256",
    f"{PARAMETER_PREFIX}-token",
    f"{PARAMETER_PREFIX}-insecure",
    f"{PARAMETER_PREFIX}-timeout",
)


class AnswerSourceError(SlipwayError):
    """The answer file could not be loaded from a location that should provide it."""


@dataclass(frozen=True)
class AnswerBootParameters:
    """The slipway.answer* parameters of the kernel command line.

    The digests are lower-case hexadecimal, or empty. `sha256` applies to an answer file from any
    location.
    """

    url: str = ""
    label: str = ""
    fingerprint: str = ""
    sha256: str = ""
    token: SecretStr | None = None
    insecure: bool = False
    timeout: str = ""


class PreparedSource(BaseModel):
    """The answer location stored in a prepared ISO. `fingerprint` and `token` apply to `url`."""

    model_config = ConfigDict(frozen=True, extra="forbid", hide_input_in_errors=True)
    url: str = ""
    fingerprint: str = ""
    token: SecretStr | None = None
    label: str = ""


@dataclass(frozen=True)
class AnswerServer(HttpEndpoint):
    """An answer server. `insecure` allows plain HTTP for both the request and the response."""

    fingerprint_key: str = f"{PARAMETER_PREFIX}-fingerprint"
    insecure: bool = False


@dataclass(frozen=True)
class LocalFile:
    """A file in the live system. A missing file is an error only if it is `required`."""

    path: Path
    required: bool = False

    def __str__(self) -> str:
        return str(self.path)


@dataclass(frozen=True)
class LabelledVolume:
    """A file system with a label."""

    label: str

    def __str__(self) -> str:
        return f"a volume labelled {self.label}"


@dataclass(frozen=True)
class DhcpDiscovery:
    """Discovery through DHCP options 250 (URL) and 251 (fingerprint)."""

    def __str__(self) -> str:
        return "DHCP option 250"


@dataclass(frozen=True)
class DnsDiscovery:
    """Discovery through TXT records in the host's search domains."""

    def __str__(self) -> str:
        return "DNS TXT records"


AnswerLocation = AnswerServer | LocalFile | LabelledVolume | DhcpDiscovery | DnsDiscovery


def parse_answer_parameters(text: str) -> AnswerBootParameters:
    """Parse the slipway.answer* parameters. The last occurrence of each takes effect.

    Raises:
        SourceError: A parameter is unknown, or a digest is malformed.
    """
    given: dict[str, str] = {}
    for word in text.replace('"', "").split():
        name, _, value = word.partition("=")
        if name in KNOWN_PARAMETERS:
            given[name.removeprefix(PARAMETER_PREFIX)] = value
        elif name.startswith(PARAMETER_PREFIX):
            raise AnswerSourceError(
                f"{name} is not a known parameter",
                where="kernel command line",
                hint=f"Valid parameters: {', '.join(KNOWN_PARAMETERS)}.",
            )
    return AnswerBootParameters(
        url=given.get("", ""),
        label=given.get("-label", ""),
        fingerprint=_digest(given.get("-fingerprint", ""), "fingerprint"),
        sha256=_digest(given.get("-sha256", ""), "sha256"),
        token=SecretStr(given["-token"]) if "-token" in given else None,
        insecure="-insecure" in given,
        timeout=given.get("-timeout", ""),
    )


def list_answer_locations(
    request: AnswerBootParameters, prepared: PreparedSource = PreparedSource()
) -> tuple[AnswerLocation, ...]:
    """Return the locations in search order. The first that has an answer file is used.

    A URL on the kernel command line is the only location. Otherwise the URL of a prepared ISO is
    used, unless the command line names a volume that exists.

    Raises:
        SourceError: A URL is invalid.
    """
    if request.url.startswith("file://"):
        path = Path(unquote(request.url.removeprefix("file://")))
        return (LocalFile(path, required=True),)
    if request.url:
        return (make_answer_server(request.url, request, request.fingerprint, request.token),)
    if prepared.url:
        fingerprint = request.fingerprint or prepared.fingerprint
        server = make_answer_server(
            prepared.url, request, fingerprint, request.token or prepared.token
        )
        return (LabelledVolume(request.label), server) if request.label else (server,)
    volume = LabelledVolume(request.label or prepared.label or DEFAULT_VOLUME_LABEL)
    return volume, LocalFile(ANSWER_ON_MEDIUM_PATH), DhcpDiscovery(), DnsDiscovery()


def make_answer_server(
    url: str, request: AnswerBootParameters, fingerprint: str, token: SecretStr | None = None
) -> AnswerServer:
    """Return the answer server at this URL, if the boot parameters allow trusting it.

    The digest and the permission for plain HTTP always come from the boot parameters, wherever the
    URL came from. A token is only sent to the URL that it was configured for. Raises SourceError.
    """
    if not _is_web_address(url):
        raise AnswerSourceError(
            "the URL of the answer file must be https://HOST/…, http://HOST/… or file:///…",
            hint="Give a secret with slipway.answer-token, not in the URL.",
        )
    if token and not re.fullmatch(r"[!-~]+", token.get_secret_value()):
        raise AnswerSourceError(
            "the token may only contain printable ASCII characters without spaces"
        )
    place = AnswerServer(
        url,
        fingerprint=_digest(fingerprint, "fingerprint"),
        token=token,
        insecure=request.insecure,
    )
    if urlsplit(url).scheme == "http":
        _check_plain_http(place, pinned=bool(request.sha256))
    return place


def _is_web_address(url: str) -> bool:
    try:
        parts = urlsplit(url)
    except ValueError:
        return False
    whole = parts.scheme in ("http", "https") and bool(parts.hostname)
    return whole and "@" not in parts.netloc and re.fullmatch(r"[!-~]+", url) is not None


def _check_plain_http(place: AnswerServer, pinned: bool) -> None:
    if place.fingerprint:
        raise AnswerSourceError("a fingerprint needs https", where=str(place))
    if place.token and not place.insecure:
        raise AnswerSourceError(
            "a token is not sent over plain HTTP",
            where=str(place),
            hint="Use https, or add slipway.answer-insecure to send it in the clear.",
        )
    if not pinned and not place.insecure:
        raise AnswerSourceError(
            "an answer file over plain HTTP can be modified in transit",
            where=str(place),
            hint="Use https, give slipway.answer-sha256=DIGEST, or add slipway.answer-insecure.",
        )


def _digest(text: str, name: str) -> str:
    digest = text.replace(":", "").lower()
    if digest and not re.fullmatch(r"[0-9a-f]{64}", digest):
        raise AnswerSourceError(
            "a SHA-256 digest has 64 hexadecimal digits", where=f"slipway.answer-{name}"
        )
    return digest
