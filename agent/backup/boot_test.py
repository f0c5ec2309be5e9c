"""The operation of `slipway backup test`."""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Annotated

from pydantic import Field

from agent.backup import files
from agent.backup.model import TEST_COPY_PATTERN, Backup
from agent.backup.options import FROM_REPOSITORY, TIME
from agent.backup.repository import access, editing, restore_tests
from agent.backup.repository.restic import Restic
from agent.backup.repository.snapshots import RepositoryBackup
from agent.backup.restore import executor
from agent.backup.restore.model import RestoreChanges
from agent.backup.restore.source import Source
from agent.backup.transfer.mounts import mount_backup
from agent.backup.transfer.restoring import read_repository_disks
from agent.core.caller import Role
from agent.core.cancellation import raise_if_cancelled, uninterruptible
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.lock import file_lock
from agent.core.obstacle import describe_error_with_remedy
from agent.core.operation import Plan, Request, operation
from agent.core.process import run
from agent.core.progress import report_note, report_output, warn
from agent.core.request_fields import Option
from agent.core.wait import poll_until
from agent.guest_model.container import ContainerConfig
from agent.guest_model.disks import has_connected_agent
from agent.guest_model.isolation import DESCRIPTION, isolate, isolate_container
from agent.guest_model.lxc import config
from agent.guest_model.lxc import query as containers
from agent.guest_model.lxc.model import CONFIG_FILE
from agent.guest_model.lxc.state import RUNNING
from agent.guest_model.metadata import read_metadata
from agent.guest_model.vm import Vm
from agent.guests.container.model import ContainerRequest
from agent.guests.container.operations import boot_container, remove_container
from agent.guests.vm.model import VmRequest
from agent.guests.vm.operations import delete_stopped_vm
from agent.node import hypervisor

LOCK = Path("/run/slipway/restore-test.lock")
DEFAULT_SECONDS = 300
POLL_SECONDS = 1.0
# A container has come up if its init runs for this long.
CONTAINER_SECONDS = 10
PING = '{"execute": "guest-ping"}'


class RestoreTestRequest(Request):
    """A guest's backup in a repository. `timeout` is the seconds that the copy has to come up."""

    guest: str
    target: Annotated[str, FROM_REPOSITORY]
    time: Annotated[str | None, TIME] = None
    storage: Annotated[
        str | None,
        Option(
            "storage for the copy; default: the repository's --test-storage, or as in the backup",
            "STORAGE",
        ),
    ] = None
    timeout: Annotated[
        int, Field(ge=1, le=86400), Option("time that a VM has to come up", "SECONDS")
    ] = DEFAULT_SECONDS


@operation("backup.test", role=Role.ADMINISTRATOR, changes=True, task=True)
def boot_backup(request: RestoreTestRequest) -> Plan:
    """Boot a temporary copy without a network. Raises SlipwayError unless it comes up."""
    settings, tested = access.read_repository(request.target), ""
    is_scheduled = request.time is None and request.guest in settings.test_vms

    def record(error: str) -> None:
        result = restore_tests.RestoreTestResult(time=int(time.time()), error=error, backup=tested)
        try:
            restore_tests.record_result(
                request.target, request.guest, result, is_scheduled=is_scheduled
            )
        except (SlipwayError, OSError) as failure:
            warn(f"the result is not recorded: {describe_error_with_remedy(failure).what}")

    with file_lock(LOCK, lambda: report_note("another restore test is running; waiting for it")):
        try:
            # A node that has failed during a test still has its copy.
            _delete_copies()
            restic = access.open_repository(request.target)
            backup = editing.find_readable_backup(restic, request.guest, request.time)
            tested = backup.time
            _boot_copy(restic, backup, request.storage or settings.test_storage, request.timeout)
        except (SlipwayError, OSError) as error:
            raise_if_cancelled()
            # A misspelt name or time says nothing about the guest's backups.
            is_missing = isinstance(error, SlipwayError) and error.code is ErrorCode.NOT_FOUND
            if is_scheduled or tested or not is_missing:
                record(describe_error_with_remedy(error).what)
            raise
        record("")
    return Plan()


def _delete_copies() -> None:
    named = (x for x in hypervisor.list_domain_definitions() if TEST_COPY_PATTERN.fullmatch(x.name))
    for vm in (Vm(each.xml) for each in named):
        if read_metadata(vm).description == DESCRIPTION:
            run(hypervisor.make_vm_argv("destroy", vm.name), check=False)
            delete_stopped_vm(VmRequest(name=vm.name))
    for name in filter(TEST_COPY_PATTERN.fullmatch, containers.list_containers()):
        text = containers.read_configuration(name)
        # An interrupted restore has written no configuration.
        if not text or read_metadata(ContainerConfig(text)).description == DESCRIPTION:
            run(config.plan_lxc_kill(name).argv, check=False)
            remove_container(ContainerRequest(name=name))


def _boot_copy(restic: Restic, backup: RepositoryBackup, storage: str | None, timeout: int) -> None:
    name = f"restore-test-{secrets.token_hex(4)}"
    subject = f"backup {backup.time} of {backup.guest}"
    changes = RestoreChanges(storage, edit_vm=isolate, edit_container=isolate_container)
    try:
        with mount_backup(restic, backup) as mounted:
            memory, boot = _prepare_boot(mounted)
            _check_memory(memory)
            executor.restore_guest(Source(mounted, read_repository_disks), name, changes)
        raise_if_cancelled()
        report_note(f"Booting the {subject} as {name}, without a network")
        _check_memory(memory)
        sign = boot(name, subject, timeout)
    finally:
        with uninterruptible():
            _delete_copies()
    report_output(f"The {subject} has come up: {sign}.")


def _prepare_boot(backup: Backup) -> tuple[int, Callable[[str, str, int], str]]:
    """Return the bytes of RAM that the copy may use, and the function that boots it."""
    if backup.kind == "container":
        values = config.parse_config_values(files.read_text(backup.path / CONFIG_FILE))
        try:
            limit = config.parse_settings(values).memory_bytes
        except (ValueError, ZeroDivisionError):
            raise SlipwayError("the container's saved limits are invalid") from None
        return limit, _boot_container
    saved = files.read_definitions(backup.path)[0]
    # libvirt writes every definition with KiB.
    memory = int(saved.root.findtext("memory", "0")) << 10
    return memory, partial(_boot_vm, had_agent=has_connected_agent(saved))


def _boot_vm(name: str, subject: str, timeout: int, *, had_agent: bool) -> str:
    run(hypervisor.make_vm_argv("start", name))
    look = partial(_find_sign_of_life, name, subject, needs_agent=had_agent)
    if sign := poll_until(bool, look, timeout, POLL_SECONDS):
        return sign
    lack = "its guest agent has not answered" if had_agent else "it has written to no disk"
    raise _make_boot_error(subject, f"{lack} within {timeout} seconds")


def _boot_container(name: str, subject: str, timeout: int) -> str:
    try:
        boot_container(ContainerRequest(name=name))
    except CommandFailed as error:
        raise _make_boot_error(subject, f"the container does not start: {error.output}") from None
    seconds = min(timeout, CONTAINER_SECONDS)
    if poll_until(bool, lambda: containers.read_state(name) != RUNNING, seconds, POLL_SECONDS):
        raise _make_boot_error(subject, "the container has stopped")
    return f"its init has run for {seconds} seconds"


def _make_boot_error(subject: str, reason: str) -> SlipwayError:
    return SlipwayError(
        f"the {subject} has not come up: {reason}",
        hint="To examine it, restore it with --as, and open its console.",
    )


def read_available_bytes() -> int:
    """Return how much RAM a new program can use without swapping."""
    return int(Path("/proc/meminfo").read_text().partition("MemAvailable:")[2].split()[0]) << 10


def _check_memory(needed: int) -> None:
    """A test must not make the kernel kill a guest."""
    available = read_available_bytes()
    if needed > available:
        raise SlipwayError(
            f"the copy needs {needed >> 20} MiB of RAM, but {available >> 20} MiB are available",
            hint="Run the test on another node with --node.",
            code=ErrorCode.UNAVAILABLE,
        )


def _find_sign_of_life(name: str, subject: str, *, needs_agent: bool) -> str:
    """Return what shows that the VM has booted, if anything. Raises SlipwayError if it stopped."""
    if not hypervisor.list_active_vms().get(name):
        raise SlipwayError(f"the {subject} has not come up: the VM has stopped or paused")
    if run(hypervisor.make_vm_argv("qemu-agent-command", name, PING), check=False).status == 0:
        return "its guest agent answers"
    values = hypervisor.read_vm_statistics([name]).get(name, {})
    has_written = any(count for key, count in values.items() if key.endswith(".wr.bytes"))
    return "it writes to its disks" if has_written and not needs_agent else ""
