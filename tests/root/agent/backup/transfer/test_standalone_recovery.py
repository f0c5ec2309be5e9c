"""The settings of a standalone node bring back its guests, schedules and API tokens."""

import shlex
import tarfile

import pytest

from agent.__main__ import main, make_parser
from agent.access.section import SECTION
from agent.api.authentication import operations as tokens
from agent.api.authentication import records
from agent.backup import disaster_recovery, schedule
from agent.backup.model import Retention
from agent.configuration import read_section
from agent.core.process import run
from tests.unit.agent.backup.transfer.guests import MIB, make_disk
from tests.unit.agent.own_node import define, stand_in
from tests.unlock_servers import Administrator

pytestmark = pytest.mark.usefixtures("node", "vault")


def unpack(archive, key, folder):
    how = ["-inform", "DER", "-inkey", key, "-in", archive, "-out", folder.with_suffix(".tar")]
    run(["openssl", "cms", "-decrypt", *how])
    with tarfile.open(folder.with_suffix(".tar")) as plain:
        plain.extractall(folder, filter="data")
    return folder


def test_guests_schedules_and_tokens_are_recovered(tmp_path, monkeypatch):
    stand_in("systemctl", "")
    monkeypatch.setattr(schedule, "UNIT_DIR", tmp_path)
    administrator = Administrator(tmp_path / "key")
    disaster_recovery.set_backup_encryption_cert(administrator.certificate)
    define("web", make_disk("web", "vda", "raw", MIB))
    for line in (
        "backup run web --to vault",
        "backup restore web --from vault --as shop --number 345",
        "backup job create nightly shop --to vault --on 02:00",
        "api token create ci --user root",
    ):
        assert main(line.split()) == 0
    saved = records.find_token("root", "ci")
    archive = disaster_recovery.back_up_configuration(tmp_path, Retention(job="", keep=1))
    folder = unpack(archive, administrator.key, tmp_path / "found")
    lines = [x for x in disaster_recovery.build_recovery_commands(folder, "vault") if x[0] != "#"]
    assert {
        "slipway backup restore shop --from vault --number 345",
        "slipway backup job create nightly shop --on 02:00 --to vault",
        f"slipway api token restore {folder}",
    } <= set(lines)
    assert any(line.startswith("slipway backup restore web ") for line in lines)
    for line in lines:
        make_parser().parse_args(shlex.split(line)[1:])
    tokens.revoke_api_token(tokens.TokenRequest(user="root", name="ci"))
    assert main(shlex.split(lines[-1])[1:]) == 0
    assert records.explain_disabled(records.find_token("root", "ci"))
    assert main("api token enable ci --user root".split()) == 0
    enabled = records.find_token("root", "ci")
    assert (enabled.token, enabled.sha256) == (saved.token, saved.sha256)
    assert not records.explain_disabled(enabled)

    (folder / disaster_recovery.LOCAL_STATE_NAME).unlink()
    assert "lacks the node's guests" in str(
        disaster_recovery.build_recovery_commands(folder, "vault")
    )


def test_a_recovered_guest_keeps_its_grants(tmp_path):
    administrator = Administrator(tmp_path / "key")
    disaster_recovery.set_backup_encryption_cert(administrator.certificate)
    define("web", make_disk("web", "vda", "raw", MIB))
    for line in ("backup run web --to vault", "acl grant operator --user nobody --guest web"):
        assert main(line.split()) == 0
    (grant,) = read_section(SECTION).grants
    archive = disaster_recovery.back_up_configuration(tmp_path, Retention(job="", keep=1))
    folder = unpack(archive, administrator.key, tmp_path / "found")
    run(["virsh", "undefine", "web"])
    for line in disaster_recovery.build_recovery_commands(folder, "vault"):
        assert line[0] == "#" or main(shlex.split(line)[1:]) == 0
    assert read_section(SECTION).grants == (grant,)
