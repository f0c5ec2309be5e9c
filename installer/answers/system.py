"""The [global], [system] and [[users]] tables: identity, system settings and accounts."""

from __future__ import annotations

import re
from functools import cache
from pathlib import Path
from typing import Annotated, Any, Literal
from zoneinfo import TZPATH

from pydantic import (
    AfterValidator,
    BeforeValidator,
    Discriminator,
    Field,
    SecretStr,
    Tag,
    model_validator,
)

from agent.core.errors import SlipwayError
from agent.core.field_types import Host, invalid_value_error
from agent.core.merge_rules import alternative_for
from agent.core.ssh_keys import SSH_KEY_PATTERN, is_truncated, list_key_lines
from agent.core.table import SingleLine, conflict_error, omission_error
from agent.core.urls import split_credentials
from agent.network.node.tables.addresses import FqdnString
from agent.network.node.tables.network import FqdnFromDhcp
from installer.answers.table import AnswerTable, HttpUrl

KeyboardCode = Literal[
    "de",
    "de-ch",
    "dk",
    "en-gb",
    "en-us",
    "es",
    "fi",
    "fr",
    "fr-be",
    "fr-ca",
    "fr-ch",
    "hu",
    "is",
    "it",
    "jp",
    "lt",
    "mk",
    "nl",
    "no",
    "pl",
    "pt",
    "pt-br",
    "se",
    "si",
    "tr",
]
# The expression of the HTML standard for <input type=email>.
EMAIL_PATTERN = re.compile(
    r"[a-zA-Z0-9.!#$%&'*+/=?^_`{|}~-]+@[a-zA-Z0-9](?:[a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?"
    r"(?:\.[a-zA-Z0-9](?:[a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?)*"
)
# The placeholder in the Proxmox format's example. Mail to it is never delivered.
PLACEHOLDER_EMAIL = "mail@example.invalid"
# The length of the last field of a crypt(3) hash, by method.
HASH_LENGTHS = {
    "1": 22,
    "5": 43,
    "6": 86,
    "7": 43,
    "y": 43,
    "gy": 43,
    "2a": 53,
    "2b": 53,
    "2y": 53,
}
MIN_PASSWORD_LENGTH = 8
PASSWORD_REQUIREMENT = f"{MIN_PASSWORD_LENGTH} or more printable characters"


@cache
def _tzdata_column(name: str, column: int) -> tuple[str, ...]:
    """Read one column of a tzdata table. Raises SlipwayError if the table is missing."""
    for folder in TZPATH:
        path = Path(folder, name)
        if path.is_file():
            lines = path.read_text(encoding="utf-8").splitlines()
            return tuple(sorted(x.split("\t")[column] for x in lines if x and x[0] != "#"))
    raise SlipwayError(
        f"{name} of the time zone database was not found", hint="install the package tzdata"
    )


def list_country_codes() -> tuple[str, ...]:
    """The ISO 3166 codes of all countries, in lower case."""
    return tuple(code.lower() for code in _tzdata_column("iso3166.tab", 0))


def list_timezones() -> tuple[str, ...]:
    """The names of all time zones, "Europe/Vienna", and UTC."""
    return (*_tzdata_column("zone.tab", 2), "UTC")


def _country(value: str) -> str:
    if value not in list_country_codes():
        raise invalid_value_error('the ISO code of a country in lower case, like "at"')
    return value


def _timezone(value: str) -> str:
    if value not in list_timezones():
        raise invalid_value_error('a time zone, like "Europe/Vienna", or "UTC"')
    return value


def _email(value: str) -> str:
    if not EMAIL_PATTERN.fullmatch(value) or value == PLACEHOLDER_EMAIL:
        raise invalid_value_error('a real e-mail address, like "admin@example.com"')
    return value


def is_valid_password(text: str) -> bool:
    """Return whether the text meets the password requirements."""
    return len(text) >= MIN_PASSWORD_LENGTH and text.isprintable()


def check_password(text: str) -> None:
    """Raise SlipwayError unless the text meets the password requirements."""
    if not is_valid_password(text):
        raise SlipwayError(f"expected {PASSWORD_REQUIREMENT}")


def _password(value: SecretStr) -> SecretStr:
    text = value.get_secret_value()
    if "\N{NO-BREAK SPACE}" in text:
        raise invalid_value_error(f"{PASSWORD_REQUIREMENT}, without the no-break space that it has")
    if not is_valid_password(text):
        cause = "" if text.isprintable() else ", without the invisible character that it has"
        raise invalid_value_error(PASSWORD_REQUIREMENT + cause)
    return value


def _hash(value: SecretStr) -> SecretStr:
    text = value.get_secret_value()
    if not re.fullmatch(r"\$[!-9;-~]+", text):
        raise invalid_value_error(
            'the output of "openssl passwd -6" or "mkpasswd"; it starts with "$"'
        )
    method, last = text.split("$")[1], text.rpartition("$")[2]
    whole = HASH_LENGTHS.get(method, len(last))
    if len(last) != whole:
        raise invalid_value_error(
            f'a complete hash, with {whole} characters after its last "$" and not {len(last)}'
        )
    return value


def _without_empty(value: Any) -> Any:
    """Drop empty strings, which are placeholders that were not filled in."""
    if not isinstance(value, (list, tuple)):
        return value
    return tuple(item for item in value if not isinstance(item, str) or item.strip())


def _ssh_key(value: str) -> str:
    if "\0" in value or not value.strip():
        raise invalid_value_error("one or more lines as in authorized_keys")
    if "BEGIN SSH2 PUBLIC KEY" in value:
        value = "\n".join(list_key_lines(value).values())
    if any(is_truncated(found[0]) for found in SSH_KEY_PATTERN.finditer(value)):
        raise invalid_value_error("a complete SSH key; this one is truncated")
    return value.strip()


def _parameter(value: str) -> str:
    if not re.fullmatch(r"[!-~]+", value):
        raise invalid_value_error("one kernel parameter without spaces; give several as a list")
    return value


def _proxy(value: str) -> str:
    # It is written to files that every user of the node can read.
    if "@" in value:
        raise invalid_value_error("a proxy URL without a user name or password")
    return value


def _mirror(value: str) -> str:
    # It is written to a file that every user of the node can read.
    if split_credentials(value)[1]:
        raise invalid_value_error("a mirror URL without a user name or password")
    return value


def _full_name(value: str) -> str:
    # The field separator of passwd(5).
    if ":" in value:
        raise invalid_value_error("a name without a colon")
    return value


def _fqdn_kind(value: Any) -> str:
    return "name" if isinstance(value, str) else "from-dhcp"


Email = Annotated[str, AfterValidator(_email)]
Password = Annotated[SecretStr, AfterValidator(_password)]
PasswordHash = Annotated[SecretStr, AfterValidator(_hash)]
SshKey = Annotated[str, AfterValidator(_ssh_key)]
SshKeys = Annotated[tuple[SshKey, ...], BeforeValidator(_without_empty)]
CommandLine = Annotated[tuple[str, ...], Field(min_length=1)]
MirrorUrl = Annotated[HttpUrl, AfterValidator(_mirror)]
KernelParameter = Annotated[str, AfterValidator(_parameter)]
Fqdn = Annotated[
    Annotated[FqdnString, Tag("name")] | Annotated[FqdnFromDhcp, Tag("from-dhcp")],
    Discriminator(_fqdn_kind),
]


def _country_schema(schema: dict[str, Any]) -> None:
    schema["enum"] = list(list_country_codes())


def _timezone_schema(schema: dict[str, Any]) -> None:
    schema["enum"] = list(list_timezones())


class Global(AnswerTable):
    """The node's FQDN, locale and root account."""

    country: Annotated[str, AfterValidator(_country)] = Field(
        description="ISO 3166 country code, in lower case", json_schema_extra=_country_schema
    )
    fqdn: Fqdn = Field(description="FQDN of the node, or a table that takes it from DHCP")
    keyboard: KeyboardCode = Field(description="Keyboard layout")
    mailto: Email = Field(
        description="Administrator's e-mail address. It receives alerts and is root's alias in "
        "`/etc/aliases`"
    )
    timezone: Annotated[str, AfterValidator(_timezone)] = Field(
        description="Time zone", json_schema_extra=_timezone_schema
    )
    root_password: Password | None = Field(
        None,
        description="Root password. Set either this or `root-password-hashed`",
        json_schema_extra=alternative_for("password"),
    )
    root_password_hashed: PasswordHash | None = Field(
        None,
        description="Root password as a crypt(3) hash",
        json_schema_extra=alternative_for("password"),
    )
    root_ssh_keys: SshKeys = Field((), description="Authorized SSH public keys for root")
    reboot_on_error: bool = Field(False, description="Reboot when the installation fails")
    reboot_mode: Literal["reboot", "power-off"] = Field(
        "reboot", description="Action after a successful installation"
    )
    subscription_key: SecretStr | None = Field(
        None, description="Ignored, with a warning: Slipway has no subscriptions"
    )

    @model_validator(mode="after")
    def _check_password(self) -> Global:
        if (self.root_password is None) == (self.root_password_hashed is None):
            error = omission_error if self.root_password is None else conflict_error
            raise error("exactly one of root-password and root-password-hashed is needed")
        return self


class System(AnswerTable):
    """System settings that the Proxmox format does not have."""

    ntp_servers: tuple[Host, ...] = Field(
        (),
        description="NTP servers, which replace the default: Debian's pool and the servers of the "
        "DHCP lease",
    )
    proxy: Annotated[HttpUrl, AfterValidator(_proxy)] | None = Field(
        None, description="HTTP proxy for packages, templates and alerts"
    )
    debian_mirror: MirrorUrl | None = Field(
        None,
        description='URL of a Debian mirror, such as "http://mirror.example.org/debian"; requires '
        "`debian-security-mirror`. Default: Debian's public archive",
    )
    debian_security_mirror: MirrorUrl | None = Field(
        None,
        description="URL of a mirror of Debian's security archive, which provides the automatic "
        "updates; requires `debian-mirror`",
    )
    root_password_login: bool | None = Field(
        None,
        description="Allow root to log in with a password over SSH and in the web UI. With "
        "`false`, the password works only on the console, and `root-ssh-keys` or "
        "another administrator is required. Default: in the web UI, and over SSH only without "
        "`root-ssh-keys`",
    )
    kernel_parameters: tuple[KernelParameter, ...] = Field(
        (),
        description="Added to the node's kernel command line. Quotes and backslashes are "
        "removed, with a warning",
    )
    commands: tuple[CommandLine, ...] = Field(
        (),
        description="Commands to run in the installed system (chroot) before the reboot, each a "
        'list of arguments: ["systemctl", "enable", "my.service"]. A failing command '
        "fails the installation",
    )

    @model_validator(mode="after")
    def _check_mirrors(self) -> System:
        if (self.debian_mirror is None) != (self.debian_security_mirror is None):
            raise omission_error("debian-mirror and debian-security-mirror must be set together")
        return self


class User(AnswerTable):
    """A `[[users]]` table: a user account in addition to root."""

    name: str = Field(pattern=r"^[a-z_][a-z0-9_-]{0,31}$", description="Login name")
    full_name: Annotated[SingleLine, AfterValidator(_full_name)] | None = Field(
        None, description="Full name of the user"
    )
    password: Password | None = Field(
        None, description="Password. Without one, the user can only log in with an SSH key"
    )
    password_hashed: PasswordHash | None = Field(None, description="Password as a crypt(3) hash")
    ssh_keys: SshKeys = Field((), description="Authorized SSH public keys")
    groups: tuple[Annotated[str, Field(pattern=r"^[a-z_][a-z0-9_-]{0,31}$")], ...] = Field(
        (),
        description='Supplementary groups: "sudo" for administrators, "libvirt" for managing VMs. '
        "An administrator without a password gets passwordless sudo",
    )

    @model_validator(mode="after")
    def _check_login(self) -> User:
        if self.name == "root":
            raise conflict_error("root belongs in [global]")
        if self.password is not None and self.password_hashed is not None:
            raise conflict_error("give password or password-hashed, not both")
        if self.password is None and self.password_hashed is None and not self.ssh_keys:
            raise conflict_error("a password or an SSH key is needed to log in")
        return self
