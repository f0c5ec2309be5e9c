"""Finds the cloud image or ISO from which a VM is created."""

from __future__ import annotations

import shlex
from pathlib import Path

from agent.core.lock import file_lock
from agent.core.process import run
from agent.guests.images import store, transfer
from agent.guests.images.compression import SUFFIXES, remove_suffix
from agent.guests.images.formats import (
    DiskImage,
    ImageError,
    inspect_image,
    is_iso,
    require_regular_file,
)
from agent.node.hypervisor import AS_QEMU_USER

LOCKS = Path("/run/lock/slipway-images")


def obtain_cloud_image(reference: str, checksum: str = "", *, dry_run: bool = False) -> DiskImage:
    """Return a verified cloud image, after downloading it if needed. Raises SlipwayError, OSError.

    `reference` is an absolute path, a URL, a stored image ([STORAGE:]NAME), or a name in the
    template sources. A dry run downloads nothing; if the image is missing, its size is 0.
    """
    digests = transfer.parse_checksum(checksum)
    if reference.startswith("/"):
        path = Path(reference)
        require_regular_file(path)
    elif "/" not in reference and (stored := store.search_image(reference)):
        path = stored.path
    else:
        path = _download_once(reference, checksum, dry_run)
        if dry_run and not path.exists():
            return DiskImage(path, "qcow2", 0)
        # The download has been verified, and may have been decompressed since.
        digests = () if reference.endswith(SUFFIXES) else digests
    transfer.verify_checksums(path, transfer.Origin(str(path), digests))
    if store.classify_name(path.name) == "archive":
        hint = f"Run: slipway guest import {shlex.quote(str(path))}"
        raise ImageError("the file is a whole guest, not a cloud image", hint=hint, field="image")
    if is_iso(path):
        raise ImageError(
            "the file is an ISO, not a cloud image",
            where=reference,
            hint="use --iso",
            field="image",
        )
    return inspect_image(path)


def find_iso(reference: str) -> Path:
    """Return the path of an ISO: an absolute path, or [STORAGE:]NAME. Raises SlipwayError."""
    path = Path(reference) if reference.startswith("/") else store.find_image(reference).path
    require_regular_file(path)
    if not is_iso(path):
        raise ImageError("the file is not an ISO", where=reference, field="isos")
    # libvirt gives the file to QEMU's user, but not the directories above it.
    search = (*AS_QEMU_USER, "test", "-e")
    if reference.startswith("/") and run([*search, path], check=False).status:
        raise ImageError(
            "QEMU may not enter the directory of this ISO",
            where=reference,
            hint=f"copy it into a storage: slipway image upload {shlex.quote(reference)}",
        )
    return path


def _download_once(reference: str, checksum: str, dry_run: bool) -> Path:
    origin = None
    if "://" in reference:
        name, origin = transfer.describe_url(reference, checksum)
        # Servers publish new versions under the same name.
        name = f"{origin.digests[0][1][:12]}-{remove_suffix(name)}"
    else:
        name = transfer.name_source_image(reference)
    path = store.locate_image(store.DEFAULT_STORAGE, name)
    if store.classify_name(name) == "iso":
        raise ImageError(
            "the file is an ISO, not a cloud image",
            where=reference,
            hint="use --iso",
            field="image",
        )
    if path.exists():
        return path
    if copies := [image for image in store.list_images() if image.name == name]:
        return copies[0].path
    origin = origin or transfer.search_sources(reference)
    if not dry_run:
        with file_lock(LOCKS / name):
            if not path.exists():
                transfer.transfer_image(origin, path)
    return path
