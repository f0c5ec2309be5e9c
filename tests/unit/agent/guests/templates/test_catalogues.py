"""Wrong fields of a catalogue never reach a path or a terminal; names give the right release."""

import configparser
import json
import tracemalloc

import pytest

from agent.core.http_client import HttpError
from agent.core.http_download import Downloader
from agent.core.template import TEMPLATES
from agent.guests.templates import aplinfo, simplestreams, sources
from agent.guests.templates.catalogue import TemplateError, find_template
from agent.guests.templates.fetch import TemplateFetcher
from agent.guests.templates.store import STORE_DIR
from tests.unit.agent.guests.templates.catalogues import images, streams
from tests.unit.agent.guests.templates.conftest import QUICK

__all__ = ["streams"]

SYSTEMS = (
    ("rockylinux-10-default", "20251001", "rockylinux"),
    ("rockylinux-9-default", "20251101", "rockylinux"),
    ("alpine-3.9-default", "20190224", "alpine"),
    ("alpine-3.22-default", "20250601", "alpine"),
    ("centos-9-stream-default", "20240828", "centos"),
    ("gentoo-current-openrc", "20250508", "gentoo"),
    ("archlinux-base", "20240911-1", "archlinux"),
    ("debian-13-standard", "13.10-1", "debian-13"),
    ("debian-13-standard", "13.9-1", "debian-13"),
)


def stanza(package, version, system, **changed):
    fields = {"Package": package, "Version": version, "OS": system, "Type": "lxc"}
    fields |= {"Section": "system", "Architecture": "amd64", "sha512sum": "a" * 128}
    fields |= {"Location": f"{package}_{version}.tar.xz", **changed}
    return "".join(f"{name}: {value}\n" for name, value in fields.items())


def parse(*stanzas):
    return aplinfo.parse_templates("\n".join(stanzas).encode(), "https://example.org/aplinfo.dat")


@pytest.mark.parametrize("order", [1, -1])
def test_a_name_gives_its_release_or_the_newest(order):
    found = parse(*(stanza(*each) for each in SYSTEMS[::order]))
    expected = {
        "rockylinux/9": "20251101",
        "rockylinux": "20251001",
        "alpine/3.9": "20190224",
        "alpine": "20250601",
        "centos/9": "20240828",
        "gentoo/current": "20250508",
        "archlinux": "20240911-1",
        "debian/13": "13.10-1",
        "debian-13-standard/13.9-1": "13.9-1",
    }
    assert {name: find_template(found, name).version for name in expected} == expected


@pytest.mark.parametrize(
    "changed",
    [
        {"sha512sum": "../outside"},
        {"sha512sum": "a" * 64},
        {"Location": "file:///srv/other.tar"},
        {"Location": "other:/srv/other.tar"},
        {"Location": "https://[/other.tar"},
        {"Location": "a\x1b[2J.tar"},
        {"Architecture": "../.."},
    ],
)
def test_a_wrong_stanza_is_left_out(changed):
    found = parse(stanza(*SYSTEMS[0], **changed), stanza(*SYSTEMS[1]))
    assert [each.version for each in found] == ["20251101"]


@pytest.mark.parametrize("relative", [False, True])
def test_a_digest_is_never_a_path(streams, server, store, tmp_path, relative):
    outside = tmp_path / "outside"
    outside.write_text("precious")
    digest = "../../outside" if relative else str(outside)
    server.content["streams/v1/images.json"] = images(sha256=digest)
    with pytest.raises(TemplateError):
        TemplateFetcher(store, [streams], patience=QUICK).fetch("debian/13")
    assert outside.read_text() == "precious"
    with pytest.raises(TemplateError, match="invalid template digest"), store.partial(digest):
        pass
    with pytest.raises(TemplateError, match="invalid template name"):
        store.keep("../kept", ".tar", outside)


def test_names_and_versions_have_no_control_characters():
    document = json.loads(images())
    (product,) = document["products"].values()
    product["aliases"] = "debian/\x1b]0;title\x07,../debian"
    product["versions"]["3\x1b[2J\u202e"] = product["versions"]["20251101_05:24"]
    (found,) = simplestreams.parse_templates(
        json.dumps(document).encode(), "https://example.org", "x"
    )
    assert (found.names, found.version) == (("debian/trixie/amd64",), r"3\x1b[2J\u202e")


def test_an_index_has_a_limited_number_of_lists(streams, server):
    entry = {"datatype": "image-downloads", "path": "streams/v1/images.json"}
    index = dict.fromkeys(range(sources.MAX_PRODUCT_LISTS + 1), entry)
    server.content["streams/v1/index.json"] = json.dumps({"index": index}).encode()
    with pytest.raises(TemplateError, match="more than 16 image lists"):
        sources.read_catalogue(streams, Downloader(streams.ca))


def test_an_oversized_catalogue_is_not_copied_for_each_chunk(streams, server):
    """Copying takes quadratic time. It also doubles the peak memory, which needs no clock."""
    limit = 8 << 20
    server.content["large"] = bytes(limit + 1)
    tracemalloc.start()
    try:
        with pytest.raises(HttpError, match=f"larger than {limit} bytes"):
            Downloader(streams.ca).read(f"{server.address}/large", limit)
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert peak < 1.5 * limit


def test_the_service_writes_only_to_the_store():
    unit = configparser.ConfigParser()
    unit.read(TEMPLATES / "package/usr/lib/systemd/system/slipway-templates.service")
    service = unit["Service"]
    assert (service["ProtectSystem"], service["ReadWritePaths"]) == ("strict", str(STORE_DIR))
