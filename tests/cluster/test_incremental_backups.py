"""Ten backups of a VM that writes all the time, through the command line of two members."""

from __future__ import annotations

import json
import re
import shutil
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import pytest

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import NAS, boot_with_share, start_hosts
from tests.cluster.node import Node
from tests.lab import writers
from tests.lab.scattering import GROWTH, MIB, SIZE, Instant, check_disk, make_base, parse_numbers

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
PASSWORD, SECONDS = "the password of this test", 900
HOLDING_RESTIC = """#!/bin/sh
case " $* " in *" backup "*) touch /root/held; exec sleep infinity ;; esac
exec /usr/bin/restic "$@"
"""


@dataclass
class Writer:
    """The VM `web` on a node. `base` is its disk before the first write."""

    node: Node
    base: Path
    size: int = SIZE
    backups: dict[str, Instant] = field(default_factory=dict)

    def slipway(self, words: str) -> str:
        result = self.node.run(["slipway", *words.split()], timeout=SECONDS)
        return result.stdout + result.stderr

    def wait_for_number(self) -> int:
        def read() -> list[int]:
            log = self.node.run(["cat", writers.LOG.format("web")], check=False).stdout
            return parse_numbers(log)

        before = len(read())
        new = wait_until(lambda: read()[before:] or None, SECONDS, "a write", where="web")
        return new[-1]

    def back_up(self, *, incremental: bool) -> None:
        first, output = self.wait_for_number(), self.slipway("backup run web --to vault")
        time, size, read = re.search(r"backup (\w+) has (\S+) MiB; read (\S+) MiB", output).groups()
        self.backups[time] = Instant(first, self.wait_for_number(), self.size)
        print(self.backups[time], output)
        assert (float(read) < float(size)) is incremental

    def interrupt_backup(self, how: str) -> None:
        """Run a command with the ID of a backup's TASK while restic is held back."""

        def has_job() -> bool:
            return "Backup" in self.node.run(["virsh", "domjobinfo", "web"]).stdout

        wrapper = self.node.root / "usr/local/bin/restic"
        wrapper.write_text(HOLDING_RESTIC)
        wrapper.chmod(0o755)
        task = re.search(r"\S+", self.slipway("backup run web --to vault --no-wait"))[0]
        held = self.node.root / "root/held"
        wait_until(lambda: held.exists() or None, SECONDS, "restic", where="web")
        wrapper.unlink()
        held.unlink()
        assert has_job() and self.wait_for_number()
        self.node.run(how.replace("TASK", task).split(), timeout=SECONDS)
        wait_until(lambda: not has_job() or None, SECONDS, "the end of the job", where="web")

    def check_restore(self, node: Node, time: str, share: Path) -> None:
        words = f"backup restore web --from vault --time {time} --as copy --storage nas"
        node.run(["slipway", *words.split()], timeout=SECONDS)
        check_disk(share / "copy-vda.qcow2", self.base, self.backups[time])
        node.run(["slipway", "vm", "delete", "copy", "--yes"], timeout=SECONDS)


def test_ten_backups_restore_their_instants(lab: Laboratory) -> None:
    (share := lab.folder / "nas").mkdir()
    first, second = members = [boot_with_share(lab, number, share) for number in (1, 2)]
    lab.form(members, lab.kit([1, 2]))
    start_hosts(members)
    for node in members:
        node.run(["virsh", "pool-create-as", "nas", "dir", "--target", NAS])
    web = Writer(first, make_base(share / "web.qcow2"))
    writers.define_machine(Shell(first), "web", writers.in_file(f"{NAS}/web.qcow2", "qcow2"))
    add = "slipway backup repository add vault storage:nas/vault --password-file -"
    first.run(add.split(), input=PASSWORD, timeout=SECONDS)
    web.slipway("guest sync")
    web.slipway("vm start web")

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

    assert re.findall(r"\d{8}T\d{6}Z", web.slipway("backup list --from vault")) == [*web.backups]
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
