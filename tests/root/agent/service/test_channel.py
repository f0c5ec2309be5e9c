"""Reports, templates and firmware state travel over the members' service, and reach nobody else."""

import os
import shutil
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest

from agent.cluster.paths import COPIES
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.core.process import run
from agent.guest_model.firmware import VARIABLES
from agent.guests.templates.fetch import TemplateFetcher
from agent.guests.templates.peer_source import list_peer_sources
from agent.guests.templates.store import TemplateStore
from agent.lifecycle.upgrade import releases
from agent.monitoring.overview import transport
from agent.ownership import bundles, firmware_transfer
from agent.ownership.bundles import BundleVersion
from agent.ownership.firmware_transfer import BundleOffer, send_bundles
from agent.runtime.dispatch import client, member_streams, protocol
from image.core.site_keys import SiteKeys
from image.packaging.metapackage import Metapackage, build_metapackage
from image.packaging.repository import build_release
from tests.places import TOP
from tests.root.agent.service.clients import NOBODY, connect_as

NAME = "debian/13/amd64"
pytestmark = pytest.mark.usefixtures("service")


def get(connection, path, **headers):
    with client.open_document(connection, path, 60, headers) as response:
        return response.status, response.read()


@pytest.fixture
def connect_as_stranger(service, tmp_path):
    """Its certificate is valid, but the cluster has no such member."""
    folder = ClusterStateDir(tmp_path / "stranger")
    service.enrol("node9", folder)
    return lambda: client.connect_to_member("node1", ["127.0.0.1"], folder)


@pytest.mark.parametrize("host", [transport.THIS_NODE, "node1"])
def test_root_and_members_get_reports(host):
    report = transport.fetch(host, "events")
    assert (report.error, list(report.parts)) == ("", ["events"])


@pytest.mark.parametrize("host", ["node2", "node9"])
def test_a_node_that_is_missing_or_has_another_name_does_not_respond(host):
    assert transport.fetch(host, "node").error == "does not respond"


def test_nobody_else_gets_reports(connect_as_stranger):
    for connection in (connect_as(NOBODY), connect_as(NOBODY, "sudo"), connect_as_stranger()):
        assert get(connection, "/node") == (403, b"")


@pytest.fixture
def template():
    store = TemplateStore()
    file = store.prepare_partial_folder() / "new"
    file.write_bytes(os.urandom(20 << 20))
    yield store.keep(NAME, ".tar.xz", file)
    shutil.rmtree(store.folder)


@pytest.mark.parametrize("have", [0, 5 << 20])
def test_a_template_is_fetched_past_a_dead_member_and_resumed(template, tmp_path, have):
    store, seen = TemplateStore(tmp_path), []
    with store.partial(template.sha256) as begun:
        begun.write_bytes(template.path.read_bytes()[:have])
    sources = list_peer_sources(own="node3")[::-1]
    fetcher = TemplateFetcher(store, sources, progress=lambda _, *done: seen.append(done))
    assert fetcher.fetch(NAME).sha256 == template.sha256
    assert have < seen[0][0] < have + (1 << 20) and seen[-1] == (20 << 20, 20 << 20)


def test_only_members_get_templates_and_no_other_files(template, connect_as_stranger):
    route = protocol.TEMPLATE_ROUTE
    member = partial(client.connect_to_member, "node1", ["127.0.0.1"])
    assert template.sha256.encode() in get(member(), f"{route}SHA256SUMS")[1]
    assert get(member(), f"{route}SHA256SUMS", Range="bytes=9999-") == (416, b"")
    for connection in (connect_as(NOBODY, "sudo"), connect_as_stranger()):
        assert get(connection, f"{route}SHA256SUMS") == (403, b"")
    (TemplateStore().folder / "link").symlink_to(ClusterStateDir().key)
    for path in ("../cluster/member", "%2e%2e/cluster/member", "/etc/group", "link", "%00", ""):
        assert get(member(), route + path) == (404, b"")


def test_apt_gets_the_needed_packages_of_a_members_release(tmp_path, monkeypatch):
    keys = SiteKeys(tmp_path / "keys")
    keys.make()
    names = (releases.NODE, "unneeded")
    debs = [
        build_metapackage(Metapackage(x, "1.0+1", "a"), ["libc6"], TOP, tmp_path) for x in names
    ]
    build_release("1.0", debs, keys, tmp_path)
    source = releases.share_release(tmp_path / "repository/1.0", "127.0.0.1")
    Path("/etc/apt/site.asc").write_text(keys.packages.read_text())
    monkeypatch.setattr(releases, "SITE_KEY", Path("/etc/apt/site.asc"))
    monkeypatch.setattr(releases, "COPIED", tmp_path / "copied")
    (tmp_path / "cache/archives").mkdir(parents=True)
    monkeypatch.setattr(releases, "APT", (*releases.APT, f"--option=Dir::Cache={tmp_path}/cache"))
    shared = releases.SHARED / "1.0/pool" / debs[0].name
    # From here on, this process is a member that does not have the release.
    monkeypatch.setattr(releases, "SHARED", tmp_path / "none")
    assert releases.simulate("1.0", source, zfs=False).offered == "1.0+1"
    shared.write_bytes(bytes(shared.stat().st_size))
    with pytest.raises(SlipwayError, match="Hash Sum mismatch"):
        releases.download_release("1.0", source, zfs=False)
    shutil.copy(debs[0], shared)
    releases.download_release("1.0", source, zfs=False)
    assert [path.name for path in releases.COPIED.rglob("*.deb")] == [debs[0].name]
    run([*releases.APT, "--yes", "--download-only", "install", releases.NODE])
    releases.disable_release_apt_source()
    assert not releases.COPIED.exists()


@pytest.fixture
def write_bundle(tmp_path, monkeypatch):
    """This process writes bundles to a folder of its own, as another member does."""
    monkeypatch.setattr(bundles, "COPIES", tmp_path)

    def write(key, number):
        state = {VARIABLES: os.urandom(3 << 20)}
        return bundles.write_bundle(key, "node2", "uuid", BundleVersion(1, number), state).path

    yield write
    with suppress(FileNotFoundError):
        shutil.rmtree(COPIES)


def test_large_firmware_state_arrives_although_another_member_is_dead(write_bundle):
    paths = [write_bundle("vm-a", 1), write_bundle("vm-b", 1)]
    with pytest.raises(SlipwayError, match="node2 does not respond"):
        send_bundles("node3", {"node2": paths, "node1": paths})
    for path in paths:
        assert (COPIES / path.name).read_bytes() == path.read_bytes()
        assert (COPIES / path.name).stat().st_mode & 0o777 == 0o600


def test_older_damaged_or_partial_state_replaces_nothing(write_bundle):
    path = write_bundle("vm-a", 2)
    send_bundles("node2", {"node1": [path]})
    kept = path.read_bytes()
    send_bundles("node2", {"node1": [write_bundle("vm-a", 1)]})
    newer = write_bundle("vm-a", 3).read_bytes()
    path.write_bytes(newer[:-9])
    with pytest.raises(SlipwayError, match="damaged"):
        send_bundles("node2", {"node1": [path, other := write_bundle("vm-b", 1)]})
    assert (COPIES / path.name).read_bytes() == kept and (COPIES / other.name).exists()


class UncheckedOffer(Request):
    sizes: dict[str, int]


def send_offer(offer):
    node = member_streams.find_member("node1")
    member_streams.send_stream(node, protocol.FIRMWARE_ROUTE, offer, [])


@pytest.mark.parametrize(
    "sizes", [{"../a@b.firmware": 1}, {"vm-a.xml": 1}, {"a@b.firmware": 1 << 40}]
)
def test_only_bundles_can_be_sent(sizes):
    with pytest.raises(SlipwayError) as raised:
        send_offer(UncheckedOffer(sizes=sizes))
    assert raised.value.code == "invalid"


def test_only_members_send_firmware_state(connect_as_stranger, monkeypatch):
    for connection in (connect_as(NOBODY, "sudo"), connect_as_stranger()):
        monkeypatch.setattr(member_streams, "connect_promptly", lambda _, x=connection: x)
        with pytest.raises(SlipwayError, match="only the members"):
            send_offer(BundleOffer(sizes={}))


def test_a_member_without_the_route_gets_the_state_from_csync2(write_bundle, monkeypatch):
    sent, path = [], write_bundle("vm-a", 1)
    monkeypatch.setattr(protocol, "FIRMWARE_ROUTE", "/v1/absent")
    monkeypatch.setattr(firmware_transfer.csync2, "send_files", lambda *given: sent.append(given))
    send_bundles("node2", {"node1": [path]})
    assert sent == [("node2", [path], ["node1"])]
