"""The web UI's views for administrators, in Chromium on a standalone node.

Screenshots of failures are kept in out/web-admin.
"""

from __future__ import annotations

import hashlib
import json
import random
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
from selenium.webdriver.common.by import By

from tests.cluster.cockpit import PHONE, Cockpit, browsing
from tests.cluster.guests import IMAGES, blank_host, start_libvirt
from tests.cluster.laboratory import Laboratory
from tests.cluster.node import Node
from tests.cluster.person import add_account, cable, open_page
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

MARKUP = '<img src=x id=injected> "it\'s" $(true)'
BUTTONS = "return [...document.querySelectorAll('[id^=view-] button[id]')].map(one => one.id)"
# Each view, and an element that it has when its data has arrived.
VIEWS = {
    "nodes": "node-node1",
    "nodes/node1/summary": "node-usage",
    "nodes/node1/network": "interfaces",
    "nodes/node1/firewall": "firewall",
    "nodes/node1/agent": "steps-node1",
    "storage": "storage-node1-local",
    "storage/ceph": "ceph-absent",
    "storage/templates": "templates",
    "storage/contents/node1/local": "items",
    "cluster/status": "cluster",
    "backups/jobs": "backup",
    "cluster/firewall": "security-groups",
    "cluster/networks": "guest-networks",
    "cluster/alerts": "alert-settings",
}


@pytest.fixture(scope="module")
def node(lab: Laboratory) -> Iterator[Node]:
    started = blank_host(lab, 1)
    started.boot()
    start_libvirt(started)
    open_page(started)
    add_account(started, "admin", "sudo")
    add_account(started, "viewer", "slipway-viewers")
    with cable(lab.switch):
        yield started


@pytest.fixture(scope="module")
def page(node: Node) -> Iterator[Cockpit]:
    with browsing(node.addresses[0], TOP / "out/web-admin") as opened:
        opened.sign_in("admin", administer=False)
        yield opened
        assert opened.complaints() == []


def slipway(node: Node, *words: str) -> str:
    return node.run(["slipway", *words]).stdout


def open_form(page: Cockpit, view: str, button: str) -> None:
    page.go(view)
    page.click(button)
    page.wait(lambda: page.has("dialog-form"), "the form")


def test_an_upload_is_verified_and_arrives_unchanged(
    node: Node, page: Cockpit, tmp_path: Path
) -> None:
    # The last part of the stream is short.
    content = random.Random(0).randbytes(2**21 - 512)
    (tmp_path / "my disk.raw").write_bytes(content)
    digest = hashlib.sha256(content).hexdigest()
    list_sums = ["find", IMAGES, "-type", "f", "-size", "+1M", "-exec", "sha256sum", "{}", "+"]
    open_form(page, "storage/contents/node1/local", "image-upload")
    page.driver.find_element(By.ID, "dialog-input-file").send_keys(str(tmp_path / "my disk.raw"))
    with pytest.raises(AssertionError, match="dialog-input-checksum-note"):
        page.submit(checksum="0" * 64)
    assert node.run(list_sums).stdout == ""

    page.submit(checksum=digest)
    page.shows("items", "my_disk.raw")
    stored, path = node.run(list_sums).stdout.split()
    assert (stored, Path(path).name) == (digest, "my_disk.raw")

    page.act("item-cloud-my_disk.raw", "delete")
    page.shows("dialog", "my_disk.raw will be deleted")
    page.submit()
    assert node.run(list_sums).stdout == ""


def test_an_error_is_at_its_field_and_an_edit_keeps_the_other_settings(
    node: Node, page: Cockpit
) -> None:
    node.run(["mkdir", "/srv/backups"])
    slipway(node, *"backup job create nightly web --on daily --to /srv/backups --keep 3".split())
    page.go("backups/jobs")
    page.act("backup-job-nightly", "edit")
    with pytest.raises(AssertionError, match="dialog-input-calendar-note"):
        page.submit(calendar="sometimes")
    page.submit(calendar="Sat 03:00")
    page.shows("backup-job-nightly", "Sat 03:00")
    cells = page.text("backup-job-nightly").split("\t")
    assert cells[4:7] == ["/srv/backups", "3 backups", "web"]


def test_a_rule_keeps_its_text_and_a_stale_edit_changes_nothing(node: Node, page: Cockpit) -> None:
    def read_rules() -> list[dict[str, object]]:
        return list(json.loads(slipway(node, "firewall", "show", "--json"))["settings"]["rule"])

    open_form(page, "cluster/firewall", "rules-cluster-add")
    page.submit(protocol="tcp", ports="80", source="192.0.2.7", log=True, comment=MARKUP)
    page.shows("rules-cluster-1", MARKUP)
    assert not page.has("injected")
    (rule,) = read_rules()
    assert (rule["comment"], rule["log"]) == (MARKUP, True)

    page.act("rules-cluster-1", "edit")
    page.submit(ports="443")
    assert read_rules() == [{**rule, "ports": ["443"]}]

    page.shows("rules-cluster-1", "443")
    page.act("rules-cluster-1", "delete")
    page.shows("dialog", "443")
    slipway(node, "firewall", "rule", "add", "drop", "--position", "1")
    with pytest.raises(AssertionError, match="has changed meanwhile"):
        page.submit()
    assert len(read_rules()) == 2
    page.click("dialog-cancel")


def test_a_token_is_shown_once(node: Node, page: Cockpit) -> None:
    open_form(page, "cluster/tokens", "tokens-add")
    page.submit(name="ansible")
    name, secret = page.text("secret").split("=")
    assert name == "admin@pam!ansible" and len(secret) >= 32
    page.click("dialog-close")
    page.shows("token-admin-ansible", "viewer")
    assert secret not in page.driver.page_source
    events = slipway(node, "events")
    assert "ansible" in events and secret not in events


def test_a_secret_is_neither_in_the_command_nor_lost_by_an_edit(node: Node, page: Cockpit) -> None:
    open_form(page, "cluster/alerts", "alerts-edit")
    page.fill(smarthost_password="hunter22")
    page.wait(lambda: "alerts set smarthost-password" in page.expand("dialog"), "the command")
    assert "hunter22" not in page.text("dialog")
    page.submit()
    page.shows("alert-settings", "configured")

    page.click("alerts-edit")
    page.submit(sender="slipway@example.org")
    page.shows("alert-settings", "slipway@example.org")
    assert "configured" in page.text("alert-settings")
    assert "hunter22" not in page.driver.page_source + slipway(node, "events")


def test_a_viewer_on_a_phone_gets_every_view_and_no_form(node: Node) -> None:
    with browsing(node.addresses[0], TOP / "out/web-admin") as viewer:
        viewer.sign_in("viewer", administer=False)
        viewer.size(*PHONE)
        for view, element in VIEWS.items():
            viewer.go(view)
            viewer.wait(partial(viewer.has, element), view)
            assert viewer.fits(), view
            assert [one for one in viewer.run(BUTTONS) if not one.startswith("period-")] == []
        assert viewer.complaints() == []


def test_the_help_opens_the_manual_whose_search_finds_an_option(page: Cockpit) -> None:
    driver, own = page.driver, page.driver.current_window_handle
    driver.switch_to.default_content()
    driver.find_element(By.ID, "toggle-docs").click()
    page.wait(lambda: driver.find_element(By.LINK_TEXT, "Slipway manual"), "the help menu")
    driver.find_element(By.LINK_TEXT, "Slipway manual").click()
    page.wait(lambda: len(driver.window_handles) == 2, "a new tab")
    driver.switch_to.window(driver.window_handles[1])
    page.wait(lambda: driver.find_element(By.NAME, "q"), "the manual")
    driver.find_element(By.NAME, "q").send_keys("tablet\n")
    page.shows("search-results", "slipway vm")
    page.screenshot("manual")
    driver.close()
    driver.switch_to.window(own)
    page.enter()
