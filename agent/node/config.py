"""The node's configuration: /etc/slipway/node.toml, written by the installer, read by the agent."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import Literal

from pydantic import Field, ValidationError

from agent.core import schema_version
from agent.core.errors import SlipwayError
from agent.core.model import Model
from agent.core.text_encoding import decode_file
from agent.core.toml import TomlError, parse_toml
from agent.core.toml_errors import explain_invalid_file
from agent.node.storage import GuestStorage

PATH = Path("/etc/slipway/node.toml")
# Exists while the node keeps the system from before an upgrade.
ROLLBACK_SNAPSHOT_MARKER = Path("/var/lib/slipway/upgrade/old-system")
# The first-boot script. Its directory exists until the script has succeeded.
FIRST_BOOT = Path("/var/lib/slipway/first-boot/program")
FIRST_BOOT_UNIT = "slipway-first-boot.service"

# The secrets that the installer leaves for the first boot (mode 0700), deleted when it is complete:
# the join token, the cluster kit for `create`, and the webhook settings as JSON.
SECRETS = Path("/var/lib/slipway/secrets")
JOIN_TOKEN = SECRETS / "join-token"
CLUSTER_KIT = SECRETS / "cluster-kit.json"
FORMING_KIT = SECRETS / "forming-kit"
WEBHOOK = SECRETS / "webhook.json"
# The alert recipients, see agent.monitoring.alerts.settings (mode 0600).
ALERTS = Path("/etc/slipway/alerts.json")

# The default time that guests get to shut down with the node.
SHUTDOWN_SECONDS = 300

FirstBootOrdering = Literal["before-network", "network-online", "fully-up"]


# The libvirt pool for the guests' dataset on a node with a ZFS root.
ZFS_POOL = "local-zfs"


class BootConfig(Model):
    """The boot settings: the file system UUIDs of all ESPs, and the kernel parameters."""

    esps: tuple[str, ...]
    kernel_parameters: tuple[str, ...]


class ClusterConfig(Model):
    """How the node creates or joins a cluster.

    Attributes:
        mode: With "form", the kit in FORMING_KIT holds all settings, to which `links` and `ha` add.
        name: The cluster's name, for "create".
        links: This node's address, a network or an interface for each Corosync link. The default is
            the management interface.
        ha: Whether "create" enables fencing from the start.
        ipv4_links: The interfaces among the links whose IPv4 lease the node waits for.
    """

    mode: Literal["none", "create", "join", "form"] = "none"
    name: str = ""
    links: tuple[str, ...] = ()
    ha: bool = False
    ipv4_links: tuple[str, ...] = ()


class TemplateSource(Model):
    """A source of container templates.

    Attributes:
        kind: "member" is another cluster node, reached through its service; no file contains it.
        url: The server (simplestreams), the index (aplinfo), or the URL or absolute path of the
            directory with SHA256SUMS (directory).
        keyring: The ASCII-armored OpenPGP keys that sign the index.
        ca: PEM certificates that replace the system's trust store for this source.
    """

    name: str
    kind: Literal["simplestreams", "aplinfo", "directory", "member"]
    url: str
    keyring: str = ""
    ca: str = ""


LINUX_CONTAINERS = TemplateSource(
    name="linuxcontainers", kind="simplestreams", url="https://images.linuxcontainers.org"
)


class TemplateConfig(Model):
    """The templates to download at the first boot, their sources in order, and an HTTP proxy."""

    fetch: tuple[str, ...] = ()
    sources: tuple[TemplateSource, ...] = (LINUX_CONTAINERS,)
    proxy: str = ""


class NodeConfig(Model):
    """The configuration of this node.

    Attributes:
        adopted: The node is a Debian that `slipway adopt` has prepared. Slipway manages neither its
            uplink nor its boot loader.
        data_pools: Additional guest storage pools by name.
        first_boot: When the first-boot script runs; None if there is no script.
        shutdown_seconds: How long guests may take to shut down with the node. systemd forces the
            power off after half an hour in any case.
    """

    fqdn: str
    adopted: bool = False
    management_interface: str = "vmbr0"
    storage: GuestStorage
    data_pools: dict[str, GuestStorage] = {}
    boot: BootConfig
    first_boot: FirstBootOrdering | None = None
    shutdown_seconds: int = Field(default=SHUTDOWN_SECONDS, ge=0, le=1500)
    cluster: ClusterConfig = ClusterConfig()
    templates: TemplateConfig = TemplateConfig()

    @property
    def name(self) -> str:
        """The node's name in a cluster: the first label of its FQDN."""
        return self.fqdn.partition(".")[0]


def load(path: Path = PATH) -> NodeConfig:
    """Read the configuration. Raises SlipwayError when it is missing or invalid."""
    try:
        return parse(decode_file(path.read_bytes(), path), path)
    except OSError as error:
        raise SlipwayError(
            "the node's configuration cannot be read", where=str(path), hint=error.strerror
        ) from error


def read_proxy() -> str:
    """Return the proxy from the answer file, or "" if there is none."""
    with suppress(SlipwayError):
        return load().templates.proxy
    return ""


def is_adopted() -> bool:
    """Return whether this host is an adopted node. Raises SlipwayError if node.toml is invalid."""
    return PATH.exists() and load(PATH).adopted


def parse(text: str, path: Path = PATH) -> NodeConfig:
    """Parse the text of node.toml. `path` is used in errors. Raises SlipwayError."""
    try:
        return NodeConfig.model_validate(
            schema_version.strip_schema_version(parse_toml(text), path)
        )
    except (TomlError, ValidationError) as error:
        reason = explain_invalid_file(error)
        raise SlipwayError(
            f"the node's configuration is not valid: {reason}", where=str(path)
        ) from error
