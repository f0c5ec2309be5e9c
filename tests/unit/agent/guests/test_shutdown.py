"""Guests go down with their node and start again with it: real libvirt, and machines that obey."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from contextvars import Context
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.core.command_plan import Command
from agent.core.errors import TransientError
from agent.core.files import temporary_path
from agent.core.process import run
from agent.core.wait import Backoff
from agent.guests import shutdown
from agent.node import config, hypervisor
from agent.node.guest_lock import lock_guest
from tests.lab import button_guest
from tests.unit.agent.own_node import define, libvirt, own_folders

pytestmark = pytest.mark.lab

DISK = "<disk type='file' device='disk'><source file='{}'/><target dev='sda' bus='sata'/></disk>"
AMPLE = 300.0


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    with own_folders(tmp_path_factory.mktemp("node")), libvirt():
        yield


@pytest.fixture
def disk(node: None, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """That of the machine `web`, which runs as `db` does; `off` does not."""
    # The machines need a moment until they notice their button.
    monkeypatch.setattr(shutdown, "REPEAT_SHUTDOWN_SECONDS", 1.0)
    monkeypatch.setattr(shutdown, "POLL_SECONDS", 0.1)
    for name in ("web", "db", "off"):
        Path(f"/var/lib/{name}.img").write_bytes(button_guest.disk())
        define(name, DISK.format(f"/var/lib/{name}.img"))
    for name in ("web", "db"):
        run(["virsh", "start", name])
    yield Path("/var/lib/web.img")
    for name in hypervisor.list_active_vms():
        run(["virsh", "destroy", name])
    for name in hypervisor.list_persistent_vms():
        run(["virsh", "undefine", name])


def ending(name: str) -> str:
    """How the machine's last run ended, in libvirt's words."""
    lines = Path(f"/var/log/libvirt/qemu/{name}.log").read_text().splitlines()
    return next(line for line in reversed(lines) if "shutting down" in line).partition("=")[2]


def test_all_are_asked_and_what_ran_starts_again(disk: Path) -> None:
    shutdown.shut_down_local_guests(AMPLE)
    assert hypervisor.list_active_vms() == {}
    assert (ending("web"), ending("db")) == ("shutdown", "shutdown")
    run(["virsh", "undefine", "db"])
    disk.rename("/var/lib/elsewhere")
    pauses = []

    def sleep(seconds: float) -> None:
        pauses.append(seconds)
        if len(pauses) == 2:
            Path("/var/lib/elsewhere").rename(disk)

    shutdown.start_previously_running_guests(tries=Backoff(1, 1, sleep=sleep))
    assert len(pauses) == 2
    assert hypervisor.list_active_vms() == {"web": True}
    assert not list(shutdown.RESUME_DIR.iterdir())


def test_a_guest_that_arrives_while_others_start_is_started_too(
    disk: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shutdown.shut_down_local_guests(AMPLE, only={"vm-web"})
    perform = shutdown.run_plan

    def and_one_arrives(commands: Iterable[Command], *, undo: bool) -> None:
        monkeypatch.setattr(shutdown, "run_plan", perform)
        perform(commands, undo=undo)
        (shutdown.RESUME_DIR / "vm-off").touch()

    monkeypatch.setattr(shutdown, "run_plan", and_one_arrives)
    shutdown.start_previously_running_guests()
    assert hypervisor.list_active_vms().keys() == {"web", "db", "off"}


def test_a_guest_does_not_start_while_a_command_changes_it(disk: Path) -> None:
    shutdown.shut_down_local_guests(AMPLE)
    running, command, other_caller = [], ExitStack(), Context()
    other_caller.run(command.enter_context, lock_guest("web", "disk move"))

    def sleep(seconds: float) -> None:
        running.append(set(hypervisor.list_active_vms()))
        other_caller.run(command.close)

    shutdown.start_previously_running_guests(tries=Backoff(1, 1, sleep=sleep))
    assert running == [{"db"}]
    assert hypervisor.list_active_vms().keys() == {"web", "db"}


def test_a_marker_that_is_being_written_is_left_to_its_writer(disk: Path) -> None:
    shutdown.shut_down_local_guests(AMPLE, only={"vm-web"})
    unfinished = temporary_path(shutdown.RESUME_DIR / "vm-off")
    unfinished.touch()
    shutdown.start_previously_running_guests()
    assert list(shutdown.RESUME_DIR.iterdir()) == [unfinished]
    unfinished.unlink()


def test_a_damaged_configuration_costs_no_guest_its_power(disk: Path) -> None:
    config.PATH.parent.mkdir(exist_ok=True)
    config.PATH.write_text("shutdown_seconds = 'long'\n")
    assert main(["guest", "shut-down"]) == 0
    assert (ending("web"), ending("db")) == ("shutdown", "shutdown")


def test_who_takes_no_notice_loses_its_power_in_time(disk: Path) -> None:
    run(["virsh", "destroy", "web"])
    disk.write_bytes(bytes(button_guest.SIZE))
    run(["virsh", "start", "web"])
    shutdown.shut_down_local_guests(2)
    assert hypervisor.list_active_vms() == {}
    assert ending("web") == "destroyed"
    disk.unlink()
    with pytest.raises(TransientError, match="vm web: "):
        shutdown.start_previously_running_guests(tries=Backoff(1, 1, total=0))
    assert not list(shutdown.RESUME_DIR.iterdir())


def test_one_that_ends_by_itself_in_the_last_moment_keeps_no_other_on(
    disk: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def wait(asked: frozenset[str], seconds: float) -> frozenset[str]:
        run(["virsh", "destroy", "db"], check=False)
        return asked

    monkeypatch.setattr(shutdown, "wait_for_shutdown", wait)
    shutdown.shut_down_local_guests(AMPLE)
    assert hypervisor.list_active_vms() == {}


def test_the_limit_is_in_the_nodes_configuration() -> None:
    text = 'fqdn = "a.example.org"\n{}[storage]\nkind = "directory"\npath = "/x"\n[boot]\n'
    text += "esps = []\nkernel_parameters = []\n"
    assert config.parse(text.format("")).shutdown_seconds == 300
    assert config.parse(text.format("shutdown_seconds = 20\n")).shutdown_seconds == 20
