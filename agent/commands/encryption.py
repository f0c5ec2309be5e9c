"""`slipway encryption`: check the node's disk encryption, and change its keys."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from agent.commands.calls import add_node_option, call_operation
from agent.commands.input_files import read_text_file
from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_options import ListOption, split_commas
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.lifecycle import disk_encryption
from agent.node.encryption.model import EncryptionStatus
from agent.node.encryption.names import SEALED_RECOVERY_KEY
from agent.node.encryption.policy import UNLOCK_MODES
from agent.node.encryption.recovery import generate_recovery_key


def add_parser(commands: Subcommands) -> None:
    """Add `encryption` to the command line."""
    actions = add_command_group(
        commands,
        "encryption",
        "check the disk encryption, and change its keys",
        "Check that an encrypted node can unlock its disks, and change its keys.",
        "slipway encryption status",
    )
    parser = add_command(
        actions,
        "status",
        "check that the node can unlock its disks",
        "Unseal the disks' key with the TPM and with each Tang server, and check every encrypted "
        "disk. The exit status is 1 if there is a problem.",
        "slipway encryption status --node node2",
    )
    add_node_option(parser)
    add_json_option(parser)
    set_handler(parser, show_status)
    _add_rebind_parser(actions)
    _add_rotate_parser(actions)
    parser = add_command(
        actions,
        "open",
        "unlock the disks that are still locked",
        "Unlock the node's disks that are still locked. The node runs this at boot, and when a "
        "disk is plugged in.",
        "slipway encryption open",
    )
    add_node_option(parser)
    set_handler(parser, open_containers, report="All disks are unlocked.")


def _add_rebind_parser(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "rebind",
        "bind the disks to the TPM and the Tang servers again",
        "Seal a new key for the TPM and the Tang servers, after one of them has changed or to "
        "choose another mode. The recovery key stays the same; all other key slots are erased.",
        "slipway encryption rebind",
        "slipway encryption rebind --unlock tpm2-and-tang --tang http://192.0.2.5:7500=THUMBPRINT",
    )
    parser.add_argument("--unlock", choices=UNLOCK_MODES, help="new mode; default: the current one")
    parser.add_argument(
        "--tang",
        action=ListOption,
        type=split_commas,
        default=[],
        metavar="URL=THUMBPRINT",
        help="a Tang server; repeat for each. The servers replace the current ones",
    )
    add_node_option(parser)
    set_handler(parser, rebind)


def _add_rotate_parser(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "rotate",
        "replace the recovery key and the node's key",
        "Replace the recovery key and the node's key, and erase all other key slots. A random "
        "recovery key is encrypted for the recovery certificate, or else shown once.",
        "slipway encryption rotate",
        "slipway encryption rotate --recovery-certificate recovery.crt",
    )
    parser.add_argument(
        "--recovery-key-file",
        type=Path,
        metavar="FILE",
        help="file with your own recovery key or passphrase, or - for standard input",
    )
    parser.add_argument(
        "--recovery-certificate",
        type=Path,
        metavar="FILE",
        help="certificate for which the key is encrypted; default: the current one",
    )
    add_node_option(parser)
    set_handler(parser, rotate, question="Replace the recovery key? The old one stops working.")


def show_status(options: argparse.Namespace) -> int:
    """Print the result of a new check. Return 1 if it has found a problem."""
    status = call_operation(options, disk_encryption.read_encryption_status, Request())
    if options.json:
        print(status.model_dump_json(indent=2))
    else:
        _print_status(status)
    return 1 if status.problems else 0


def _print_status(status: EncryptionStatus) -> None:
    if not status.unlock:
        print("This node's disks are not encrypted.")
        return
    print(f"mode: {status.unlock}")
    for name, error in status.factors.items():
        print(f"{name}: {'fails' if error else 'works'}")
    for each in status.containers:
        state = ("open" if each.is_open else "locked") + ("" if each.is_current else ", old keys")
        print(f"{each.device}: {state}")
    if status.sealed_recovery_key:
        print(f"recovery key: encrypted in {SEALED_RECOVERY_KEY}")
    for problem in status.problems:
        print(f"problem: {problem.what}\n  {problem.todo}")


def open_containers(options: argparse.Namespace) -> int:
    """Open the containers that are still locked."""
    call_operation(options, disk_encryption.open_containers, Request())
    return 0


def rebind(options: argparse.Namespace) -> int:
    """Seal a new node key, and print the status."""
    pairs = (each.partition("=") for each in options.tang)
    servers = [{"url": url, "thumbprint": thumbprint} for url, _, thumbprint in pairs]
    request = disk_encryption.RebindRequest(unlock=options.unlock, tang=servers)
    _print_status(call_operation(options, disk_encryption.rebind, request))
    return 0


def rotate(options: argparse.Namespace) -> int:
    """Replace both keys. A key that is shown is printed first, so that it cannot get lost."""
    key, certificate = _read(options.recovery_key_file), _read(options.recovery_certificate)
    request = disk_encryption.RotateRequest(recovery_key=key, certificate=certificate)
    before = call_operation(options, disk_encryption.read_encryption_status, Request())
    is_sealed = (certificate or before.sealed_recovery_key) and before.unlock != "passphrase"
    if key is None and before.unlock and not is_sealed:
        key = generate_recovery_key()
        request = disk_encryption.RotateRequest(recovery_key=key, certificate=certificate)
        print(f"New recovery key: {key}")
        print("Store it outside the cluster. Keep both keys until a rotation has succeeded.")
        sys.stdout.flush()
    status = call_operation(options, disk_encryption.rotate, request)
    _print_status(status)
    if status.sealed_recovery_key:
        print(
            f"Store the encrypted recovery key outside the cluster:\n{status.sealed_recovery_key}"
        )
    return 0


def _read(path: Path | None) -> str | None:
    return None if path is None else read_text_file(path).strip()
