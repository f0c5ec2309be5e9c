"""UEFI variables and TPM state are packed, and written only to the VM's own files."""

import pytest

from agent.core.errors import SlipwayError
from agent.guest_model import firmware
from tests.unit.agent.guest_model.samples import VMS

STATE = {"uefi-variables": b"boot entries", "tpm2/tpm2-00.permall": b"sealed key"}


def test_state_goes_through_an_archive_to_private_files(tmp_path, monkeypatch):
    monkeypatch.setattr(firmware, "TPM_FOLDER", tmp_path / "swtpm")
    vm = VMS["windows11"].with_variables_at(tmp_path / "vars.fd")
    assert firmware.read_state(vm) == {}
    firmware.write_state(vm, firmware.unpack(firmware.pack(STATE)))
    assert firmware.read_state(vm) == STATE
    files = [path for path in tmp_path.rglob("*") if path.is_file()]
    assert [path.stat().st_mode & 0o777 for path in files] == [0o600, 0o600]
    assert (tmp_path / "swtpm" / vm.uuid / "tpm2/tpm2-00.permall") in files


@pytest.mark.parametrize(
    "packed", [b"", b"text", firmware.pack({"../passwd": b""}), firmware.pack(STATE)[:515]]
)
def test_an_archive_with_anything_else_is_rejected(packed):
    with pytest.raises(SlipwayError, match="damaged"):
        firmware.unpack(packed)
