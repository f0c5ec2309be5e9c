"""Writes a VM's cloud-init seed. As part of libvirt's hook, it never calls libvirt."""

from __future__ import annotations

import os
from pathlib import Path
from tempfile import TemporaryDirectory
from uuid import UUID

from agent.core.process import run
from agent.guest_model.cloud_init import read_cloud_init, render_seed
from agent.guest_model.vm import SEED_FOLDER, Vm, get_seed_path

TIMEOUT_SECONDS = 60
TIMESTAMP = 1_000_000_000


def write_seed(vm: Vm) -> None:
    """Write the seed if the VM uses cloud-init. Raises SlipwayError or OSError.

    Every node writes the same bytes, so the medium does not change when the VM migrates.
    """
    settings = read_cloud_init(vm)
    if settings is None:
        return
    SEED_FOLDER.mkdir(parents=True, exist_ok=True)
    # QEMU's user must be able to pass through. libvirt gives it the file.
    SEED_FOLDER.chmod(0o711)
    with TemporaryDirectory(dir=SEED_FOLDER) as folder:
        files, image = Path(folder, "files"), Path(folder, "seed.iso")
        files.mkdir()
        for name, text in render_seed(vm, settings).items():
            (files / name).write_text(text, encoding="utf-8")
        for path in (*files.iterdir(), files):
            os.utime(path, (TIMESTAMP, TIMESTAMP))
        options = ("-quiet", "-volid", "cidata", "-joliet", "-rational-rock")
        argv = ("xorrisofs", *options, "-output", image, files)
        run(argv, env={"SOURCE_DATE_EPOCH": str(TIMESTAMP)}, timeout=TIMEOUT_SECONDS)
        image.chmod(0o600)
        image.replace(get_seed_path(str(UUID(vm.uuid))))
