"""A node's software stack: image/stacks/*.toml in the checkout, and stack.toml on the node.

The builder reads the packages, firmware and kernel from it. The agent reads the units and probes.
"""

from __future__ import annotations

import tomllib
from pathlib import Path
from typing import Annotated, Literal

from pydantic import Field, ValidationError

from agent.core.errors import SlipwayError
from agent.core.model import Model

PATH = Path("/usr/lib/slipway/stack.toml")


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


Probe = Annotated[TcpProbe | HttpsProbe | LibvirtProbe | PoolProbe, Field(discriminator="kind")]


class Role(Model):
    """One function of a node, such as the hypervisor or the web interface.

    Attributes:
        packages, firmware: Debian package names.
        units: The systemd units that the agent enables and starts.
        probes: The checks that must pass before the role counts as working.
        disabled, disabled_pam: The units and pam-auth-update profiles that the builder disables.
        removed: The paths, with wildcards, that the builder deletes from the image.
    """

    name: str
    summary: str
    packages: tuple[str, ...]
    firmware: tuple[str, ...] = ()
    units: tuple[str, ...]
    probes: tuple[Probe, ...]
    disabled: tuple[str, ...] = ()
    disabled_pam: tuple[str, ...] = ()
    removed: tuple[str, ...] = ()


class SoftwareStack(Model):
    """All roles of a node. suite and components are those of the Debian archive."""

    name: str
    summary: str
    suite: str
    components: tuple[str, ...]
    kernel: str
    roles: tuple[Role, ...]


def load(path: Path = PATH) -> SoftwareStack:
    """Read a stack. Raises SlipwayError when it is missing or invalid."""
    try:
        return SoftwareStack.model_validate(tomllib.loads(path.read_text()))
    except OSError as error:
        raise SlipwayError(
            "the stack cannot be read", where=str(path), hint=error.strerror
        ) from error
    except (tomllib.TOMLDecodeError, ValidationError) as error:
        raise SlipwayError(f"the stack is not valid: {error}", where=str(path)) from error
