"""A job expires only its own backups, in directories and in repositories."""

import json
import os
import random
import re
import shlex
from collections import defaultdict

import pytest

from agent.__main__ import main
from agent.backup import failures, operations, schedule
from agent.backup.repository import snapshots
from agent.core.process import run
from tests.unit.agent.backup.transfer.guests import MIB, make_disk
from tests.unit.agent.own_node import define, stand_in


class Site:
    """A node with the VM `web`, and one backup target."""

    def __init__(self, target, capsys):
        self.target, self._capsys = target, capsys

    def __call__(self, line, status=0):
        ended, printed = main(shlex.split(line)), "".join(self._capsys.readouterr())
        assert ended == status, printed
        return printed

    def create_job(self, name, options=""):
        return self(f"backup job create {name} --on daily --to {self.target} {options}")

    def maintain(self):
        return self("backup repository maintain vault") if self.target == "vault" else ""

    def list_backups(self):
        return operations.list_target_backups(operations.TargetRequest(target=self.target))

    def list_jobs(self):
        return [each.job for each in self.list_backups()]


@pytest.fixture(params=["directory", "repository"])
def site(request, node, vault, tmp_path, monkeypatch, capsys):
    stand_in("systemctl", "")
    monkeypatch.setattr(schedule, "UNIT_DIR", tmp_path)
    monkeypatch.setattr(failures, "PATH", tmp_path / "failures")
    (tmp_path / "backups").mkdir()
    define("web", make_disk("web", "vda", "raw", MIB))
    return Site("vault" if request.param == "repository" else f"{tmp_path}/backups", capsys)


def test_jobs_and_manual_backups_displace_only_their_own(site):
    site.create_job("monthly", "--keep 12")
    site.create_job("nightly", "--keep 1")
    site("backup job run monthly")
    site("backup job run nightly")
    site(f"backup run web --to {site.target}")
    first = site.list_backups()[1].time
    if site.target != "vault":
        planned = site("backup job run nightly --dry-run")
        assert [x.job for x in site.list_backups() if f"web/{x.time} " in planned] == ["nightly"]
    printed = site("backup job run nightly")
    if site.target == "vault":
        planned = site("backup repository maintain vault --dry-run")
        assert re.findall(r"vm web (\w+)", planned) == [first]
        assert len(site.list_backups()) == 4
    assert first in printed + site.maintain()
    assert site.list_jobs() == ["monthly", "", "nightly"]
    manual = site.list_backups()[1].time
    assert manual in site(f"backup run web --to {site.target} --keep 1") + site.maintain()
    assert site.list_jobs() == ["monthly", "nightly", ""]


def test_a_backup_without_a_job_is_kept_and_restored(site, vault, tmp_path):
    """Without the record of its job, a backup is as 0.4.0 stored it."""
    site(f"backup run web --to {site.target}")
    if site.target == "vault":
        vault.run("tag", "--remove=job=")
    else:
        for name in ("label.json", "checksums.json"):
            next(tmp_path.glob(f"backups/vm/web/*/{name}")).unlink()
    site.create_job("nightly", "--keep 1")
    site("backup job run nightly")
    site(f"backup run web --to {site.target} --keep 1")
    site.maintain()
    assert site.list_jobs() == [None, "nightly", ""]
    site(f"backup restore web --from {site.target} --time {site.list_backups()[0].time} --as old")


@pytest.mark.parametrize("site", ["repository"], indirect=True)
def test_a_count_on_a_repository_is_told_from_none(site, vault, tmp_path):
    site.create_job("week", "--keep 7")
    site.create_job("usual")
    listed = json.loads(site("backup job list --json"))
    assert {x["name"]: x["keep"] for x in listed} == {"week": 7, "usual": None}
    site("backup job run week")
    assert {x.retention.keep for x in snapshots.list_snapshots(vault)} == {7}
    site("backup job delete week")
    site("backup repository set vault --append-only")
    file = tmp_path / "jobs.toml"
    file.write_text('[backup-jobs.a]\non = "daily"\nto = "vault"\nkeep = 12\n')
    for line in (f"config apply --dry-run {file}", "backup job set usual --keep 12"):
        assert "is append-only" in site(line, 1)


def test_no_backup_that_a_job_keeps_is_ever_deleted(site):
    chance, counts = random.Random(os.getenv("SLIPWAY_RANDOM_SEED", site.target == "vault")), {
        "a": 1,
        "b": 2,
    }
    # By a guest's present name, a token for its identity; and the backups of each token and job.
    guests, made, expired = {"web": object()}, defaultdict(list), set()
    for job, keep in counts.items():
        site.create_job(job, f"--keep {keep}")
    site("backup repository set vault --keep-last 1")
    steps = ["a", "a", "a", "b", "b", "manual", "manual", "count", "rename", "restore", "rename"]
    chance.shuffle(steps)
    for number, step in enumerate(["a", "b", *steps, "a", "a"]):
        before, name, printed = set(site.list_backups()), chance.choice(sorted(guests)), ""
        if step in counts:
            printed = site(f"backup job run {step}")
        elif step == "manual":
            printed = site(f"backup run {name} --to {site.target}")
        elif step == "count":
            job = chance.choice(sorted(counts))
            counts[job] = chance.randint(1, 3)
            site(f"backup job set {job} --keep {counts[job]}")
        elif step == "rename":
            new = "web" if "web" not in guests else f"renamed{number}"
            site(f"vm rename {name} {new}")
            guests[new] = guests.pop(name)
        else:
            backup, new = chance.choice(sorted(before, key=repr)), "web" * ("web" not in guests)
            new = new if new and backup.guest != new else f"copy{number}"
            source = f"{backup.guest} --from {site.target} --time {backup.time}"
            site(f"backup restore {source} --as {new}")
            guests[new] = object()
        printed += site.maintain() if step in (*counts, "count") else ""
        after = set(site.list_backups())
        for each in after - before:
            made[guests[each.guest], each.job].append(each)
        lost = before - after
        assert all(each.time in printed for each in lost)
        for (_, job), backups in made.items():
            kept = backups[-counts[job] :] if job else backups
            assert not lost.intersection(kept), (step, job)
        expired |= lost
    assert expired


@pytest.mark.parametrize("site", ["directory"], indirect=True)
def test_the_settings_expire_with_their_own_job(site, tmp_path, monkeypatch):
    certificate = tmp_path / "backup.crt"
    key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-keyout", "/dev/null")
    run(["openssl", "req", "-x509", *key, "-subj", "/CN=backups", "-out", certificate])
    monkeypatch.setattr("agent.backup.disaster_recovery.CERTIFICATE", certificate)
    site.create_job("monthly", "gone --keep 12")
    site.create_job("nightly", "gone --keep 1")
    site("backup job run monthly")
    site("backup job run nightly")
    site(f"backup run --cluster --to {site.target}")
    monthly, nightly, manual = sorted(tmp_path.glob("backups/cluster/*/*.cms"))
    assert nightly.stem in site("backup job run nightly")
    assert [x.exists() for x in (monthly, nightly, manual)] == [True, False, True]
