"""libvirt ends an aborted backup job only after virsh has returned."""

from agent.backup.virtnbd import END_JOB_SCRIPT
from agent.core.process import run

# The job is listed twice more after the abort.
VIRSH = """virsh() { echo "$1" >>calls; [ $(wc -l <calls) -gt 4 ] || echo /socket; }
"""


def test_a_backup_waits_for_the_end_of_its_job(tmp_path):
    run(["sh", "-c", VIRSH + END_JOB_SCRIPT, "sh", "web", "/socket", "scratch"], cwd=tmp_path)
    calls = (tmp_path / "calls").read_text().split()
    assert calls == ["backup-dumpxml", "domjobabort", *["backup-dumpxml"] * 3]
