"""The files on the installation medium, and their verification.

The medium may be a netboot tree on an HTTP server. In that case the initrd has downloaded and
verified the live system, and the other files are downloaded on demand.
"""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Callable, Collection, Iterable
from pathlib import Path

from pydantic import BaseModel, ConfigDict, ValidationError

from agent.core.errors import SlipwayError
from agent.core.http_client import HttpError, RetryPolicy, TransientHttpError
from agent.core.http_download import Downloader
from agent.core.urls import mask_secrets
from installer.core.kernel_cmdline import CMDLINE_PATH, find_kernel_parameter
from installer.inventory.disks import LIVE_MEDIUM_MOUNT_POINT

log = logging.getLogger(__name__)

# These are long enough for a server that is restarting or serving a whole rack.
DOWNLOAD_RETRIES, DOWNLOAD_TIMEOUT = RetryPolicy(total=600, attempt=600), (10, 60)
# Written by the builder into the live system.
MANIFEST_PATH = Path("/usr/lib/slipway/medium.json")
MEDIUM_DIR = Path(LIVE_MEDIUM_MOUNT_POINT)
NODE_IMAGE = "node.squashfs"
KERNEL, INITRD = "vmlinuz", "initrd.img"
ZFS_IMAGE = "zfs.squashfs"
CEPH_IMAGE = "ceph.squashfs"
# A node with both layers gets Ceph's, then that of ZFS, and then this one, which reconciles them.
ZFS_CEPH_IMAGE = "zfs-ceph.squashfs"
TEMPLATE_IMAGE = "debian-template.squashfs"
# live-boot stacks the images in /live, in the order of their names.
PATHS_ON_MEDIUM = {
    KERNEL: "live/vmlinuz",
    INITRD: "live/initrd.img",
    NODE_IMAGE: "live/10-node.squashfs",
    ZFS_IMAGE: "layers/zfs.squashfs",
    CEPH_IMAGE: "layers/ceph.squashfs",
    ZFS_CEPH_IMAGE: "layers/zfs-ceph.squashfs",
    TEMPLATE_IMAGE: "layers/debian-template.squashfs",
}
CHUNK_BYTES = 1 << 20
# The kernel parameter that holds the URL of a netboot tree.
NETBOOT_URL_PARAMETER = "slipway.medium"


class MediumFile(BaseModel):
    """Size and SHA-256 of a file on the medium. For an image, also its total unpacked size."""

    model_config = ConfigDict(frozen=True)
    size_bytes: int
    sha256: str
    unpacked_bytes: int = 0


class MediumManifest(BaseModel):
    """The builder's manifest of the medium. `source` is the URL of a netboot tree, or empty."""

    model_config = ConfigDict(frozen=True)
    version: str
    kernel_version: str
    files: dict[str, MediumFile]
    folder: Path = MEDIUM_DIR
    source: str = ""

    def path(self, name: str) -> Path:
        """Return the local path of one of the medium's files."""
        return self.folder / PATHS_ON_MEDIUM[name]

    def verify(
        self, progress: Callable[[int, int], None], names: Collection[str] | None = None
    ) -> None:
        """Verify the files' digests. Of a netboot tree, only downloaded files are verified.

        Args:
            progress: Called with the bytes done and the total bytes.
            names: The files to verify. The default is all files.

        Raises:
            SlipwayError: A digest differs.
        """
        files = {
            name: file
            for name, file in self.files.items()
            if (names is None or name in names) and (not self.source or self.path(name).exists())
        }
        total = sum(file.size_bytes for file in files.values())
        done = 0
        for name, file in files.items():
            digest = hashlib.sha256()
            with self.path(name).open("rb") as stream:
                while chunk := stream.read(CHUNK_BYTES):
                    digest.update(chunk)
                    done += len(chunk)
                    progress(done, total)
            if digest.hexdigest() != file.sha256:
                raise SlipwayError(
                    "the installation medium is damaged: the file's SHA-256 is "
                    f"{digest.hexdigest()}, {file.sha256} was expected",
                    where=str(self.path(name)),
                    hint="compare the ISO with SHA256SUMS and write the medium again; "
                    "no disk was changed",
                )

    def require(self, names: Collection[str]) -> None:
        """Raise SlipwayError if the names include an optional layer that the medium lacks."""
        if ZFS_IMAGE in names and ZFS_IMAGE not in self.files:
            raise SlipwayError(
                "this installation medium was built without ZFS; no disk was changed",
                hint="Choose another file system, or build the medium again without --without-zfs.",
            )
        if CEPH_IMAGE in names and CEPH_IMAGE not in self.files:
            raise SlipwayError(
                "this installation medium was built without Ceph; no disk was changed",
                hint='Remove the entry with layout = "ceph", or boot the medium of a stack that '
                "has the roles hypervisor and cluster.",
            )

    def obtain(self, names: Iterable[str]) -> None:
        """Download and verify the files that are missing after a netboot. Raises SlipwayError."""
        for name in names:
            if self.source and not self.path(name).exists():
                self._fetch(name)

    def _fetch(self, name: str) -> None:
        url, path = f"{self.source}/{PATHS_ON_MEDIUM[name]}", self.path(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        part = path.with_name(f"{path.name}.part")
        try:
            found = _download(url, part)
        except HttpError as error:
            raise SlipwayError(
                f"the file cannot be downloaded: {error.message}",
                where=url,
                hint="No disk was changed.",
            ) from None
        except OSError as error:
            part.unlink(missing_ok=True)
            raise SlipwayError(
                f"the file cannot be kept in memory: {error.strerror}; no disk was changed",
                where=url,
            ) from None
        if found != self.files[name].sha256:
            part.unlink()
            raise SlipwayError(
                f"the file's SHA-256 is {found}, {self.files[name].sha256} was expected",
                where=url,
                hint="The server has the files of another build: reboot this host. "
                "No disk was changed.",
            )
        part.rename(path)


def _download(url: str, path: Path) -> str:
    """Download a file, and return its SHA-256. Raises HttpError or OSError."""

    def retrying(reason: TransientHttpError, wait: float) -> None:
        log.warning("%s: %s; trying again in %.1f s", mask_secrets(url), reason, wait)

    web = Downloader(patience=DOWNLOAD_RETRIES, timeout=DOWNLOAD_TIMEOUT, retrying=retrying)
    path.unlink(missing_ok=True)
    web.download(url, path)
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def read_medium_manifest(
    path: Path = MANIFEST_PATH, command_line: Path = CMDLINE_PATH
) -> MediumManifest:
    """Read the medium's manifest. Raises SlipwayError outside the live system."""
    source = find_kernel_parameter(
        command_line.read_text(errors="replace"), NETBOOT_URL_PARAMETER
    ).rstrip("/")
    try:
        return MediumManifest.model_validate_json(path.read_text()).model_copy(
            update={"source": source}
        )
    except OSError as error:
        raise SlipwayError(
            "this is not a Slipway installation medium", where=str(path), hint=error.strerror
        ) from error
    except ValidationError as error:
        raise SlipwayError(f"the description of the medium is damaged: {error}") from error
