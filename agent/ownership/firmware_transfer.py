"""Carries bundles of firmware state to the services of other members, and stores them there.

The sender pushes them, so a node whose own service has stopped can still hand over a VM's state.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Annotated

from pydantic import Field

from agent.cluster.previous_release import csync2
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.ownership import bundles
from agent.ownership.firmware_state import lock_firmware
from agent.runtime.dispatch import member_streams, protocol

MAX_BUNDLE_BYTES = 256 << 20
BundleName = Annotated[str, Field(pattern=r"^[^/@.\x00][^/@\x00]*@[^/\x00]+\.firmware$")]


class BundleOffer(Request):
    """The file names and sizes of the bundles whose contents follow, in this order."""

    sizes: dict[BundleName, Annotated[int, Field(ge=0, le=MAX_BUNDLE_BYTES)]]


def send_bundles(own: str, files: Mapping[str, Sequence[Path]]) -> None:
    """Send each member its files, all at once.

    Raises SlipwayError or OSError for the first member that has failed, after all were tried.
    """
    with ThreadPoolExecutor(len(files) or 1) as pool:
        sent = {node: pool.submit(_send, node, paths) for node, paths in files.items() if paths}
    errors = []
    for node, outcome in sent.items():
        try:
            if isinstance(outcome.exception(), member_streams.UnknownRoute):
                csync2.send_files(own, files[node], [node])
            else:
                outcome.result()
        except (SlipwayError, OSError) as error:
            errors.append(error)
    if errors:
        raise errors[0]


def _send(node: str, paths: Sequence[Path]) -> None:
    if (member := member_streams.find_member(node)) is None:
        raise SlipwayError(f"{node} is not a member of the cluster", code=ErrorCode.NOT_FOUND)
    contents = {path.name: path.read_bytes() for path in paths}
    offer = BundleOffer(sizes={name: len(content) for name, content in contents.items()})
    member_streams.send_stream(member, protocol.FIRMWARE_ROUTE, offer, contents.values())


def store_received_bundle(name: str, content: bytes) -> None:
    """Store another member's file. Raises SlipwayError if it is damaged, or OSError."""
    with lock_firmware(name.partition("@")[0]):
        bundles.write_copy(name, content)
