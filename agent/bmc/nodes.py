"""The BMCs of the cluster's nodes. Each node publishes the identity that its BMC must report."""

from __future__ import annotations

import json
from collections.abc import Iterator, MutableSet
from contextlib import contextmanager, suppress
from pathlib import Path

from agent.bmc.control import Connection, connect
from agent.bmc.model import BmcError, Identity, LoginRejectedError, NodeBmc
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.registry import SERVER_IDENTITIES
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.server_identity import clean_serial, clean_uuid

DMI = Path("/sys/class/dmi/id")
# The digests of the logins that BMCs have rejected from this node.
REJECTED = Path("/var/lib/slipway/bmc-rejected.json")
LOCK = Path("/run/slipway/bmc/rejected.lock")
MAX_REJECTED = 256
IDENTITIES = SERVER_IDENTITIES.with_codec(Identity.model_validate_json, Identity.model_dump_json)


def read_own_identity() -> Identity:
    """Return this server's serial number and UUID, as its firmware reports them."""
    values = {}
    for name, clean in (("uuid", clean_uuid), ("serial", clean_serial)):
        with suppress(FileNotFoundError):
            values[name] = clean((DMI / f"product_{name}").read_text(errors="replace"))
    return Identity(**values)


def read_identities(node: str) -> dict[str, Identity]:
    """Return this node's identity, or those that all have published. Raises CommandFailed."""
    if node == local_node_name():
        return {node: read_own_identity()}
    texts = Cib().texts()
    return {x: each for x in IDENTITIES.list_keys(texts) if (each := IDENTITIES[x].read(texts))}


def publish_identity(node: str) -> None:
    """Publish this node's identity, which changes when its disks move to another server."""
    if IDENTITIES[node].read(Cib().texts()) != (own := read_own_identity()):
        IDENTITIES[node].write(Cib(), own)


@contextmanager
def connect_to_node(
    node: str, bmc: NodeBmc, identity: Identity | None = None
) -> Iterator[Connection]:
    """Connect to a node's BMC, and verify that it controls that node. Raises SlipwayError."""
    known = read_identities(node)
    if (identity := identity or known.get(node)) is None:
        raise BmcError(f"{node} has not been a member since its BMC was configured", where=bmc.url)
    rejected: MutableSet[str] = set(read_rejected())
    try:
        with connect(bmc, rejected) as connection:
            connection.require(identity.select(bmc.compare))
            for name, other in known.items():
                if name != node and connection.identity.is_same(other.select(bmc.compare)):
                    raise BmcError(
                        f"{name} and {node} both have {other.select(bmc.compare)}", where=bmc.url
                    )
            yield connection
    except LoginRejectedError as error:
        with file_lock(LOCK):
            digests = dict.fromkeys((*read_rejected(), *rejected))
            write_atomically(REJECTED, json.dumps(list(digests)[-MAX_REJECTED:]))
        error.hint = f"Correct the account, and run: slipway node bmc set {node}"
        raise


def read_rejected() -> list[str]:
    """Return the digests of the logins that this node does not repeat."""
    try:
        return list(json.loads(REJECTED.read_text()))
    except (FileNotFoundError, ValueError):
        return []
