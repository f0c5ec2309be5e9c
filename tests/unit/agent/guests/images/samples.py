"""Inputs and helpers that several modules share."""

from __future__ import annotations

import random

from agent.core.process import run

CONTENT = random.Random(1).randbytes(1 << 20)


def make_image(path, image_format="qcow2", options="", content=CONTENT):
    raw = path.with_suffix(".source")
    raw.write_bytes(content)
    run(["qemu-img", "convert", "-fraw", f"-O{image_format}", *options.split(), raw, path])
    raw.unlink()
    return path


ISO = bytes(0x8001) + b"CD001".ljust(2047, b"\0")
