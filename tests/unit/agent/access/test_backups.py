"""A pool's administrator reaches only the backups of that pool's guests."""

from dataclasses import replace

import pytest

from agent.backup import executor
from agent.backup.labels import LABEL_FILE, BackupLabel
from agent.backup.model import DEFINITION_FILES, Retention, list_all_backups
from agent.backup.retention import delete_expired
from agent.core.caller import Role, acting_as
from agent.core.errors import SlipwayError
from tests.unit.agent.access.calls import refusal
from tests.unit.agent.access.conftest import UNPRIVILEGED

CONFIG = f"{UNPRIVILEGED}lxc.net.0.type = veth\nlxc.net.0.hwaddr = 02:00:00:00:00:01\n"
TIMES = [f"2026010{day}T000000Z" for day in (1, 2, 3)]


@pytest.fixture
def place(node, tmp_path):
    """The oldest backup is of another pool's container, whose name and MAC address db has now."""
    node.define_container("db", CONFIG)
    for time, pool in zip(TIMES, ("office", "shop", "shop"), strict=True):
        folder = tmp_path / "backups/container/db" / time
        folder.mkdir(parents=True)
        (folder / DEFINITION_FILES["container"]).write_text(CONFIG)
        (folder / LABEL_FILE).write_text(BackupLabel(pool=pool, job="").model_dump_json())
    return tmp_path / "backups"


def test_a_namesakes_backup_is_neither_found_nor_pruned(place, accounts):
    with acting_as(replace(accounts("ann"), role=Role.ADMINISTRATOR, is_delegated=True)):
        assert executor.find_backup("db", place, None).time == TIMES[2]
        with pytest.raises(SlipwayError, match="there is no backup"):
            executor.find_backup("db", place, TIMES[0])
        with pytest.raises(SlipwayError, match="on no backup"):
            executor.find_backup("mail", place, None)
        delete_expired("db", "container", place, Retention(job="", keep=1))
    assert [each.time for each in list_all_backups(place)] == [TIMES[0], TIMES[2]]
    delete_expired("db", "container", place, Retention(job="", keep=1))
    assert [each.time for each in list_all_backups(place)] == [TIMES[2]]


@pytest.mark.parametrize(
    ("name", "values", "reason"),
    [
        ("backup.run", {"guests": ["web", "db"]}, ""),
        ("backup.run", {"guests": ["web", "mail"]}, "on the guest mail"),
        ("backup.run", {"guests": ["web"], "target": "/etc"}, "a directory"),
        ("backup.run", {"all": True}, "all guests"),
        ("backup.run", {"cluster": True}, "settings"),
        ("backup.restore", {"guest": "web", "pool": "shop"}, ""),
        ("backup.restore", {"guest": "web", "pool": "office"}, "in the pool office"),
        ("backup.restore", {"guest": "web", "pool": "shop", "target": "/srv"}, "a directory"),
        ("backup.delete", {"guest": "web", "time": TIMES[0], "target": "/srv"}, "a directory"),
    ],
)
def test_a_backup_stays_within_the_pool_and_the_storages(node, accounts, name, values, reason):
    found = refusal(accounts("ann"), name, **{"target": "nas"} | values)
    assert reason in found and bool(found) == bool(reason)
