"""This node's cluster state in /var/lib/slipway/cluster, which only root can read.

Every file is replaced atomically and durably.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from agent.core.errors import TransientError
from agent.core.files import write_atomically
from agent.core.lock import file_lock

STATE = Path("/var/lib/slipway/cluster")


@dataclass(frozen=True)
class ClusterStateDir:
    """The paths of the files below the state directory `root`."""

    root: Path = STATE

    @property
    def authority(self) -> Path:
        """The cluster CA's certificate."""
        return self.root / "authority.crt"

    @property
    def authority_secret(self) -> Path:
        """The CA's certificate and key, which only signers have."""
        return self.root / "authority.pem"

    @property
    def key(self) -> Path:
        """The node's private key."""
        return self.root / "node.key"

    @property
    def certificate(self) -> Path:
        """The node's certificate."""
        return self.root / "node.crt"

    @property
    def serving_key(self) -> Path:
        """The private key of the enrolment endpoint."""
        return self.root / "serving.key"

    @property
    def serving(self) -> Path:
        """The enrolment endpoint's certificate and key."""
        return self.root / "serving.pem"

    @property
    def revoked(self) -> Path:
        """The list of revoked certificates; empty until the first member is removed."""
        return self.root / "revoked.crl"

    @property
    def request(self) -> Path:
        """The join request, including its token, until the node is a member."""
        return self.root / "join.json"

    @property
    def forming(self) -> Path:
        """The kit's ID, from the first start of Corosync until the node is a member."""
        return self.root / "forming"

    @property
    def kit_additions(self) -> Path:
        """The kit's ID, until its cluster has the links and HA that the answer file adds."""
        return self.root / "kit-additions"

    @property
    def pcsd_token(self) -> Path:
        """The token with which other members authenticate to this node's pcsd."""
        return self.root / "pcsd-token"

    @property
    def rotation(self) -> Path:
        """The number of the last token rotation that this node has done."""
        return self.root / "rotation"

    @property
    def member(self) -> Path:
        """This node's name. The file exists once the node has been online as a member."""
        return self.root / "member"

    @property
    def left(self) -> Path:
        """Exists once the node has left a cluster, and keeps it from joining one automatically."""
        return self.root / "left"

    @property
    def quorum_device(self) -> Path:
        """Certificates and key for the quorum device, only while it is being added."""
        return self.root / "qdevice.pem"

    @property
    def earlier(self) -> Path:
        """The files of a previous cluster, kept until a new cluster has accepted this node."""
        return self.root / "earlier"

    @contextmanager
    def alone(self) -> Iterator[None]:
        """Lock the node's membership against other processes. Raises TransientError if it is
        locked.

        If no join is in progress, this completes a `bring_back` that a power loss interrupted.
        """
        self.root.mkdir(mode=0o700, parents=True, exist_ok=True)

        def refuse() -> None:
            raise TransientError("another process is changing this node's membership")

        with file_lock(self.root / "lock", refuse):
            if not self.request.exists():
                self.bring_back()
            yield

    def of_cluster(self) -> tuple[Path, ...]:
        """Return the files that belong to one cluster and are useless in another."""
        given = (self.certificate, self.serving, self.authority, self.authority_secret)
        return (*given, self.revoked, self.pcsd_token, self.rotation, self.forming)

    def set_aside(self) -> None:
        """Move the current cluster's files to `earlier`. Raises OSError.

        If `earlier` exists, the current files are from a failed join, and are deleted instead.
        """
        existing = [path for path in (*self.of_cluster(), self.member) if path.exists()]
        if not self.earlier.is_dir():
            # The rename moves all files at once, even if the power fails.
            shutil.rmtree(self._unfinished, ignore_errors=True)
            self._unfinished.mkdir(mode=0o700)
            for path in existing:
                os.link(path, self._unfinished / path.name)
            self._unfinished.rename(self.earlier)
        for path in existing:
            path.unlink()

    def bring_back(self) -> None:
        """Undo `set_aside`. Raises OSError."""
        if self.earlier.is_dir():
            for path in self.earlier.iterdir():
                (self.root / path.name).unlink(missing_ok=True)
                os.link(path, self.root / path.name)
            self.forget_earlier()

    def forget_earlier(self) -> None:
        """Delete the files of the previous cluster. Raises OSError."""
        if self.earlier.is_dir():
            shutil.rmtree(self._unfinished, ignore_errors=True)
            self.earlier.rename(self._unfinished)
            shutil.rmtree(self._unfinished)

    @property
    def _unfinished(self) -> Path:
        """The temporary name of `earlier` while it is created or deleted."""
        return self.root / "earlier.part"

    def read(self, path: Path) -> str | None:
        """Return a file's text, or None if it does not exist. Raises OSError."""
        try:
            return path.read_text()
        except FileNotFoundError:
            return None

    def write(self, path: Path, text: str, *, secret: bool = True) -> None:
        """Replace a file durably. Raises OSError."""
        self.root.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(path, text, mode=0o600 if secret else 0o644)
