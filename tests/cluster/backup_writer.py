"""A VM that writes all the time, and its backups in a repository on the share."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from pathlib import Path

from image.tryout.wait import wait_until
from tests.cluster.guests import Shell
from tests.cluster.members import NAS
from tests.cluster.node import Node
from tests.lab import writers
from tests.lab.scattering import SIZE, Instant, check_disk, make_base, parse_numbers

PASSWORD, SECONDS = "the password of this test", 900
HOLDING_RESTIC = """#!/bin/sh
case " $* " in *" backup "*) mkfifo /root/held; cat /root/held ;; esac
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

    def has_job(self) -> bool:
        return "Backup" in self.node.run(["virsh", "domjobinfo", "web"]).stdout

    def hold_backup(self) -> str:
        """Start a backup whose restic waits for `release_backup`, and return its task."""
        wrapper, held = self.node.root / "usr/local/bin/restic", self.node.root / "root/held"
        held.unlink(missing_ok=True)
        wrapper.write_text(HOLDING_RESTIC)
        wrapper.chmod(0o755)
        task = re.search(r"\S+", self.slipway("backup run web --to vault --no-wait"))[0]
        wait_until(lambda: held.exists() or None, 120, "restic", where="web")
        wrapper.unlink()
        assert self.has_job() and self.wait_for_number()
        return task

    def release_backup(self) -> None:
        self.node.run(["sh", "-c", ": >/root/held"])

    def interrupt_backup(self, how: str) -> None:
        """Run a command with the ID of a backup's TASK while restic is held back."""
        self.node.run(how.replace("TASK", self.hold_backup()).split(), timeout=SECONDS)
        wait_until(lambda: not self.has_job() or None, SECONDS, "the end of the job", where="web")

    def list_backups(self) -> list[str]:
        return re.findall(r"\d{8}T\d{6}Z", self.slipway("backup list --from vault"))

    def check_restore(self, node: Node, time: str, share: Path) -> None:
        words = f"backup restore web --from vault --time {time} --as copy --storage nas"
        node.run(["slipway", *words.split()], timeout=SECONDS)
        check_disk(share / "copy-vda.qcow2", self.base, self.backups[time])
        node.run(["slipway", "vm", "delete", "copy", "--yes"], timeout=SECONDS)


def start_writer(first: Node, share: Path) -> Writer:
    web = Writer(first, make_base(share / "web.qcow2"))
    writers.define_machine(Shell(first), "web", writers.in_file(f"{NAS}/web.qcow2", "qcow2"))
    add = "slipway backup repository create vault storage:nas/vault --password-file -"
    first.run(add.split(), input=PASSWORD, timeout=SECONDS)
    web.slipway("guest sync")
    web.slipway("vm start web")
    return web
