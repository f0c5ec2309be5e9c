"""The web UI's forms and views in Chromium, on three members.

The forms of Ceph, upgrades, BMCs and the nodes' networks are in the tests of those features.
Screenshots are kept in out/web-forms.
"""

from __future__ import annotations

import os
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

import pytest
from selenium.webdriver.common.keys import Keys

from tests.cluster import forms, replicas
from tests.cluster.alerts import mailbox_of
from tests.cluster.api import form_guest_hosts, slipway
from tests.cluster.cockpit import browsing
from tests.cluster.forms import click, has, lacks, on, use
from tests.cluster.person import add_account, cable, open_page
from tests.cluster.web_forms import SERVER, SUBMISSIONS
from tests.foreign_guests import make_ovf, make_tar, make_vma
from tests.places import TOP
from tests.unit.agent.guests.images.samples import ISO, make_image

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

SCREENSHOTS = TOP / "out/web-forms"
TABS = {
    "": ("",),
    "guests": ("",),
    "create": ("vm", "iso", "container", "template", "import"),
    "nodes": ("",),
    "nodes/node2": ("summary", "disks", "network", "firewall", "power", "agent"),
    "storage": ("storages", "ceph", "mirrors", "templates", "contents/node2/nas"),
    "backups": ("jobs", "guests", "restore", "repositories"),
    "cluster": (
        "status ha placement replication firewall networks mappings alerts users pools tokens"
    ).split(),
    "tasks": ("list", "audit"),
}
GUEST_TABS = "summary hardware snapshots backups ha firewall permissions tasks".split()
VIEWS = [f"{section}/{tab}".strip("/") for section, tabs in TABS.items() for tab in tabs]
GUEST_VIEWS = [f"guests/{x}/{tab}" for x in ("vm/web", "container/db") for tab in GUEST_TABS]
SIZES = ((400, 800), (1920, 1080), (1280, 800))
PVE_CONFIG = "name: dump\nmemory: 64\nscsi0: local:vm-123-disk-0,size=1M\n"
PVE_CONFIG += "#qmdump#map:scsi0:drive-scsi0:local:raw:\n"


def write_files(folder):
    folder.mkdir()
    disk = os.urandom(1 << 20)
    vmdk = make_image(folder / "disk.vmdk", "vmdk", "-osubformat=streamOptimized", disk)
    make_image(folder / "c.qcow2")
    for name, content in {
        "cd.iso": ISO,
        "tiny.tar": make_tar({"etc/os-release": b"ID=debian\n", "sbin/init": b""}),
        "old.ova": make_tar({"old.ovf": make_ovf("old").encode(), "disk.vmdk": vmdk.read_bytes()}),
        "vzdump-qemu-123.vma": make_vma(PVE_CONFIG, {"drive-scsi0": disk}),
    }.items():
        (folder / name).write_bytes(content)


@contextmanager
def prepare_site(lab):
    """Yield three members without HA, beside a mail server and a web server."""
    nodes = form_guest_hosts(lab)
    for node in nodes:
        node.run(["mkdir", "/srv/b", "/srv/films"])
        open_page(node)
        node.run(["systemctl", "start", "slipway-watch.service", "slipway-usage.service"])
        add_account(node, "admin1", "sudo")
        add_account(node, "tenant", "users")
    write_files(lab.folder / "files")
    with ExitStack() as stack:
        stack.enter_context(cable(lab.switch))
        stack.enter_context(replace(mailbox_of(lab), folder=lab.folder / "nas/mail").served())
        handler = partial(SimpleHTTPRequestHandler, directory=lab.folder / "files")
        server = stack.enter_context(ThreadingHTTPServer(SERVER, handler))
        Thread(target=server.serve_forever).start()
        stack.callback(server.shutdown)
        yield nodes


@pytest.fixture(scope="module")
def nodes(lab):
    with prepare_site(lab) as members:
        yield members


@pytest.fixture(scope="module")
def page(nodes):
    with browsing(nodes[0].addresses[0], SCREENSHOTS) as opened:
        opened.sign_in("admin1", administer=False)
        opened.limit = 120
        yield opened


def look_at(page, views, state):
    for view in views:
        page.go(view)
        page.settle()
        assert "cannot be displayed" not in page.text("page"), view
        for width, height in SIZES:
            page.size(width, height)
            page.wait(page.fits, f"{view} to fit {width} pixels")
            for theme in ("dark", "light"):
                page.dark(on=theme == "dark")
                page.screenshot(f"{state}-{view.replace('/', '-')}-{width}-{theme}")
    assert page.complaints() == []


def search(page, text):
    page.click("search-open")
    page.wait(lambda: page.run("return document.activeElement.id") == "search-input", "the search")
    page.keys(text + Keys.ENTER)


def test_a_new_cluster_shows_every_view_and_what_it_lacks(page):
    page.shows("setup", "1 of 4 steps are done")
    look_at(page, VIEWS, "empty")


@pytest.mark.parametrize("submission", SUBMISSIONS, ids=str)
def test_a_form_has_its_effect(lab, nodes, page, submission):
    try:
        forms.submit(page, nodes[1], submission, lab.folder / "files")
    except Exception:
        page.screenshot(f"failed-{SUBMISSIONS.index(submission)}")
        page.reload()
        raise


def test_the_search_starts_a_guest_and_the_tree_shows_it(page):
    page.go("")
    search(page, "start web")
    page.shows("tree-node-node2-vm-web", "running")
    search(page, "console web")
    page.wait(lambda: page.has("tab-console"), "the console")


def test_work_from_the_command_line_appears_and_its_warning_stays(nodes, page):
    page.go("guests/vm/web/tasks")
    # The VM has no operating system, so it ignores the request.
    stopping = nodes[2].start(["slipway", "vm", "stop", "web"], nodes[2].folder / "stop.log")
    page.shows("vm-web-work", "stop")
    page.shows("task-bar", "1 running")
    page.click(
        "work-"
        + page.run("return document.querySelector('#work a').hash").split("/")[-1]
        + "-cancel"
    )
    page.submit()
    assert stopping.wait(timeout=60) != 0
    page.shows("task-table", "cancelled")
    slipway(nodes[0], "backup run web --to nas")
    page.shows("task-bar", "with warnings")


def test_a_size_keeps_its_number_when_the_unit_follows_at_once(page):
    page.go("guests/vm/web/hardware")
    page.click("disks-add")
    page.settle()
    page.run("document.getElementById('dialog-input-size').select()")
    page.keys(f"64{Keys.TAB}M")
    page.wait(lambda: "64M" in page.expand("dialog"), "the size in the command")
    page.click("dialog-cancel")


def test_a_single_file_is_downloaded_from_a_backup(nodes, page, tmp_path):
    for line in ("repository create files storage:nas/files", "run db --to files"):
        slipway(nodes[1], f"backup {line}")
    download = {"behavior": "allow", "downloadPath": str(tmp_path)}
    page.driver.execute_cdp_cmd("Browser.setDownloadBehavior", download)
    page.go("backups/restore?target=files")
    forms.open_form(page, "backup-files-* files")
    page.click("file-etc/")
    page.enter_value("files-search", "hostn")
    page.click("file-hostname")
    page.wait((tmp_path / "hostname").exists, "the download")
    assert (tmp_path / "hostname").read_text() == "db\n"
    page.click("dialog-cancel")


def test_a_full_cluster_shows_every_view(page):
    look_at(page, VIEWS + GUEST_VIEWS, "full")


def test_a_users_rights_are_shown(page):
    page.go("cluster/users")
    page.click("rights-check")
    page.submit(user="admin1")
    page.shows("dialog", "administrator")


def test_a_replication_job_is_run_changed_deleted_and_added(nodes, page):
    _, source, target = nodes
    replicas.replicated_machine("mirrored", source, target)
    replicas.replicate("mirrored", source)
    replicas.disk("mirrored", source).write_text("newer")
    for node in (source, target):
        (node.root / "etc/slipway/storages/tank.toml").write_text('kind = "zfs"\ndataset = "tank"')
    row, jobs = "replica-mirrored-node3", "slipway replicate list --json"
    copy = "/" / replicas.disk("mirrored", target).relative_to(target.root)
    for submission in on(
        "cluster/replication",
        click(f"{row} run", f"grep newer {copy}"),
        use(f"{row} edit", has(jobs, 'every": 1800'), every="30m"),
        use(f"{row} delete", lacks(jobs, "mirrored")),
        use("replicas-add", has(jobs, "mirrored"), guest="mirrored", nodes__node3=True),
    ):
        forms.submit(page, target, submission)
