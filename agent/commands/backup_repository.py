"""`slipway backup repository`, and the commands that verify, protect and annotate backups."""

from __future__ import annotations

import argparse
import getpass
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

from pydantic import SecretStr

from agent.backup.boot_test import RestoreTestRequest, boot_backup
from agent.backup.keys import is_encrypted_key, unlock_key
from agent.backup.repository import operations
from agent.backup.repository.model import RETENTION_KEYS, Repository
from agent.backup.repository.query import ListedRepository
from agent.backup.repository.restore_tests import RestoreTestResult
from agent.commands.calls import add_no_wait_option, add_node_option, call_change, call_operation
from agent.commands.input_files import (
    read_pem_file,
    read_text_file,
)
from agent.commands.output import (
    add_show_command,
    format_minute,
    print_entry,
    print_json,
)
from agent.commands.parsers import (
    INTERNAL,
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_options import ListOption
from agent.core.cli_table import format_table
from agent.core.cli_terminal import TaskStarted, set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Operation, Plan, Request, RequestT
from agent.core.text_encoding import find_certificates, strip_lines
from agent.monitoring.cache import delete_cached

# The placeholder of each setting that is an option with a value.
OPTIONS = {
    "username": "NAME",
    "host_key": "KEY",
    "region": "REGION",
    "bandwidth_mib": "N",
    **dict.fromkeys(RETENTION_KEYS, "N"),
    "window": "FROM-TO",
    "maintenance_node": "NODE",
    "verify_days": "N",
    "copy_to": "REPOSITORY",
    "test_vms": "GUEST,GUEST",
    "test_days": "N",
    "test_storage": "STORAGE",
}
FLAGS = ("append_only", "read_only")
LOCATION_HELP = (
    "/PATH, storage:STORAGE/DIRECTORY for NFS and SMB, sftp://USER@HOST//PATH, "
    "s3:https://HOST/BUCKET or rest:https://HOST/PATH"
)


def add_commands(actions: Subcommands) -> None:
    """Add the commands to `slipway backup`."""
    group = add_command_group(
        actions,
        "repository",
        "manage deduplicated, encrypted backup targets",
        "Manage the repositories of the cluster. A repository is a backup target that stores each "
        "block only once, encrypted.",
        "slipway backup repository create vault storage:nas/vault --keep-daily 7",
    )
    _add_add(group)
    _add_changes(group)
    _add_maintenance(group)
    _add_verify(actions)
    _add_set_backup(actions)


def _add_add(group: Subcommands) -> None:
    parser = add_command(
        group,
        "create",
        "create a repository, or connect to an existing one",
        "Create a repository with a random password. The password is encrypted for the backup "
        "certificate, or else shown once. An existing repository needs --key or --password-file. "
        "Without a --keep option, all backups are kept.",
        "slipway backup repository create vault storage:nas/vault --keep-daily 7 --keep-monthly 6",
        "slipway backup repository create vault storage:nas/vault --key backup.key",
    )
    _add_name(parser)
    parser.add_argument("location", metavar="LOCATION", help=LOCATION_HELP)
    opening = parser.add_mutually_exclusive_group()
    opening.add_argument(
        "--password-file",
        type=Path,
        metavar="FILE",
        help="file with the repository's password, or - for standard input",
    )
    add_key_option(opening)
    opening.add_argument(
        "--hide-password",
        action="store_true",
        help="never print the generated password; this needs a backup certificate",
    )
    _add_settings(parser)
    set_handler(parser, add_repository)

    parser = add_command(
        group,
        "list",
        "list the repositories",
        "List the repositories, with their retention and the results of their maintenance.",
        "slipway backup repository list",
    )
    add_json_option(parser)
    set_handler(parser, show_repositories)
    add_show_command(group, "a repository", show_repository, "vault")


def _add_changes(group: Subcommands) -> None:
    parser = add_command(
        group,
        "set",
        "change a repository's settings",
        "Change the given settings. An empty value restores the default. The next maintenance "
        "deletes the backups that a new retention does not keep.",
        "slipway backup repository set vault --keep-weekly 4 --copy-to offsite",
    )
    _add_name(parser)
    parser.add_argument("--location", metavar="LOCATION", help="new location, after you moved it")
    _add_settings(parser)
    set_handler(parser, change_repository, report="Changed repository {name}.")

    parser = add_command(
        group,
        "delete",
        "remove a repository from the configuration",
        "Remove a repository and its password from the configuration. Its data is kept, but can "
        "then be read only with the password or the key of the backup certificate.",
        "slipway backup repository delete vault",
    )
    _add_name(parser)
    add_dry_run_option(parser)
    set_handler(
        parser,
        remove_repository,
        question="Remove repository {name}? To read it again, you need its password or backup.key.",
        report="Removed repository {name}; its data was kept.",
    )


def _add_maintenance(group: Subcommands) -> None:
    parser = add_command(
        group,
        "maintain",
        "run a repository's daily maintenance now",
        "Verify the next part of the data, copy new backups off-site, delete the backups that "
        "have expired, and free their space. A dry run lists those backups.",
        "slipway backup repository maintain vault",
    )
    _add_name(parser)
    add_dry_run_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, maintain_repository, report="Maintained repository {name}.")

    parser = add_command(
        group,
        "repair",
        "remove damaged data from a repository",
        "Verify all data, and remove what is damaged, so that later backups save it again. The "
        "backups that have lost data are listed.",
        "slipway backup repository repair vault",
    )
    _add_name(parser)
    add_request_options(parser, operations.RepairRequest)
    add_no_wait_option(parser)
    set_handler(
        parser,
        repair_repository,
        question=lambda options: (
            "Delete the backups in {name} that have lost data?" if options.delete_damaged else ""
        ),
        report="Repository {name} has no damage.",
    )

    parser = add_command(
        group,
        "run-due",
        INTERNAL,
        "Run the maintenance, restore tests and verifications that are due. A timer runs this.",
        "slipway backup repository run-due",
    )
    add_no_wait_option(parser)
    set_handler(parser, run_due_work)


def _add_verify(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "verify",
        "check the backups in a backup target for damage",
        "Read all data in a repository, or compare the backups in a directory with their "
        "checksums. Damage raises an alert, and the exit status is 1.",
        "slipway backup verify --from vault",
    )
    add_request_options(parser, operations.VerifyRequest)
    add_node_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, verify_backups, report="Found no damage in {place}.")


def _add_set_backup(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "set",
        "protect a backup, or change its notes",
        "Change a backup in a repository. Retention neither deletes nor counts a protected backup.",
        'slipway backup set web 20260301T010000Z --from vault --protected --notes "Release 2"',
    )
    parser.add_argument("guest", metavar="GUEST", help="name of the guest in the backup")
    parser.add_argument("time", metavar="TIME", help="time of the backup, as `list` shows it")
    add_request_options(parser, operations.ChangeBackupRequest)
    add_node_option(parser)
    set_handler(parser, change_backup, report="Changed backup {time} of guest {guest}.")


def _add_name(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME", help="name of the repository")


def add_key_option(parser: argparse._ActionsContainer) -> None:
    """Add --key; see `read_key`."""
    parser.add_argument(
        "--key",
        type=Path,
        metavar="FILE",
        help="private key of the backup certificate; its passphrase is prompted for",
    )


def _add_settings(parser: argparse.ArgumentParser) -> None:
    def describe(key: str) -> str:
        field = Repository.model_fields[key]
        text = field.description or ""
        text = text if text[1].isdigit() or text[1].isupper() else text[0].lower() + text[1:]
        return f"{text}; default: {field.default}" if field.default else text

    for key, placeholder in OPTIONS.items():
        option, action = f"--{key.replace('_', '-')}", ListOption if "," in placeholder else "store"
        parser.add_argument(option, action=action, metavar=placeholder, help=describe(key))
    for key in FLAGS:
        option = f"--{key.replace('_', '-')}"
        parser.add_argument(option, action=argparse.BooleanOptionalAction, help=describe(key))
    parser.add_argument(
        "--secret-file",
        type=Path,
        metavar="FILE",
        help=f"file with the {describe('secret')}, or - for standard input",
    )
    parser.add_argument("--ca-certificate", metavar="FILE", help=describe("ca_certificate"))
    add_dry_run_option(parser)


def _collect_settings(options: argparse.Namespace) -> dict[str, Any]:
    given = {x: getattr(options, x, None) for x in (*OPTIONS, *FLAGS, "location", "ca_certificate")}
    if options.ca_certificate:
        text = read_pem_file(options.ca_certificate)
        given["ca_certificate"] = "".join(find_certificates(text)) or text
    return {key: None if x == "" else x for key, x in given.items() if x is not None}


def _read_secret(path: Path | None) -> SecretStr | None:
    if path is None:
        return None
    text = read_text_file(path)
    if not text.strip() or "\0" in text:
        message = (
            "the secret contains a NUL character" if "\0" in text else "the file has no secret"
        )
        raise SlipwayError(message, where=str(path), code=ErrorCode.INVALID)
    return SecretStr(strip_lines(text.strip()))


def read_key(path: Path | None) -> SecretStr | None:
    """Return a private key without its passphrase, which comes from the terminal or the input."""
    if path is None:
        return None
    key, passphrase = read_pem_file(path), ""
    if is_encrypted_key(key):
        prompt = f"Passphrase of {path}: "
        passphrase = getpass.getpass(prompt) if sys.stdin.isatty() else sys.stdin.readline()
    return SecretStr(unlock_key(key, passphrase.rstrip("\r\n")))


def add_repository(options: argparse.Namespace) -> int:
    """Add a repository, and print a password that is kept nowhere outside the cluster."""
    request = operations.AddRequest(
        name=options.name,
        settings=_collect_settings(options),
        secret=_read_secret(options.secret_file),
        password=_read_secret(options.password_file),
        key=read_key(options.key),
        show_password=not (options.hide_password or options.password_file or options.key),
        dry_run=options.explain,
    )
    added = call_operation(options, operations.add_repository, request)
    if options.explain:
        print("\n".join(added.commands))
        return 0
    print(f"{'Created' if added.is_new else 'Connected to'} repository {options.name}.")
    if added.is_sealed:
        print("The key of the backup certificate opens it if all nodes are lost.")
    if added.password:
        print("Keep its password outside the cluster. It is not shown again, and if all nodes are")
        print(f"lost, the backups cannot be read without it.\nPassword: {added.password}")
    return 0


def change_repository(options: argparse.Namespace) -> int:
    """Change a repository's settings."""
    request = operations.SetRequest(
        name=options.name,
        settings=_collect_settings(options),
        secret=_read_secret(options.secret_file),
        dry_run=options.explain,
    )
    return call_change(options, operations.change_repository, request)


def remove_repository(options: argparse.Namespace) -> int:
    """Remove a repository from the configuration."""
    request = operations.RepositoryRequest(name=options.name, dry_run=options.explain)
    return call_change(options, operations.remove_repository, request)


def show_repositories(options: argparse.Namespace) -> int:
    """Print the repositories."""
    found = call_operation(options, operations.list_repositories, Request())
    if options.json:
        print_json(found)
    else:
        headings = ("NAME", "LOCATION", "RETENTION", "COPY", "NODE", "VERIFIED", "STATE")
        print(format_table(headings, map(_format_row, found)))
    return 0


def show_repository(options: argparse.Namespace) -> int:
    """Print a repository's settings and state."""
    found = call_operation(options, operations.list_repositories, Request())
    entries = {each.name: each if options.json else _summarize_tests(each) for each in found}
    return print_entry(options, "repository", entries)


def _summarize_tests(listed: ListedRepository) -> dict[str, object]:
    """A later manual test of an older backup must not hide the failure that raises an alert."""
    tests = {guest: _describe_test(each) for guest, each in listed.tests.items()}
    for guest, each in listed.scheduled_tests.items():
        if each.error and each != listed.tests[guest]:
            tests[guest] += f"; before that, {_describe_test(each)}"
    return listed.model_dump(mode="json", exclude={"scheduled_tests"}) | {"tests": tests}


def _describe_test(result: RestoreTestResult) -> str:
    subject = f"the backup {result.backup} " if result.backup else ""
    when = format_minute(result.time)
    return subject + (f"failed on {when}: {result.error}" if result.error else f"passed on {when}")


def _format_row(listed: ListedRepository) -> tuple[str, ...]:
    settings, state = listed.settings, listed.state
    counts = (f"{x.removeprefix('keep_')}={settings[x]}" for x in RETENTION_KEYS if settings[x])
    return (
        listed.name,
        settings["location"],
        ",".join(counts) or "all",
        settings["copy_to"] or "-",
        listed.node or "-",
        format_minute(state.verified),
        _describe_state(listed),
    )


def _describe_state(listed: ListedRepository) -> str:
    if listed.state.damage:
        return f"damaged: {listed.state.damage}"
    failed = ", ".join(vm for vm, result in listed.scheduled_tests.items() if result.error)
    return listed.failure or (f"failed restore tests: {failed}" if failed else "ok")


def call_and_refresh(
    options: argparse.Namespace, operation: Operation[RequestT, Plan], request: RequestT
) -> int:
    """Call an operation whose result the alerts report."""
    try:
        return call_change(options, operation, request)
    finally:
        # `slipway problems` then shows the result at once. Only root can delete the report.
        with suppress(PermissionError):
            delete_cached("backups")


def maintain_repository(options: argparse.Namespace) -> int:
    """Run a repository's maintenance."""
    request = read_request(operations.MaintenanceRequest, options)
    return call_and_refresh(options, operations.maintain_repository, request)


def repair_repository(options: argparse.Namespace) -> int:
    """Repair a repository."""
    request = read_request(operations.RepairRequest, options)
    return call_and_refresh(options, operations.repair_repository, request)


def verify_backups(options: argparse.Namespace) -> int:
    """Verify the backups in a target."""
    request = read_request(operations.VerifyRequest, options)
    return call_and_refresh(options, operations.verify_backups, request)


def run_due_work(options: argparse.Namespace) -> int:
    """Run each due job as a task. A failure is left to the alerts, and does not stop the others."""
    due = call_operation(options, operations.list_due_work, Request())
    for name in due.repositories:
        request = operations.MaintenanceRequest(name=name, scheduled=True)
        _run_job(options, operations.maintain_repository, request)
    for name, vm in due.tests:
        _run_job(options, boot_backup, RestoreTestRequest(guest=vm, target=name))
    for target in due.folders:
        own = operations.VerifyRequest(target=target, own=True)
        _run_job(options, operations.verify_backups, own)
    return 0


def _run_job(
    options: argparse.Namespace, operation: Operation[RequestT, Plan], request: RequestT
) -> None:
    try:
        call_and_refresh(options, operation, request)
    except TaskStarted as started:
        print(started.task_id)
    except (SlipwayError, OSError) as error:
        print(f"slipway: {error}", file=sys.stderr)


def change_backup(options: argparse.Namespace) -> int:
    """Change a backup's notes or protection."""
    request = read_request(operations.ChangeBackupRequest, options, time=options.time)
    return call_change(options, operations.change_backup, request)
