"""A boot deletes the scratch files of interrupted backups and restores, and nothing else."""

from agent.backup.plan import SCRATCH_DIR
from agent.core.process import run
from agent.core.template import TEMPLATES

RULES = TEMPLATES / "package/usr/lib/tmpfiles.d/slipway.conf"
OURS = ("backup.K7Q2Z.vda", "0b5c1c3e-52a1-4f0e-9d0c-6a7e8f901234.vda", ".restore-web/vda")


def test_only_a_boot_deletes_them(tmp_path):
    folder = tmp_path / SCRATCH_DIR.relative_to("/")
    for name in (*OURS, "web.qcow2"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
    remove = ["systemd-tmpfiles", "--remove", f"--root={tmp_path}", f"--prefix={SCRATCH_DIR}"]
    run([*remove, RULES])
    assert len(list(folder.iterdir())) == 4
    run([*remove, "--boot", RULES])
    assert [each.name for each in folder.iterdir()] == ["web.qcow2"]
