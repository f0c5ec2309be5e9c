"""A new pool does not get the backups of a deleted pool with its name."""

import time

from agent.access import operations
from agent.backup.labels import BackupLabel
from agent.backup.model import TIME_FORMAT
from agent.backup.permissions import find_pool, role_for_backup
from agent.core.caller import Role
from tests.unit.agent.access.conftest import create_pool, grant


def test_only_later_backups_belong_to_a_new_pool(node, accounts):
    def role(seconds):
        made = time.strftime(TIME_FORMAT, time.gmtime(time.time() + seconds))
        pool = find_pool(BackupLabel(pool="lab"), made)
        return role_for_backup(accounts("vic"), "vm-gone", pool, "")

    create_pool("lab")
    grant("administrator", users=["vic"], pool="lab")
    operations.delete_pool(operations.PoolRequest(name="lab", dry_run=True))
    assert role(-60) is Role.ADMINISTRATOR
    operations.delete_pool(operations.PoolRequest(name="lab"))
    create_pool("lab")
    grant("administrator", users=["vic"], pool="lab")
    assert (role(-60), role(60)) == (Role.ANYONE, Role.ADMINISTRATOR)
