"""A disk that nodes share. It has a way to each of its own, which stays when cables are cut."""

from __future__ import annotations

import subprocess
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from image.tryout.wait import wait_until
from tests.cluster.node import Node

SOCKET = "/var/lib/nas"


@contextmanager
def shared(image: Path, nodes: Iterable[Node]) -> Iterator[None]:
    """Each node has a raw image at SOCKET, by NBD, while the context lasts."""
    source = f"driver=raw,file.driver=file,file.locking=off,file.filename={image}"
    with ExitStack() as stack:
        for node in nodes:
            socket = node.root / SOCKET.lstrip("/")
            argv = ["qemu-nbd", "--persistent", "--socket", str(socket), "--image-opts", source]
            stack.callback(stack.enter_context(subprocess.Popen(argv)).terminate)
            wait_until(lambda at=socket: at.exists() or None, 300, "the disk", where=str(socket))
            socket.chmod(0o666)
        yield
