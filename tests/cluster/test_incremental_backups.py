"""Ten backups of a VM that writes all the time, through the command line of two members."""

from __future__ import annotations

import json
import shutil
from functools import partial

import pytest

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.cluster.backup_writer import PASSWORD, SECONDS, start_writer
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import NAS, boot_with_share, start_hosts
from tests.lab import writers
from tests.lab.scattering import GROWTH, MIB

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


def test_ten_backups_restore_their_instants(lab: Laboratory) -> None:
    (share := lab.folder / "nas").mkdir()
    first, second = members = [boot_with_share(lab, number, share) for number in (1, 2)]
    lab.form(members, lab.kit([1, 2]))
    start_hosts(members)
    for node in members:
        node.run(["virsh", "pool-create-as", "nas", "dir", "--target", NAS])
    web = start_writer(first, share)

    web.back_up(incremental=False)
    web.slipway("vm snapshot web early")
    web.back_up(incremental=True)
    web.slipway("vm migrate web node2")
    web.node = second
    web.back_up(incremental=False)
    web.back_up(incremental=True)
    second.run(["sh", "-c", "kill -KILL $(cat /run/libvirt/qemu/web.pid)"])
    wait_until(lambda: not writers.running(Shell(second)) or None, SECONDS, "a crash", where="web")
    web.slipway("vm start web")
    web.back_up(incremental=False)
    web.slipway("vm rollback web early --start --yes")
    web.back_up(incremental=False)
    web.interrupt_backup("slipway task cancel TASK")
    web.back_up(incremental=True)
    web.interrupt_backup("systemctl kill --kill-whom=main --signal=KILL slipway-task@TASK")
    web.back_up(incremental=True)
    web.slipway(f"vm disk resize web vda +{GROWTH // MIB}M")
    web.size += GROWTH
    web.back_up(incremental=False)
    web.back_up(incremental=True)
    web.slipway("vm stop web --force")

    assert web.list_backups() == [*web.backups]
    assert len(web.backups) == 10
    assert "it writes to its disks" in web.slipway("backup test web --from vault")
    assert "restore-test" not in web.slipway("guest list")
    for time in web.backups:
        web.check_restore(first, time, share)
    vault, whole = share / "backup/vault", share / "whole"
    vault.rename(whole)
    restic = partial(run, env={"RESTIC_PASSWORD": PASSWORD, "RESTIC_REPOSITORY": str(vault)})
    for time in web.backups:
        shutil.copytree(whole, vault)
        saved = json.loads(restic(["restic", "--no-cache", "snapshots", "--json"]).stdout)
        others = [each["id"] for each in saved if f"time={time}" not in each["tags"]]
        restic(["restic", "--no-cache", "forget", "--prune", "--max-unused=0", *others])
        assert len(list((vault / "snapshots").iterdir())) == 1
        web.check_restore(second, time, share)
        shutil.rmtree(vault)
