"""The web UI manages a backup repository, and lists, verifies and restores its backups."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest

from tests.cluster.backup_guests import make_machine, pattern, type_in
from tests.cluster.cockpit import Cockpit, browsing
from tests.cluster.guests import blank_host, start_bridge, start_libvirt
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import read_json
from tests.cluster.node import Node
from tests.cluster.person import cable, open_page
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

SECRET = "the vault's password"
# The longest wait for the page, in seconds.
LIMIT = 120


@pytest.fixture(scope="module")
def node(lab: Laboratory) -> Node:
    made = blank_host(lab, 1)
    made.boot()
    start_bridge(made)
    start_libvirt(made)
    made.run(["systemctl", "start", "slipway-api.socket"])
    open_page(made)
    make_machine(made, "web", "qcow2")
    return made


@pytest.fixture(scope="module")
def page(lab: Laboratory, node: Node) -> Iterator[Cockpit]:
    with cable(lab.switch), browsing(node.addresses[0], TOP / "out/cluster-page") as opened:
        opened.sign_in()
        yield opened


def submit(page: Cockpit, success: str, **values: str | bool) -> None:
    page.submit("dialog", **values)
    page.shows("toasts", success, LIMIT)


def test_a_repository_is_managed_and_its_backup_restored(node: Node, page: Cockpit) -> None:
    page.go("backups/repositories")
    page.click("repositories-add")
    page.fill(name="vault", kind="directory", location="/srv/vault", keep_daily="7")
    page.click("dialog-submit")
    page.shows("dialog-form", "needs a password or a backup certificate", LIMIT)
    page.fill(password=SECRET, again=SECRET)
    page.screenshot("repository-add")
    assert SECRET not in page.expand("dialog-form")
    submit(page, "Added the repository")
    page.act("repository-vault", "edit")
    submit(page, "Saved repository", keep_weekly="4")
    page.shows("repositories", "7 daily, 4 weekly", LIMIT)

    page.go("backups/jobs")
    page.click("backup-jobs-add")
    submit(page, "Saved the backup job", name="nightly", target="vault")
    page.shows("backup-jobs", "as in the repository", LIMIT)
    page.go("guests/vm/web/backups")
    page.click("backups-add")
    submit(page, "Backed up web", target="vault")
    time = type_in(node, "slipway backup list --from vault").split()[1]
    page.act(f"backup-vault-{time}", "edit")
    submit(page, "Saved the backup", notes="<b>Release 2</b>", protected=True)
    page.shows("backups", "<b>Release 2</b>", LIMIT)
    page.screenshot("repository-guest")

    type_in(node, "slipway vm delete web")
    page.go("backups/repositories/vault")
    page.act(f"backup-vault-vm-web-{time}", "restore")
    submit(page, "Restored web", name="web")
    assert "read 65536/65536" in (read := pattern(node, "web")) and "failed" not in read

    os.unlink(max(node.root.glob("srv/vault/data/*/*"), key=os.path.getsize))
    page.act("repository-vault", "verify")
    page.click("dialog-submit")
    page.shows("dialog-form", "The repository is damaged", LIMIT)
    page.click("dialog-cancel")
    page.shows("repositories", "damaged", LIMIT)
    page.screenshot("repository-damaged")
    page.act("repository-vault", "repair")
    submit(page, "vault has no damage", delete_damaged=True)
    page.shows("repository-backups", "has no backups", LIMIT)

    type_in(node, "slipway backup job delete nightly")
    page.act("repository-vault", "remove")
    submit(page, "Removed repository", confirmation="vault")
    assert read_json(node, "backup", "repository", "list") == []
    assert SECRET not in type_in(node, "journalctl; slipway events")
    assert page.complaints() == []


def test_the_setup_leads_to_an_encrypted_repository(node: Node, page: Cockpit) -> None:
    page.go("backups/guests")
    page.shows("coverage", "1 guest is in no backup job", LIMIT)
    assert "no backup schedule includes web" in type_in(node, "slipway problems || true")
    page.act("coverage-vm-web", "mark")
    submit(page, "Saved web")
    assert "no backup schedule" not in type_in(node, "slipway problems || true")
    page.shows("last-backups", "needs no backup", LIMIT)

    page.go("")
    page.click("setup-backups-add")
    page.fill(location="/srv/first", password=SECRET, again="mistyped")
    page.click("dialog-submit")
    page.shows("dialog-form", "The passwords differ", LIMIT)
    page.screenshot("repository-setup")
    submit(page, "Added the repository vault and the job nightly", again=SECRET)
    type_in(node, "slipway backup job run nightly")
    assert "backup restore web" in type_in(node, "slipway backup recover found --from vault")
    assert SECRET not in type_in(node, "journalctl; slipway events")
    assert page.complaints() == []
