"""Backup schedules as a section of the configuration."""

from __future__ import annotations

import pytest

from agent.backup import schedule, section
from agent.backup.section import SECTION, BackupJob
from agent.configuration import change_section
from agent.configuration.store import read_snapshot
from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.node import hypervisor

NIGHTLY = BackupJob(on="02:00", to="/srv/nas", keep=3, guests=("web", "db"))


def read_schedules(members):
    return {key: x for key, x in members.cib.texts().items() if key.startswith("schedule-")}


def test_the_released_records_hold_the_value(members):
    members.cib.replace("schedule-old", "7|/srv||daily")
    members.cib.replace("schedule-damaged", "0|a b||daily")
    assert read_snapshot().read(SECTION) == {"old": BackupJob(on="daily", to="/srv")}
    change_section(SECTION, lambda _: {"nightly": NIGHTLY})
    assert read_schedules(members) == {
        "schedule-damaged": "0|a b||daily",
        "schedule-nightly": "3|/srv/nas|web,db|02:00",
    }


@pytest.mark.parametrize("update", [{"on": "2001-01-01"}, {"guests": ("a,b",)}, {"to": "a|b"}])
def test_an_invalid_job_is_refused(members, update):
    with pytest.raises(SlipwayError):
        change_section(SECTION, lambda _: {"nightly": NIGHTLY.model_copy(update=update)})
    assert read_schedules(members) == {}


def test_a_standalone_node_has_the_value_in_its_units(members, monkeypatch, tmp_path):
    def run_without_systemd(commands, undo):
        run_plan([x for x in commands if x.argv[0] != "systemctl"], undo=undo)

    members.standalone = {"node1"}
    monkeypatch.setattr(schedule, "UNIT_DIR", tmp_path)
    monkeypatch.setattr(section, "run_plan", run_without_systemd)
    run_without_systemd(schedule.plan_add_schedule("old", (), "/srv", 7, "daily"), False)
    assert set(read_snapshot().read(SECTION)) == {"old"}
    change_section(SECTION, lambda _: {"nightly": NIGHTLY})
    assert schedule.list_local_schedules() == {"nightly": NIGHTLY.to_schedule()}
    members.standalone = set()
    change_section(SECTION, lambda same: same)
    assert read_schedules(members) == {}


def test_a_job_for_an_unknown_target_is_refused(members, monkeypatch):
    monkeypatch.setattr(hypervisor, "list_pools", list)
    with pytest.raises(SlipwayError, match="nightly has an invalid target: .*no storage nsa"):
        change_section(SECTION, lambda _: {"nightly": NIGHTLY.model_copy(update={"to": "nsa"})})
    assert read_schedules(members) == {}
