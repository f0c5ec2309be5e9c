"""The settings of a backup repository."""

from __future__ import annotations

import re
from typing import Annotated, Literal, Self
from urllib.parse import SplitResult, urlsplit

from pydantic import AfterValidator, BeforeValidator, ConfigDict, Field, model_validator

from agent.core.field_types import PLAIN_NAME, Name, NodeName, check_host, invalid_value_error
from agent.core.model import Model
from agent.core.operation import Secret
from agent.storage.model import HostKey

LocationKind = Literal["directory", "storage", "sftp", "s3", "rest"]
# No component starts with a dot, so a path cannot lead upwards.
_PATH = r"(?:/[A-Za-z0-9_+-][A-Za-z0-9_.+-]*)"
_SERVER = r"(?:[A-Za-z0-9][A-Za-z0-9.-]*|\[[0-9A-Fa-f:]+\])(?::[0-9]{1,5})?"
_LOCATIONS: dict[LocationKind, str] = {
    "directory": rf"{_PATH}+",
    # The excluded directories hold the storage's other backups.
    "storage": rf"storage:{PLAIN_NAME}(?!/(?:vm|container|cluster)$){_PATH}",
    "sftp": rf"sftp://[A-Za-z0-9_][A-Za-z0-9_.-]*@{_SERVER}/?{_PATH}+",
    "s3": rf"s3:https?://{_SERVER}{_PATH}+",
    "rest": rf"rest:https?://{_SERVER}{_PATH}*",
}
_DEFAULT_PORTS = {"sftp": 22, "http": 80, "https": 443}
_CLOCK = r"(?:[01][0-9]|2[0-3]):00"
RETENTION_KEYS = ("keep_last", "keep_daily", "keep_weekly", "keep_monthly", "keep_yearly")


def _find_kind(location: str) -> LocationKind:
    for kind, pattern in _LOCATIONS.items():
        if re.fullmatch(pattern, location):
            return kind
    raise invalid_value_error(
        "/PATH, storage:STORAGE/DIRECTORY, sftp://USER@HOST//PATH, s3:https://HOST/BUCKET or "
        "rest:https://HOST/PATH, without a password"
    )


def _split_url(location: str) -> SplitResult:
    return urlsplit(location.removeprefix("s3:").removeprefix("rest:"))


def _check_location(value: str) -> str:
    location = value.rstrip("/")
    if _find_kind(location) not in ("directory", "storage"):
        url = _split_url(location)
        check_host(url.hostname or "")
        if url.port == 0:
            raise invalid_value_error("a port from 1 to 65535")
    return location


def _check_window(value: str) -> str:
    if not re.fullmatch(f"{_CLOCK}-{_CLOCK}", value) or value[:2] == value[6:8]:
        raise invalid_value_error('two different full hours, like "10:00-16:00"')
    return value


def _split_names(value: object) -> object:
    if isinstance(value, str):
        return tuple(dict.fromkeys(value.replace(",", " ").split()))
    return tuple(value) if isinstance(value, list) else value


Count = Annotated[int, Field(ge=0, le=1_000_000)]
VmName = Annotated[str, Field(pattern=r"^[A-Za-z0-9_][A-Za-z0-9_.+-]*$", max_length=200)]


class Repository(Model):
    """A backup repository. The keys are the options of `slipway backup repository create`."""

    model_config = ConfigDict(alias_generator=lambda name: name.replace("_", "-"))

    location: Annotated[str, AfterValidator(_check_location)] = Field(
        description="Directory, storage or server that holds the repository"
    )
    password: Secret = Field(description="Password that encrypts the repository")
    username: str = Field(
        "", pattern=r"^[!#-9;-\[\]-~]*$", description="S3 access key, or user of a REST server"
    )
    secret: Secret | None = Field(
        None, description="S3 secret key, password of a REST server, or SSH private key"
    )
    host_key: HostKey | None = Field(None, description="Public SSH host key of an SFTP server")
    ca_certificate: str = Field(
        "",
        max_length=16384,
        pattern=r"^(\s*-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----\s*)*$",
        description="CA certificate of an S3 or REST server, in PEM format",
    )
    region: str = Field("", pattern=r"^[A-Za-z0-9-]*$", description="Region of an S3 bucket")
    append_only: bool = Field(False, description="The server rejects deletions by the nodes")
    read_only: bool = Field(False, description="The nodes only read it, and never lock it")
    bandwidth_mib: Count = Field(0, description="Limit for each transfer in MiB/s; 0 for none")
    keep_last: Count = Field(0, description="Number of newest backups to keep of each guest")
    keep_daily: Count = Field(0, description="Number of days for which a backup is kept")
    keep_weekly: Count = Field(0, description="Number of weeks for which a backup is kept")
    keep_monthly: Count = Field(0, description="Number of months for which a backup is kept")
    keep_yearly: Count = Field(0, description="Number of years for which a backup is kept")
    window: Annotated[str, AfterValidator(_check_window)] = Field(
        "10:00-16:00", description="Local times between which the daily maintenance starts"
    )
    maintenance_node: NodeName | None = Field(
        None, description="Member that maintains the repository while it is online"
    )
    verify_days: int = Field(
        30, ge=0, le=250, description="Days in which all data is verified once; 0 for never"
    )
    copy_to: Name | None = Field(None, description="Repository that gets a copy of each backup")
    test_vms: Annotated[tuple[VmName, ...], BeforeValidator(_split_names)] = Field(
        (), max_length=100, description="Guests whose newest backup is booted as a restore test"
    )
    test_days: int = Field(7, ge=1, le=366, description="Days between the restore tests of a guest")
    test_storage: str | None = Field(
        None,
        pattern=r"^[A-Za-z0-9_][A-Za-z0-9_.+-]*$",
        description="Storage for the disks of restore tests, instead of local",
    )

    @model_validator(mode="after")
    def _check_credentials(self) -> Self:
        is_http = self.kind in ("s3", "rest")
        if self.kind == "sftp" and not (self.host_key and self.secret is not None):
            raise ValueError("SFTP needs the server's host key, and a private key as the secret")
        if self.kind == "s3" and not self.username:
            raise ValueError("S3 needs an access key as the username, and its secret key")
        if is_http and bool(self.username) != (self.secret is not None):
            raise ValueError("a username and a secret must be given together")
        unused = {
            "username": self.username and not is_http,
            "secret": self.secret is not None and not self.server,
            "host key": self.host_key and self.kind != "sftp",
            "CA certificate": self.ca_certificate and not is_http,
            "region": self.region and self.kind != "s3",
        }
        if names := [name for name, is_unused in unused.items() if is_unused]:
            raise ValueError(f"a repository of the type {self.kind} has no {names[0]}")
        if self.append_only and self.has_retention:
            raise ValueError("nodes cannot apply retention to an append-only repository")
        return self

    @property
    def kind(self) -> LocationKind:
        """The type of the location."""
        return _find_kind(self.location)

    @property
    def storage(self) -> str:
        """The name of the storage that holds it; "" for other locations."""
        return self.location.split(":")[1].split("/")[0] if self.kind == "storage" else ""

    @property
    def url(self) -> SplitResult:
        """The location of a repository on a server, without restic's prefix."""
        return _split_url(self.location)

    @property
    def server(self) -> tuple[str, int] | None:
        """The host and TCP port of the server; None for a directory or a storage."""
        url = self.url
        return (url.hostname, url.port or _DEFAULT_PORTS[url.scheme]) if url.hostname else None

    @property
    def has_retention(self) -> bool:
        """Whether backups expire. Without a count, all are kept."""
        return any(getattr(self, key) for key in RETENTION_KEYS)


Repositories = dict[str, Repository]
