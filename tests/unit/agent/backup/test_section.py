"""Backup jobs as a section of the configuration, beside the records of 0.4.0."""

from __future__ import annotations

import shutil
from dataclasses import replace

import pytest

from agent.backup import job_migration, schedule, section
from agent.backup.job_model import BackupJob
from agent.backup.repository.model import Repository
from agent.backup.repository.section import SECTION as REPOSITORIES
from agent.backup.section import SECTION, read_jobs
from agent.configuration import change_section
from agent.configuration.sync import synchronize
from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.node import hypervisor
from tests.places import DATA

NIGHTLY = BackupJob(on="02:00", to="/srv/nas", keep=3, guests=("web", "db"))
OLD = BackupJob(on="daily", to="/srv")


@pytest.fixture(autouse=True)
def upgrading(members, monkeypatch, tmp_path):
    """A member still has 0.4.0, until the test clears this list."""

    def run_without_systemd(commands, undo):
        run_plan([x for x in commands if x.argv[0] != "systemctl"], undo=undo)

    pending = ["node3"]
    monkeypatch.setattr(job_migration, "have_all_members", lambda _: not pending)
    monkeypatch.setattr(section, "local_node_name", lambda: members.name)
    monkeypatch.setattr(schedule, "UNIT_DIR", tmp_path)
    monkeypatch.setattr(schedule, "run_plan", run_without_systemd)
    return pending


def read_schedules(members):
    return {key: x for key, x in members.cib.texts().items() if key.startswith("schedule-")}


def test_a_member_with_0_4_0_reads_and_changes_the_same_jobs(members):
    members.cib.replace("schedule-old", "7|/srv||daily")
    members.cib.replace("schedule-damaged", "0|a b||daily")
    assert read_jobs() == {"old": OLD}
    week = OLD.model_copy(update={"keep": 7})
    change_section(SECTION, lambda _: {"nightly": NIGHTLY, "week": week})
    assert read_schedules(members) == {
        "schedule-damaged": "0|a b||daily",
        "schedule-nightly": "3|/srv/nas|web,db|02:00",
        "schedule-week": "7|/srv||daily",
    }
    members.cib.replace("schedule-nightly", "60|/srv/nas|web,db|02:00")
    assert read_jobs() == {"nightly": NIGHTLY.model_copy(update={"keep": 60}), "week": week}
    members.cib.delete("schedule-week")
    synchronize([SECTION])
    assert [*schedule.read_services()] == ["nightly"]


def test_the_records_end_when_no_member_needs_them(members, upgrading):
    members.cib.replace("schedule-old", "7|/srv||daily")
    upgrading.clear()
    change_section(SECTION, lambda jobs: jobs | {"nightly": NIGHTLY})
    assert read_schedules(members) == {} and read_jobs() == {"old": OLD, "nightly": NIGHTLY}


def test_a_job_from_before_the_membership_stays_on_its_node(members, tmp_path):
    for path in DATA.glob("released/0.1.0/node1/etc/systemd/system/slipway-backup-nightly.*"):
        shutil.copy(path, tmp_path)
    members.use("node2")
    synchronize([SECTION])
    assert read_jobs() == {"nightly": BackupJob(on="Sat 03:00", to="nas", nodes=("node2",))}
    assert read_schedules(members) == {} and "job run" in schedule.read_services()["nightly"]


@pytest.mark.parametrize(("node", "nodes"), [("node1", ()), ("node2", ("node2",))])
def test_a_node_brings_its_jobs_into_its_cluster(members, node, nodes):
    members.standalone = {node}
    members.use(node)
    change_section(SECTION, lambda _: {"own": NIGHTLY, "same": OLD, "taken": NIGHTLY})
    members.standalone = set()
    for each in ("same", "taken"):
        members.cib.replace(f"schedule-{each}", "7|/srv||daily")
    synchronize([SECTION])
    own = NIGHTLY.model_copy(update={"nodes": nodes})
    assert read_jobs() == {"own": own, "same": OLD, "taken": OLD, f"taken-{node}": own}


@pytest.mark.parametrize("update", [{"on": "2001-01-01"}, {"guests": ("a,b",)}, {"to": "a|b"}])
def test_an_invalid_job_is_refused(members, update):
    with pytest.raises(SlipwayError):
        change_section(SECTION, lambda _: {"nightly": NIGHTLY.model_copy(update=update)})
    assert read_schedules(members) == {}


def test_a_job_for_an_unknown_target_is_refused(members, monkeypatch):
    monkeypatch.setattr(hypervisor, "list_pools", list)
    with pytest.raises(SlipwayError, match="nightly has an invalid target: .*no storage nsa"):
        change_section(SECTION, lambda _: {"nightly": NIGHTLY.model_copy(update={"to": "nsa"})})
    assert read_schedules(members) == {}


@pytest.mark.parametrize("node", ["node1", "node2"])
def test_a_job_keeps_the_nodes_that_it_names_when_its_node_becomes_a_member(members, node):
    members.standalone = {node}
    members.use(node)
    jobs = {"usb": OLD.model_copy(update={"nodes": ("node1", "node3")})}
    change_section(SECTION, lambda _: jobs)
    members.standalone = set()
    synchronize([SECTION])
    assert read_jobs() == jobs


def test_an_upgrade_without_a_reboot_replaces_the_units(members, tmp_path):
    """The former command would now count as a manual backup, and delete those."""
    members.cib.replace("schedule-old", "7|/srv||daily")
    service = "ExecStart=/usr/bin/slipway backup run --all --here --to /srv --keep 7\n"
    (tmp_path / "slipway-backup-old.service").write_text(service)
    synchronize([replace(SECTION, version=1, apply=None)])
    synchronize([SECTION])
    assert "job run old" in schedule.read_services()["old"]


def test_a_guest_can_leave_a_job_whose_repository_has_become_append_only(members):
    def add_vault(values):
        vault = Repository(location="/srv/vault", password="secret", **values)
        change_section(REPOSITORIES, lambda _: {"vault": vault})

    def save(**values):
        change_section(SECTION, lambda _: {"nightly": NIGHTLY.model_copy(update=values)})

    add_vault({})
    save(to="vault")
    add_vault({"append-only": True})
    save(to="vault", guests=("db",))
    with pytest.raises(SlipwayError, match="append-only"):
        save(to="vault", keep=4)
