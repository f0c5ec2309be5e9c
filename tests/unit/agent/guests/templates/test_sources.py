"""The forms of catalogues, and what each proves."""

from __future__ import annotations

import gzip
from collections.abc import Iterator
from typing import Any

import pytest

from agent.core.http_client import HttpError
from agent.core.http_download import Downloader
from agent.guests.templates import aplinfo, sha256sums, simplestreams
from agent.guests.templates.catalogue import TemplateError, find_template
from agent.guests.templates.fetch import TemplateFetcher
from agent.guests.templates.sources import read_catalogue
from agent.guests.templates.store import TemplateStore
from agent.node.config import TemplateSource
from tests.places import DATA
from tests.unit.agent.guests.templates.catalogues import DIGEST, ROOT, images, streams
from tests.unit.agent.guests.templates.conftest import QUICK
from tests.unit.agent.guests.templates.server import Files, serving

__all__ = ["streams"]


def test_simplestreams(streams: TemplateSource, store: TemplateStore) -> None:
    (template,) = read_catalogue(streams, Downloader(streams.ca))
    assert template.names[0] == "debian/13/amd64"
    assert "debian/trixie/default/amd64" in template.names
    assert (template.version, template.size_bytes) == ("20251101_05:24", len(ROOT))
    fetched = TemplateFetcher(store, [streams], patience=QUICK).fetch("debian/trixie")
    assert fetched.path.read_bytes() == ROOT
    assert fetched.path.name == "amd64.tar.xz"


@pytest.mark.parametrize("difference", [-1, 1])
def test_simplestreams_with_a_wrong_size(
    streams: TemplateSource, server: Files, store: TemplateStore, difference: int
) -> None:
    server.content["streams/v1/images.json"] = images(size=len(ROOT) + difference)
    with pytest.raises(TemplateError, match="cannot be fetched") as caught:
        TemplateFetcher(store, [streams], patience=QUICK).fetch("debian/13")
    assert "bytes, the catalogue says" in str(caught.value)
    assert store.entries() == ()


def test_simplestreams_know_that_a_file_is_cut_without_its_length(
    streams: TemplateSource, server: Files, store: TemplateStore
) -> None:
    server.lengths = False
    server.cut_every = len(ROOT) // 2
    assert (
        TemplateFetcher(store, [streams], patience=QUICK).fetch("debian/13").path.read_bytes()
        == ROOT
    )


def test_simplestreams_needs_a_trusted_server(streams: TemplateSource) -> None:
    with pytest.raises(HttpError, match="certificate is not trusted"):
        read_catalogue(streams, Downloader(patience=QUICK))


@pytest.mark.parametrize("document", [b"", b"{}", b"<html>", b'{"index": {"a": 1}}'])
def test_what_is_no_index(streams: TemplateSource, server: Files, document: bytes) -> None:
    server.content["streams/v1/index.json"] = document
    with pytest.raises(TemplateError, match="invalid simplestreams index"):
        read_catalogue(streams, Downloader(streams.ca))


def test_images_without_a_root_archive() -> None:
    assert simplestreams.parse_templates(images(ftype="squashfs"), "https://x", "x") == ()
    assert simplestreams.parse_templates(images(path="root.zip"), "https://x", "x") == ()


# Signed once with two keys that nobody has any more.
RECORDED = DATA / "templates"
APLINFO = (RECORDED / "aplinfo.dat").read_bytes()
OWN_KEY, OTHER_KEY = ((RECORDED / f"{name}-key.asc").read_text() for name in ("own", "other"))


def signature(name: str, who: str) -> bytes:
    """The signature of a file of the test data, by the source's key or another."""
    return (RECORDED / f"{name}.{who}.asc").read_bytes()


@pytest.fixture
def appliances() -> Iterator[tuple[Files, TemplateSource]]:
    """A server without TLS: the signature is the proof."""
    with serving() as files:
        files.content["images/aplinfo.dat.gz"] = gzip.compress(APLINFO)
        files.content["images/aplinfo.dat.asc"] = signature("aplinfo.dat", "own")
        files.content["images/system/debian-13-standard_13.1-2_amd64.tar.zst"] = ROOT
        url = f"{files.address}/images/aplinfo.dat.gz"
        yield files, TemplateSource(name="apl", kind="aplinfo", url=url, keyring=OWN_KEY)


def test_aplinfo(appliances: tuple[Files, TemplateSource], store: TemplateStore) -> None:
    _, source = appliances
    (template,) = read_catalogue(source, Downloader())
    assert template.names == (
        "debian-13-standard/amd64",
        "debian-13-standard/13.1-2/amd64",
        "debian/13/amd64",
    )
    assert TemplateFetcher(store, [source]).fetch("debian/13").path.read_bytes() == ROOT


def test_aplinfo_with_a_wrong_file(
    appliances: tuple[Files, TemplateSource], store: TemplateStore
) -> None:
    files, source = appliances
    files.content["images/system/debian-13-standard_13.1-2_amd64.tar.zst"] = ROOT[::-1]
    with pytest.raises(TemplateError, match="cannot be fetched") as caught:
        TemplateFetcher(store, [source], patience=QUICK).fetch("debian/13")
    assert "the file's sha512 is" in str(caught.value)


def test_somebody_elses_signature(
    appliances: tuple[Files, TemplateSource],
) -> None:
    files, source = appliances
    files.content["images/aplinfo.dat.asc"] = signature("aplinfo.dat", "other")
    with pytest.raises(TemplateError, match="signature verification failed"):
        read_catalogue(source, Downloader())


def test_a_replaced_index_is_refused(appliances: tuple[Files, TemplateSource]) -> None:
    files, source = appliances
    changed = APLINFO.replace(b"13.1-2", b"13.1-3")
    files.content["images/aplinfo.dat.gz"] = gzip.compress(changed)
    with pytest.raises(TemplateError, match="signature verification failed"):
        read_catalogue(source, Downloader())


def test_an_index_that_would_fill_the_memory() -> None:
    with pytest.raises(TemplateError, match="larger than 1000 bytes"):
        aplinfo.decompress_index(gzip.compress(bytes(100_000)), 1000, "x")
    with pytest.raises(TemplateError, match="cannot be unpacked"):
        aplinfo.decompress_index(gzip.compress(b"x")[:-5], 1000, "x")


def test_a_signed_folder_without_tls(store: TemplateStore) -> None:
    with serving() as files:
        files.content["t/SHA256SUMS"] = (RECORDED / "SHA256SUMS").read_bytes()
        files.content["t/SHA256SUMS.asc"] = signature("SHA256SUMS", "own")
        files.content["t/debian/13/amd64.tar.xz"] = ROOT
        own = TemplateSource(
            name="own", kind="directory", url=f"{files.address}/t/", keyring=OWN_KEY
        )
        assert TemplateFetcher(store, [own]).fetch("debian/13").path.read_bytes() == ROOT
        other = own.model_copy(update={"keyring": OTHER_KEY})
        with pytest.raises(TemplateError, match="signature verification failed"):
            read_catalogue(other, Downloader())


@pytest.mark.parametrize("kind", ["simplestreams", "directory", "aplinfo"])
def test_nothing_is_believed_without_a_proof(kind: Any) -> None:
    source = TemplateSource(name="own", kind=kind, url="http://localhost:1/")
    with pytest.raises(TemplateError, match="cannot be authenticated|no keyring"):
        read_catalogue(source, Downloader(patience=QUICK))


def test_sums_that_lead_out_of_the_folder() -> None:
    lines = "".join(
        f"{DIGEST}  {path}\n"
        for path in (
            "../x.tar",
            "/etc/x.tar",
            "a/../../x.tar",
            ".hidden/x.tar",
            "ok/x.tar",
            "a.txt",
        )
    )
    assert sha256sums.parse(lines, "x") == {"ok/x.tar": DIGEST}
    with pytest.raises(TemplateError, match="invalid line in SHA256SUMS"):
        sha256sums.parse("<html>\n", "x")


def test_names() -> None:
    templates = sha256sums.parse_templates(f"{DIGEST}  debian/13/amd64.tar.zst\n", "/srv")
    assert (
        find_template(templates, "debian/13")
        == find_template(templates, "debian/13/amd64")
        == templates[0]
    )
    assert find_template(templates, "debian/1") is None
    for name in ("", "../x", "/x", "a//b", ".x", "a b", "x" * 300):
        with pytest.raises(TemplateError, match="invalid template name"):
            find_template(templates, name)
