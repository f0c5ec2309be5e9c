"""The backups and jobs that 0.4.0 stored open in this release, complete."""

import shutil
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.backup import operations
from agent.backup.job_model import BackupJob
from agent.backup.section import read_jobs
from agent.core.process import run
from agent.node import config
from tests.places import DATA
from tests.unit.agent.backup.vms import IMAGES, SETTINGS
from tests.unit.agent.own_node import install, libvirt, mount, own_folders

SAMPLES = DATA / "released/0.4.0/backup-jobs"
JOBS = {
    "monthly": BackupJob(on="monthly", to="/srv/backups", keep=12, guests=("web",)),
    "nightly": BackupJob(on="02:00", to="vault"),
}


@pytest.fixture(autouse=True)
def node(tmp_path_factory):
    with own_folders(tmp_path_factory.mktemp("node")), libvirt():
        install("systemctl")
        mount("tmpfs", Path("/srv"), "tmpfs")
        for folder in ("etc", "srv", "var"):
            shutil.copytree(SAMPLES / folder, f"/{folder}", dirs_exist_ok=True)
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS)
        run(["virsh", "pool-create-as", "local", "dir", "--target", IMAGES])
        yield


def slipway(line):
    assert main(line.split()) == 0


@pytest.mark.parametrize("job", JOBS)
def test_a_job_is_migrated_and_spares_the_earlier_backup(job):
    target = JOBS[job].to
    assert read_jobs() == JOBS
    slipway("config sync")
    assert read_jobs() == JOBS
    slipway(f"backup restore web --from {target}")
    run(["qemu-io", "-r", "-c", "read -P 0x5a 0 4k", IMAGES / "web-vda.qcow2"])
    slipway(f"backup job set {job} --keep 1")
    slipway(f"backup job run {job}")
    slipway("backup repository maintain vault")
    listed = operations.list_target_backups(operations.TargetRequest(target=target))
    assert [each.job for each in listed] == [None, job]
