"""Writes small files on another member, through its libvirt and therefore inside mutual TLS."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from xml.sax.saxutils import escape

from agent.core.errors import TransientError
from agent.node.hypervisor import connect, describe_pool

POOL = "<pool type='dir'><name>{}</name>{}<target><path>{}</path></target></pool>"
KEEP_COW = "<features><cow state='yes'/></features>"
VOLUME = (
    "<volume><name>{}</name><capacity>{}</capacity><target><format type='raw'/>"
    "<permissions><mode>0600</mode></permissions></target></volume>"
)
CHUNK_BYTES = 64 * 1024


def write_file_via_libvirt(uri: str, path: Path, content: bytes) -> None:
    """Replace a file with one that only root reads, and verify its content.

    Raises TransientError.
    """
    with connect(uri) as connection, _pool_at(connection, path.parent) as pool:
        if path.name in pool.listVolumes():
            pool.storageVolLookupByName(path.name).delete(0)
        volume = pool.createXML(VOLUME.format(escape(path.name), len(content)), 0)
        stream = connection.newStream(0)
        volume.upload(stream, 0, len(content), 0)
        sent = 0
        while sent < len(content):
            sent += stream.send(content[sent : sent + CHUNK_BYTES])
        stream.finish()
        stream = connection.newStream(0)
        volume.download(stream, 0, 0, 0)
        arrived = b"".join(iter(lambda: stream.recv(CHUNK_BYTES), b""))
        stream.finish()
    if arrived != content:
        raise TransientError("the file differs after it was copied", where=f"{uri}: {path}")


@contextmanager
def _pool_at(connection: Any, folder: Path) -> Iterator[Any]:
    """libvirt writes files only in pools, and allows only one pool for a folder."""
    known = connection.listAllStoragePools()
    pool = next((each for each in known if describe_pool(each).path == str(folder)), None)
    was_active = pool is not None and pool.isActive()
    if pool is None:
        pool = _create_pool(connection, folder)
    elif was_active:
        pool.refresh(0)
    else:
        pool.create(0)
    try:
        yield pool
    finally:
        if not was_active:
            # It stops the pool, and deletes no file.
            pool.destroy()


def _create_pool(connection: Any, folder: Path) -> Any:
    """Create a transient pool, and its folder if that is missing."""
    import libvirt

    def create(features: str) -> Any:
        xml = POOL.format(f"slipway-{secrets.token_hex(6)}", features, escape(str(folder)))
        return connection.storagePoolCreateXML(xml, libvirt.VIR_STORAGE_POOL_CREATE_WITH_BUILD)

    # By default, libvirt turns off copy-on-write in the folder, and with it btrfs's checksums. On
    # any other file system, it rejects the request to keep them.
    try:
        return create(KEEP_COW)
    except libvirt.libvirtError:
        return create("")
