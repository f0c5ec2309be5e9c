"""What a job reports as saved can be restored, and what no job saves raises an alert."""

import re
import shlex
import shutil
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.access.section import SECTION as ACCESS
from agent.access.sign_in.second_factors import files as second_factors
from agent.backup import disaster_recovery, failures, schedule
from agent.backup.model import Retention, make_backup_name
from agent.backup.settings import save_settings
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import paths, read_section
from agent.core.files import write_atomically
from agent.core.process import run
from agent.guest_model.container import ContainerConfig
from agent.guests.metadata import MetadataRequest
from agent.monitoring.overview.model import NodeReport, Overview
from agent.monitoring.overview.problems import find_problems
from agent.monitoring.overview.sections import SECTIONS
from agent.node import hypervisor
from agent.storage import registry
from agent.storage.mounts import UNIT_DIR
from tests.unit.agent.backup.transfer.guests import MIB, make_disk
from tests.unit.agent.own_node import define, stand_in
from tests.unlock_servers import Administrator

FSTAB = Path("/etc/fstab")
TOTP = 'JBSWY3DPEHPK3PXPJBSWY3DPEH\n" TOTP_AUTH\n12345678\n'


@pytest.fixture
def slipway(node, tmp_path, monkeypatch, capsys):
    """Runs a command on a node that has no jobs, repositories or certificate."""

    def call(line, status=0):
        ended, printed = main(shlex.split(line)), "".join(capsys.readouterr())
        assert ended == status, printed
        return printed

    stand_in("systemctl", "")
    monkeypatch.setattr(schedule, "UNIT_DIR", tmp_path)
    monkeypatch.setattr(paths, "STATE", tmp_path / "configuration")
    monkeypatch.setattr(failures, "PATH", tmp_path / "failures")
    monkeypatch.setattr(disaster_recovery, "CERTIFICATE", tmp_path / "backup.crt")
    define("web", make_disk("web", "vda", "raw", MIB))
    yield call
    FSTAB.write_text("")
    shutil.rmtree(second_factors.locate_folder(), ignore_errors=True)


def list_alerts():
    report = NodeReport(
        parts={name: each.read(ClusterSnapshot()) for name, each in SECTIONS["backups"].items()}
    )
    found = Overview(node="node1", cluster=NodeReport(), nodes={"node1": report})
    return {x.name: x.what for x in find_problems(found) if x.level != "info"}


def test_the_password_alone_recovers_the_tutorials_backups(slipway, tmp_path, monkeypatch):
    create = f"backup repository create vault {tmp_path}/vault"
    [password] = re.findall("Password: (.+)", slipway(create))
    second_factors.replace_secret("nobody", None, TOTP)
    slipway("acl grant operator --user nobody --guest web")
    grants = read_section(ACCESS).grants
    slipway("backup job create nightly --on 02:00 --to vault")
    assert "none exists" in list_alerts()["settings/backup"]
    slipway("backup run web --to vault")
    assert [*list_alerts()] == ["settings/backup"]
    assert "saved the settings" in slipway("backup job run nightly")
    assert list_alerts() == {}

    slipway("backup job delete nightly")
    run(["virsh", "undefine", "web"])
    for path in Path("/var/lib/libvirt/images").glob("web*"):
        path.unlink()
    shutil.rmtree(second_factors.locate_folder())
    monkeypatch.setattr(paths, "STATE", tmp_path / "new configuration")
    (tmp_path / "password").write_text(password)
    slipway(f"{create} --password-file {tmp_path}/password")
    printed = slipway(f"backup recover {tmp_path}/found --from vault")
    assert password not in printed and TOTP[:26] not in printed
    assert (tmp_path / "found").stat().st_mode & 0o777 == 0o700
    for line in re.findall(r"(?m)^slipway (.+)$", printed):
        slipway(line)
    assert [each.name for each in hypervisor.list_domain_definitions()] == ["web"]
    assert read_section(ACCESS).grants == grants != ()
    assert second_factors.read_secrets() == {}
    slipway(*re.findall(r"(?m)^# slipway (sign-in restore .+ nobody)$", printed))
    restored = re.sub(r"(?m)^\d+\n", "", TOTP)
    assert second_factors.read_secrets() == {"nobody": restored}
    assert "nightly" in slipway("backup job list")

    newer = TOTP.replace("JBSW", "AAAA")
    second_factors.replace_secret("nobody", restored, newer)
    assert "is kept" in slipway(f"sign-in restore {tmp_path}/found/second-factor nobody")
    assert second_factors.read_secrets() == {"nobody": newer}
    assert "no TOTP secrets" in slipway(f"sign-in restore {tmp_path}/found nobody", status=1)


@pytest.mark.usefixtures("vault")
def test_with_a_certificate_no_node_can_read_the_settings(slipway, tmp_path):
    administrator = Administrator(tmp_path / "key")
    disaster_recovery.set_backup_encryption_cert(administrator.certificate)
    slipway("backup run --cluster --to vault")
    recover = f"backup recover {tmp_path}/found --from vault"
    assert "--key" in slipway(recover, status=1) and not (tmp_path / "found").exists()
    assert "backup restore web" in slipway(f"{recover} --key {administrator.key}")


def test_settings_that_a_directory_lacks_are_reported(slipway, tmp_path):
    (place := tmp_path / "nas").mkdir()
    slipway(f"backup job create nightly web --on 02:00 --to {place}")
    assert "the settings were not saved" in slipway("backup job run nightly")
    assert "the settings were not saved" in slipway(f"backup run --all --to {place}")
    assert "not encrypted" in list_alerts()["settings/backup"]
    assert "certificate" in slipway(f"backup run --cluster --to {place}", status=1)
    assert not (place / "cluster").exists()

    disaster_recovery.set_backup_encryption_cert(Administrator(tmp_path / "key").certificate)
    slipway(f"backup run --cluster --to {place}")
    assert list_alerts() == {}
    (saved,) = place.glob("cluster/node1/*.cms")
    saved.rename(saved.with_stem(make_backup_name(datetime(2020, 1, 1, tzinfo=UTC))))
    assert "the latest is" in list_alerts()["settings/backup"]

    stand_in("openssl", "exit 1")
    try:
        assert "the settings were not saved" in slipway(f"backup run --all --to {place}", status=1)
    finally:
        Path(shutil.which("openssl")).unlink()
    assert "could not save" in list_alerts()["settings/backup"]
    slipway(f"backup run --cluster --to {place}")
    assert list_alerts() == {}


def test_a_job_needs_its_target_only_where_its_guests_are(slipway, tmp_path):
    (place := tmp_path / "usb").mkdir()
    for guest in ("web", "elsewhere"):
        slipway(f"backup job create {guest} {guest} --on 02:00 --to {place}")
    place.rmdir()
    assert "does not exist" in slipway("backup job run web", status=1)
    assert "the settings were not saved" in slipway("backup job run elsewhere")
    assert "settings/backup" in list_alerts()


def test_a_dry_run_lists_the_settings_that_would_expire(slipway, tmp_path):
    (place := tmp_path / "nas").mkdir()
    disaster_recovery.set_backup_encryption_cert(Administrator(tmp_path / "key").certificate)
    line = f"backup run --cluster --to {place} --keep 1"
    slipway(line)
    (saved,) = place.glob("cluster/node1/*.cms")
    assert str(saved) in slipway(f"{line} --dry-run") and saved.exists()
    assert saved.stem in slipway(line) and not saved.exists()


def test_jobs_that_come_due_together_each_save_the_settings(slipway, tmp_path):
    (place := tmp_path / "nas").mkdir()
    disaster_recovery.set_backup_encryption_cert(Administrator(tmp_path / "key").certificate)
    jobs = [Retention(job=name, keep=1) for name in ("nightly", "weekly", "monthly")]
    with ThreadPoolExecutor() as pool:
        assert not any(pool.map(partial(save_settings, str(place), required=True), jobs))
    assert len(list(place.glob("cluster/node1/*.cms"))) == len(jobs)


def test_a_guest_in_no_job_is_a_warning_unless_it_needs_no_backup(slipway):
    assert list_alerts() == {"node1/unscheduled": "node1: no backup schedule includes web"}
    slipway("vm set web --backup-optional")
    slipway("vm rename web scratch")
    define("restore-test-0123abcd")
    assert list_alerts() == {}
    slipway("vm clone scratch shop")
    assert list_alerts()["node1/unscheduled"].endswith("includes shop")
    slipway("vm template shop")
    slipway("vm set scratch --no-backup-optional")
    assert list_alerts()["node1/unscheduled"].endswith("includes scratch")


def test_a_container_has_the_mark_in_its_configuration(slipway):
    slipway("vm set web --backup-optional")
    config = Path("/var/lib/lxc/cache/config")
    write_atomically(config, "lxc.uts.name = cache\n")
    config.with_name("slipway.json").write_text("{}")
    try:
        assert list_alerts()["node1/unscheduled"].endswith("includes cache")
        marked = MetadataRequest(backup_optional=True)
        config.write_text(marked.apply_metadata(ContainerConfig(config.read_text())).text)
        assert list_alerts() == {}
    finally:
        shutil.rmtree(config.parent)


@pytest.mark.parametrize("declaration", ["fstab", "unit"])
def test_nothing_is_written_below_an_empty_mount_point(slipway, tmp_path, declaration):
    point, link, unit = tmp_path / "usb disk", tmp_path / "link", UNIT_DIR / "usb.mount"
    (point / "data").mkdir(parents=True)
    link.symlink_to(point)
    slipway(f"storage create directory early --path '{point}/data'")
    if declaration == "fstab":
        FSTAB.write_text(f"LABEL=usb {tmp_path}/usb\\040disk ext4 nofail 0 0\n")
    else:
        unit.write_text(f"[Mount]\nWhat=LABEL=usb\nWhere={point}\n")
    try:
        for line in (
            f"backup run web --to '{point}'",
            f"backup run web --to {link}/data",
            "backup run web --to early",
            f"backup job create nightly --on daily --to {link}",
            f"backup repository create vault {link}/vault",
            f"storage create directory usb --path '{point}/guests'",
        ):
            assert f"{point} is not mounted" in slipway(line, status=1)
        assert "not active" in slipway("vm disk add web 1G --storage early", status=1)
        assert [*point.rglob("*")] == [point / "data"] and [*registry.load()] == ["early"]
        run(["mount", "-t", "tmpfs", "usb", point])
        slipway(f"backup run web --to {link}")
        run(["umount", point])
    finally:
        unit.unlink(missing_ok=True)
        slipway("storage delete early")
