"""A node's software stack: its roles, with their packages, units and probes.

The builder resolves a stack file (image.core.stack_source), and installs the result as stack.toml.
"""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, ValidationError

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import Model
from agent.core.toml import TomlError, parse_toml

PATH = Path("/usr/lib/slipway/stack.toml")
# The roles that Slipway's own code asks for. A stack may have any others.
BASE, HYPERVISOR, CLUSTER, SIGN_IN = "base", "hypervisor", "cluster", "sign-in"
STORAGE = "storage"
# With this role, the kernel, its firmware and OpenZFS come from Debian's backports.
BACKPORTS = "backports"
WEB = "web"
# The commands that work only with a role. `cluster status` tells that the node is standalone.
ROLE_COMMANDS = {
    HYPERVISOR: ("backup", "container", "guest", "image", "network", "storage", "template", "vm"),
    CLUSTER: (
        "ceph",
        "drbd",
        "certificates",
        "cluster",
        "ha",
        "join",
        "maintenance",
        "migrate",
        "replicate",
        "token",
    ),
    SIGN_IN: ("sign-in",),
    WEB: ("certificate",),
}
ROLELESS_OPERATIONS = ("cluster.status",)


def _check_inside_root(pattern: str) -> str:
    parts = Path(pattern).parts
    if not parts or parts[0] == "/" or ".." in parts:
        raise ValueError("the path must be relative to the node's root, and must not contain ..")
    return pattern


PackageName = Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9+.-]+$")]
UnitName = Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9:_.@\\-]*\.[a-z]+$")]
PathPattern = Annotated[str, AfterValidator(_check_inside_root)]


class TcpProbe(Model):
    """A check that a TCP port accepts connections."""

    kind: Literal["tcp"]
    address: str
    port: int = Field(gt=0, lt=65536)


class HttpsProbe(Model):
    """A check that a web server answers over TLS with a status below 400."""

    kind: Literal["https"]
    url: str = Field(pattern="^https://")


class LibvirtProbe(Model):
    """A check that libvirt accepts a connection and that its hypervisor answers."""

    kind: Literal["libvirt"]
    uri: str


class PoolProbe(Model):
    """A check that a libvirt storage pool is active and has autostart enabled."""

    kind: Literal["pool"]
    name: str


class CommandProbe(Model):
    """A check that a program exits with status 0."""

    kind: Literal["command"]
    argv: tuple[str, ...] = Field(min_length=1)


Probe = Annotated[
    TcpProbe | HttpsProbe | LibvirtProbe | PoolProbe | CommandProbe, Field(discriminator="kind")
]


class Role(Model):
    """One function of a node, such as the hypervisor or the web interface.

    Attributes:
        packages, firmware: Debian package names.
        zfs_packages: The packages that only a node with a ZFS pool gets.
        units: The systemd units that the agent enables and starts.
        probes: The checks that must pass before the role counts as working.
        disabled, disabled_pam: The units and pam-auth-update profiles that the builder disables.
        removed: The paths, with wildcards, that the builder deletes from the image.
    """

    name: str
    summary: str
    packages: tuple[PackageName, ...] = ()
    firmware: tuple[PackageName, ...] = ()
    zfs_packages: tuple[PackageName, ...] = ()
    units: tuple[UnitName, ...] = ()
    probes: tuple[Probe, ...] = ()
    disabled: tuple[UnitName, ...] = ()
    disabled_pam: tuple[str, ...] = ()
    removed: tuple[PathPattern, ...] = ()


class SoftwareStack(Model):
    """All roles of a node. suite and components are those of the Debian archive.

    Attributes:
        excluded: The files, with wildcards, that the builder does not unpack from packages.
    """

    name: str
    summary: str
    suite: str
    components: tuple[str, ...]
    kernel: str
    roles: tuple[Role, ...]
    excluded: tuple[PathPattern, ...] = ()

    def has_role(self, name: str) -> bool:
        """Return whether the stack has a role of this name."""
        return any(role.name == name for role in self.roles)


def load(path: Path = PATH) -> SoftwareStack:
    """Read a stack. Raises SlipwayError when it is missing or invalid."""
    try:
        return SoftwareStack.model_validate(parse_toml(path.read_text()))
    except OSError as error:
        raise SlipwayError(
            "the stack cannot be read", where=str(path), hint=error.strerror
        ) from error
    except (TomlError, ValidationError) as error:
        raise SlipwayError(f"the stack is not valid: {error}", where=str(path)) from error


def load_installed() -> SoftwareStack | None:
    """Read this system's stack; None on a workstation. Raises SlipwayError if it is invalid."""
    return _load_once(PATH) if PATH.exists() else None


_load_once = cache(load)


def find_missing_role(operation: str) -> str:
    """Return the role that an operation needs and this node lacks, or an empty string."""
    command = "" if operation in ROLELESS_OPERATIONS else operation.partition(".")[0]
    role = next((role for role, commands in ROLE_COMMANDS.items() if command in commands), "")
    installed = load_installed() if role else None
    return role if installed and not installed.has_role(role) else ""


def require_role(operation: str) -> None:
    """Raise SlipwayError if this node's stack lacks the role that an operation needs."""
    if role := find_missing_role(operation):
        raise SlipwayError(
            f"`{operation.replace('.', ' ')}` needs the role {role}, which this node's stack lacks",
            hint=f"{PATH} lists the node's roles; see docs/stacks.md.",
            code=ErrorCode.UNAVAILABLE,
        )
