"""Read and write corosync.conf through pcs, whether or not the cluster is running."""

from __future__ import annotations

import hashlib
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from pydantic import BaseModel, ConfigDict, TypeAdapter, ValidationError

from agent.cluster.pacemaker.quorum import DeviceAlgorithm
from agent.core.errors import SlipwayError, TransientError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.core.wait import poll_until

PATH = Path("/etc/corosync/corosync.conf")
KEPT = Path("/run/slipway/configuration")
SECONDS = 300
REWRITE_SECONDS = 3


class PcsModel(BaseModel):
    """An immutable part of pcs's output. Unused keys are ignored."""

    model_config = ConfigDict(frozen=True, extra="ignore")


class LinkAddress(PcsModel):
    """A node's address on one link."""

    addr: str
    link: int


class CorosyncNode(PcsModel):
    """A configured member."""

    name: str
    nodeid: int
    addrs: tuple[LinkAddress, ...]

    @property
    def addresses(self) -> tuple[str, ...]:
        """The node's addresses in the order of the links."""
        return tuple(item.addr for item in sorted(self.addrs, key=lambda item: item.link))


class QuorumDevice(PcsModel):
    """The quorum device. `model_options` includes "algorithm" and "host"."""

    model_options: dict[str, str] = {}


class CorosyncConf(PcsModel):
    """The parts of corosync.conf that Slipway uses."""

    cluster_name: str
    cluster_uuid: str | None = None
    nodes: tuple[CorosyncNode, ...]
    quorum_options: dict[str, str] = {}
    quorum_device: QuorumDevice | None = None

    def has(self, option: str) -> bool:
        """Return whether a quorum option such as "auto_tie_breaker" is enabled."""
        return self.quorum_options.get(option, "0") == "1"

    @property
    def server(self) -> str:
        """Address or name of the quorum device's server, empty without one."""
        return self.quorum_device.model_options.get("host", "") if self.quorum_device else ""

    @property
    def device(self) -> DeviceAlgorithm:
        """The algorithm of the quorum device, "none" without one."""
        if self.quorum_device is None:
            return "none"
        algorithm = self.quorum_device.model_options.get("algorithm")
        return "lms" if algorithm == "lms" else "ffsplit"


READER = TypeAdapter(CorosyncConf)
# Other code, also on other releases, recognizes a standalone node by this text.
NO_CLUSTER = "this node belongs to no cluster"


def require_corosync_conf() -> CorosyncConf:
    """Return the parsed corosync.conf. Raises SlipwayError if this node is not in a cluster."""
    made = read_corosync_conf()
    if made is None:
        raise SlipwayError(
            NO_CLUSTER,
            hint="join one with: slipway join TOKEN; create one with: slipway cluster create",
        )
    return made


def read_corosync_conf(path: Path = PATH, kept: Path = KEPT) -> CorosyncConf | None:
    """Return the parsed corosync.conf, or None on a standalone node.

    pcs needs one to three CPU seconds, and this is called at least every two minutes, so its output
    is cached in `kept` under the file's SHA-256. Raises CommandFailed if pcs cannot read the file,
    and SlipwayError if the file is empty or that output is invalid.
    """
    try:
        content = _read_content(path)
    except FileNotFoundError:
        return None
    cached = _locate_cache(content, kept)
    with suppress(FileNotFoundError):
        return _parse(cached.read_text(), path)
    text = _ask_pcs(content)
    made = _parse(text, path)
    # Unprivileged users and sandboxed services cannot write there.
    with suppress(OSError):
        _write_cache(cached, text)
    return made


def list_node_names() -> tuple[str, ...]:
    """Return the names in corosync.conf; none on a standalone node. Raises SlipwayError."""
    conf = read_corosync_conf()
    return tuple(node.name for node in conf.nodes) if conf else ()


def parse_corosync_conf(text: str) -> CorosyncConf:
    """Parse the text of a corosync.conf. Raises SlipwayError."""
    return _parse(_ask_pcs(text.encode()), PATH)


def write_corosync_conf(text: str, parsed: CorosyncConf) -> None:
    """Write a new corosync.conf, and cache its parsed form. Raises OSError."""
    _write_cache(_locate_cache(text.encode(), KEPT), parsed.model_dump_json())
    write_atomically(PATH, text, mode=0o644)


def add_totem_option(name: str, value: str) -> bool:
    """Add an option to this node's file, unless it is set, and return whether the file changed.

    Raises SlipwayError, OSError.
    """
    content = _read_content(PATH)
    if re.search(rf"^\s*{name}\s*:".encode(), content, re.MULTILINE):
        return False
    with _copy_privately(content) as copy:
        update = ["pcs", "cluster", "config", "update", "totem", f"{name}={value}"]
        run([*update, "--corosync_conf", copy], timeout=SECONDS)
        write_atomically(PATH, copy.read_text(), mode=0o644)
    return True


def _read_content(path: Path) -> bytes:
    if content := path.read_bytes():
        return content
    # pcsd truncates the file before it locks and writes it, and pcs would find no members.
    age = abs(time.time() - path.stat().st_mtime)
    if content := poll_until(bool, path.read_bytes, REWRITE_SECONDS - age, eager=True):
        return content
    raise TransientError("the file is empty", where=str(path), hint="Copy it from another member.")


def _locate_cache(content: bytes, kept: Path) -> Path:
    return kept / f"{hashlib.sha256(content).hexdigest()}.json"


@contextmanager
def _copy_privately(content: bytes) -> Iterator[Path]:
    """Yield a copy of corosync.conf for pcs, which nothing else reads or changes meanwhile."""
    with TemporaryDirectory() as folder:
        copy = Path(folder) / PATH.name
        copy.write_bytes(content)
        yield copy


def _ask_pcs(content: bytes) -> str:
    argv = ["pcs", "cluster", "config", "show", "--output-format=json", "--corosync_conf"]
    with _copy_privately(content) as copy:
        return run([*argv, copy], timeout=SECONDS).stdout


def _parse(text: str, path: Path) -> CorosyncConf:
    try:
        return READER.validate_json(text)
    except ValidationError as error:
        raise SlipwayError(
            "pcs returned an invalid cluster configuration", where=str(path), hint=str(error)
        ) from error


def _write_cache(cached: Path, text: str) -> None:
    """Replace the cached output atomically."""
    cached.parent.mkdir(parents=True, exist_ok=True)
    for old in cached.parent.glob("*.json"):
        old.unlink(missing_ok=True)
    write_atomically(cached, text, mode=0o644)
