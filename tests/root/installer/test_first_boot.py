"""The program of the first boot: from medium or server, through the plan, onto the node."""

from __future__ import annotations

import stat
import tomllib
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.text_encoding import normalize_script
from agent.node.config import FIRST_BOOT, FIRST_BOOT_UNIT
from image.media.prepare import read_first_boot_program
from installer.answers.hooks import FirstBoot
from installer.answers.prepared_iso import MAXIMUM_PROGRAM_BYTES
from installer.execute.files import write_root_only_executable
from installer.first_boot import fetch_first_boot_program
from installer.plan.formatting import format_installation_plan
from installer.plan.model import InstallationPlan, WriteFirstBootProgram
from installer.plan.planner import make_plan
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.answers.servers import QUICK, cut, make_certificate, reply, serving
from tests.unit.installer.plan.network.machines import STATIC, nic
from tests.unit.installer.plan.storage.machines import disk, machine

PROGRAM = b"#!/bin/sh\nexit 0\n\xff"
ORDERINGS = ("before-network", "network-online", "fully-up")
UNIT = f"/etc/systemd/system/{FIRST_BOOT_UNIT}"
LINK = f"/etc/systemd/system/multi-user.target.wants/{FIRST_BOOT_UNIT}"


def from_url(url: str, fingerprint: str | None = None) -> FirstBoot:
    return FirstBoot(source="from-url", url=url, cert_fingerprint=fingerprint)


def plan(**table: str) -> InstallationPlan:
    inventory = machine(disk("sda")).model_copy(update={"interfaces": (nic(1),)})
    return make_plan(load(MINIMAL | {"network": STATIC, "first-boot": table}).answer, inventory)


@pytest.fixture
def told() -> list[str]:
    return []


def test_from_the_medium(tmp_path: Path, told: list[str]) -> None:
    file = tmp_path / "first-boot"
    file.write_bytes(PROGRAM)
    assert fetch_first_boot_program(FirstBoot(source="from-iso"), told.append, file) == PROGRAM


SCRIPT = "#!/bin/sh\necho gr\u00fcn\n"


@pytest.mark.parametrize(
    "saved",
    [
        SCRIPT.replace("\n", "\r\n").encode(),
        SCRIPT.encode("utf-8-sig"),
        SCRIPT.encode("utf-16"),
        SCRIPT.replace("\n", "\r\n").encode("utf-8-sig"),
    ],
)
def test_a_script_that_windows_saved_starts(saved: bytes, tmp_path: Path, told: list[str]) -> None:
    file = tmp_path / "first-boot"
    file.write_bytes(saved)
    assert (
        fetch_first_boot_program(FirstBoot(source="from-iso"), told.append, file) == SCRIPT.encode()
    )
    assert told == [f"{file}: converted Windows line endings or encoding"]
    assert read_first_boot_program(file) == SCRIPT.encode()


def test_only_what_is_wrong_is_mended() -> None:
    old = "#!/bin/sh\r\necho gr\u00fcn\r\n".encode("cp1252")
    assert normalize_script(old) == old.replace(b"\r\n", b"\n")
    for other in (b"\x7fELF\r\n\0", b"#!/bin/sh\nprintf 'a\r\n'\n", b"<html>\r\n"):
        assert normalize_script(other) == other


def test_it_must_be_on_the_medium(tmp_path: Path, told: list[str]) -> None:
    with pytest.raises(SlipwayError, match="cannot be read: No such file"):
        fetch_first_boot_program(FirstBoot(source="from-iso"), told.append, tmp_path / "first-boot")


def test_from_a_server_that_is_not_there_at_once(tmp_path: Path, told: list[str]) -> None:
    certificate = tmp_path / "server.pem"
    fingerprint = make_certificate(certificate).replace(":", "").lower()
    replies = (reply(500), cut(PROGRAM), reply(200, PROGRAM))
    with serving(*replies, certificate=certificate) as server:
        table = from_url(f"https://127.0.0.1:{server.port}/p?key=hunter2", fingerprint)
        assert fetch_first_boot_program(table, told.append, patience=QUICK) == PROGRAM
    assert [request.method for request in server.asked] == ["GET"] * 3
    assert len(told) == 2
    assert "hunter2" not in str(told)


def test_only_the_pinned_server_is_believed(tmp_path: Path, told: list[str]) -> None:
    make_certificate(tmp_path / "server.pem")
    with serving(reply(200, PROGRAM), certificate=tmp_path / "server.pem") as server:
        table = from_url(f"https://127.0.0.1:{server.port}/", "0" * 64)
        with pytest.raises(SlipwayError, match="not trusted") as caught:
            fetch_first_boot_program(table, told.append, patience=QUICK)
    assert "first-boot.cert-fingerprint" in str(caught.value.hint)


@pytest.mark.parametrize("status", [204, 404])
def test_no_program_is_an_error(status: int, told: list[str]) -> None:
    with serving(reply(status)) as server:
        with pytest.raises(SlipwayError):
            fetch_first_boot_program(
                from_url(f"http://127.0.0.1:{server.port}/"), told.append, patience=QUICK
            )


@pytest.mark.parametrize("size", [MAXIMUM_PROGRAM_BYTES, MAXIMUM_PROGRAM_BYTES + 1])
def test_a_program_that_is_too_large_is_not_cut(size: int, tmp_path: Path, told: list[str]) -> None:
    content = PROGRAM.ljust(size, b"\n")
    (tmp_path / "first-boot").write_bytes(content)
    with serving(reply(200, content)) as server:
        tables = (FirstBoot(source="from-iso"), from_url(f"http://127.0.0.1:{server.port}/"))
        for table in tables:
            if size > MAXIMUM_PROGRAM_BYTES:
                with pytest.raises(SlipwayError, match="larger than 1 MiB"):
                    fetch_first_boot_program(table, told.append, tmp_path / "first-boot", QUICK)
            else:
                assert (
                    fetch_first_boot_program(table, told.append, tmp_path / "first-boot", QUICK)
                    == content
                )


def test_a_web_page_is_no_program(tmp_path: Path, told: list[str]) -> None:
    (tmp_path / "first-boot").write_text("<!DOCTYPE html>")
    with pytest.raises(SlipwayError, match="not a program"):
        fetch_first_boot_program(FirstBoot(source="from-iso"), told.append, tmp_path / "first-boot")


def test_the_plan_puts_it_on_the_node() -> None:
    made = plan(source="from-url", url="https://user:hunter2@example.com/p?key=hunter2")
    kinds = [action.kind for action in made.actions]
    assert kinds.index("unpack-image") < kinds.index("write-first-boot") < kinds.index("unmount")
    action = next(action for action in made.actions if isinstance(action, WriteFirstBootProgram))
    assert (action.path, action.source) == (str(FIRST_BOOT), "example.com")
    assert "hunter2" not in made.model_dump_json()
    assert (
        f"put the first-boot program from example.com at {FIRST_BOOT}"
        in format_installation_plan(made)
    )


@pytest.mark.parametrize("ordering", ORDERINGS)
def test_the_node_knows_when_it_runs(ordering: str) -> None:
    files = {file.path: file for file in plan(source="from-iso", ordering=ordering).files}
    assert tomllib.loads(files["/etc/slipway/node.toml"].content)["first_boot"] == ordering
    assert f"\nExecStart={FIRST_BOOT} {ordering}\n" in files[UNIT].content
    is_ordered = "\nAfter=slipway-configuration.service\n" in files[UNIT].content
    assert is_ordered == (ordering == "fully-up")
    # The agent starts the one that needs the agent's steps.
    assert (LINK in files) == (ordering != "fully-up")
    if LINK in files:
        assert files[LINK].link_target == UNIT


def test_without_a_program_there_is_no_unit() -> None:
    inventory = machine(disk("sda")).model_copy(update={"interfaces": (nic(1),)})
    made = make_plan(load(MINIMAL | {"network": STATIC}).answer, inventory)
    assert not [file.path for file in made.files if FIRST_BOOT_UNIT in file.path]
    assert not [action for action in made.actions if isinstance(action, WriteFirstBootProgram)]


@pytest.mark.parametrize("ordering", ORDERINGS)
def test_systemd_understands_the_unit(ordering: str, tmp_path: Path) -> None:
    files = {file.path: file for file in plan(source="from-iso", ordering=ordering).files}
    write_root_only_executable(PROGRAM, str(FIRST_BOOT), tmp_path)
    unit = tmp_path / FIRST_BOOT_UNIT
    # The path of a program that exists.
    unit.write_text(files[UNIT].content.replace(str(FIRST_BOOT), f"{tmp_path}{FIRST_BOOT}"))
    result = run(["systemd-analyze", "verify", "--man=no", "--recursive-errors=no", unit])
    assert result.stderr == ""


def test_only_root_may_see_the_program(tmp_path: Path) -> None:
    write_root_only_executable(PROGRAM, str(FIRST_BOOT), tmp_path)
    program = tmp_path / str(FIRST_BOOT).lstrip("/")
    assert program.read_bytes() == PROGRAM
    for path in (program, program.parent):
        assert stat.S_IMODE(path.stat().st_mode) == 0o700


def test_the_program_cannot_leave_the_target(tmp_path: Path) -> None:
    (tmp_path / "target/var/lib").mkdir(parents=True)
    (tmp_path / "outside").mkdir()
    (tmp_path / "target/var/lib/slipway").symlink_to(tmp_path / "outside")
    with pytest.raises(SlipwayError, match="outside of the target"):
        write_root_only_executable(PROGRAM, str(FIRST_BOOT), tmp_path / "target")
    assert list((tmp_path / "outside").iterdir()) == []
