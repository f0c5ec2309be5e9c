"""Catalogues of templates."""

from __future__ import annotations

import hashlib
import json
from pathlib import Path
from typing import Any

import pytest

from agent.node.config import TemplateSource
from tests.unit.agent.guests.templates.server import Files

ROOT = b"root file system" * 999
DIGEST = hashlib.sha256(ROOT).hexdigest()
PATH = "images/debian/trixie/amd64/default/20251101_05:24/rootfs.tar.xz"


def index() -> bytes:
    entry = {"datatype": "image-downloads", "path": "streams/v1/images.json", "products": []}
    other = {"datatype": "other", "path": "streams/v1/missing.json"}
    return json.dumps({"format": "index:1.0", "index": {"images": entry, "x": other}}).encode()


def images(**item: Any) -> bytes:
    newest = {"ftype": "root.tar.xz", "path": PATH, "size": len(ROOT), "sha256": DIGEST, **item}
    product = {
        "aliases": "debian/13/default,debian/13,debian/trixie/default,debian/trixie",
        "arch": "amd64",
        "os": "Debian",
        "release": "trixie",
        "release_title": "trixie",
        "variant": "default",
        "requirements": {},
        "versions": {
            "20251031_05:24": {"items": {"root.tar.xz": {**newest, "sha256": "0" * 64}}},
            "20251101_05:24": {
                "items": {
                    "incus.tar.xz": {"ftype": "incus.tar.xz", "path": "meta", "sha256": "1" * 64},
                    "root.squashfs": {"ftype": "squashfs", "path": "root", "sha256": "2" * 64},
                    "root.tar.xz": newest,
                }
            },
        },
    }
    products = {"debian:trixie:amd64:default": product}
    return json.dumps(
        {"content_id": "images", "format": "products:1.0", "products": products}
    ).encode()


@pytest.fixture
def streams(server: Files, certificate: Path) -> TemplateSource:
    server.content["streams/v1/index.json"] = index()
    server.content["streams/v1/images.json"] = images()
    server.content[PATH.replace(":", "%3A")] = server.content[PATH] = ROOT
    ca = Path(f"{certificate}.crt").read_text()
    return TemplateSource(name="lxc", kind="simplestreams", url=f"{server.address}/", ca=ca)
