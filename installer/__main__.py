"""The installer's command line: `python3 -m installer …`.

Exit status: 0 done, 1 the answer file is not valid for this server, 2 could not run.
Third-party libraries are imported inside functions, so that a missing one is reported by name.
"""

from __future__ import annotations

import argparse
import json
import shlex
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from agent import __version__
from agent.core.cli_help import add_command
from agent.core.cli_options import CommandParser
from agent.core.entry_point import run_program
from agent.core.errors import SlipwayError
from agent.core.process import use_sh
from installer.answers.problems import AnswerError

if TYPE_CHECKING:
    from installer.answers.load import LoadedAnswer
    from installer.inventory.model import Inventory

DONE, INVALID, COULD_NOT_RUN = 0, 1, 2
PROG = "python3 -m installer"
# The inventory of a server with 1,000 disks is about 3 MiB.
ANSWER_HELP = "the answer file: TOML, or JSON if its name ends in .json"


class _SiteFileError(SlipwayError):
    """A site file was given in place of an answer file."""


def main(argv: Sequence[str] | None = None, prog: str = PROG) -> int:
    """Run one command and return its exit status. `prog` is the program's name in help texts."""
    options = make_parser(prog).parse_args(argv)
    use_sh()
    try:
        return int(options.command(options))
    except (AnswerError, _SiteFileError) as error:
        print(error, file=sys.stderr)
        return INVALID
    except SlipwayError as error:
        print(error, file=sys.stderr)
        return COULD_NOT_RUN


def make_parser(prog: str = PROG) -> argparse.ArgumentParser:
    """Return the parser for all commands of the installer."""
    parser: argparse.ArgumentParser = CommandParser(
        prog=prog, description="Validate an answer file, plan an installation, or install a node."
    )
    parser.add_argument("--version", action="version", version=f"slipway {__version__}")
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    _add_answer_commands(commands)
    _add_hardware_commands(commands)
    _add_live_system_commands(commands)
    return parser


def _add_answer_commands(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    validate = add_command(
        commands,
        "validate",
        "check an answer file",
        "Check an answer file and report every error with its line. Checks that depend on a "
        "server's hardware are made by 'slipway plan'. An invalid file gives exit status 1.",
        "slipway validate answer.toml",
    )
    validate.add_argument("file", type=Path, metavar="FILE", help=ANSWER_HELP)
    validate.set_defaults(command=_validate)

    plan = add_command(
        commands,
        "plan",
        "show what an installation would do",
        "Show what an answer file would do on a server: which disks are erased, how they are "
        "partitioned, and how the network is configured. Nothing is changed.",
        "slipway plan answer.toml --inventory inventory.json",
    )
    answer = plan.add_mutually_exclusive_group(required=True)
    answer.add_argument("file", nargs="?", type=Path, metavar="FILE", help=ANSWER_HELP)
    answer.add_argument("--answer", type=Path, metavar="FILE", help="the same as FILE")
    _add_inventory_option(plan)
    plan.add_argument("--json", action="store_true", help="print the plan as JSON")
    plan.set_defaults(command=_plan)

    schema = add_command(
        commands,
        "schema",
        "print the JSON Schema of the answer file",
        "Print the JSON Schema of the answer file, for editors and other validators.",
        "slipway schema > answer.schema.json",
    )
    schema.add_argument(
        "--markdown", action="store_true", help="print the reference of all keys instead"
    )
    schema.set_defaults(command=_schema)


def _add_hardware_commands(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    inventory = add_command(
        commands,
        "inventory",
        "print this host's hardware as JSON",
        "Print this host's disks, NICs, firmware and DHCP leases as JSON, for the --inventory "
        f"option of 'plan' and 'match'. In the ISO image's shell, run '{PROG} inventory'.",
        "slipway inventory > inventory.json",
    )
    inventory.set_defaults(command=_inventory)

    match = add_command(
        commands,
        "match",
        "list the disks or NICs that a filter matches",
        "Test a filter of the answer file: print the names of the matching disks or NICs as JSON.",
        "slipway match disk 'ID_MODEL=*SSD*' --inventory inventory.json",
    )
    match.add_argument("kind", choices=("disk", "network"), help="match disks or NICs")
    match.add_argument(
        "filter",
        nargs="+",
        type=_key_and_glob,
        metavar="KEY=GLOB",
        help="a udev property and a wildcard pattern for its value",
    )
    match.add_argument(
        "--filter-match",
        choices=("any", "all"),
        default="any",
        help="whether any or all patterns must match; default: %(default)s",
    )
    _add_inventory_option(match)
    match.set_defaults(command=_match)


def _add_live_system_commands(
    commands: argparse._SubParsersAction[argparse.ArgumentParser],
) -> None:
    run = add_command(
        commands,
        "run",
        "install a node on this server",
        "Find an answer file, or prompt for the settings, and install a node on this server. "
        "Warning: this erases the selected disks. The ISO image runs this command at boot.",
        f"{PROG} run --unattended",
    )
    run.add_argument("--unattended", action="store_true", help="exit instead of waiting for input")
    run.set_defaults(command=_run)

    console = add_command(
        commands,
        "console",
        "follow or control the installation",
        "Connect this terminal to the running installer, to follow it or to answer its prompts.",
        f"{PROG} console --plain",
    )
    console.add_argument("--plain", action="store_true", help="prompt line by line")
    console.add_argument(
        "--login",
        action="store_true",
        help="run as a console's login program: wait until input is needed",
    )
    console.set_defaults(command=_console)


def _add_inventory_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--inventory",
        type=Path,
        metavar="FILE",
        help="a server's saved inventory; default: this host's hardware",
    )


def _key_and_glob(text: str) -> tuple[str, str]:
    key, equals, glob = text.partition("=")
    if not key or not equals:
        raise argparse.ArgumentTypeError(f"{text!r} is not of the form KEY=GLOB")
    return key, glob


def _validate(options: argparse.Namespace) -> int:
    from installer.validate import validate_at_current_time

    loaded = _load(options.file)
    try:
        _warn(validate_at_current_time(loaded.answer))
    except SlipwayError as error:
        print(error, file=sys.stderr)
        return INVALID
    print(f"{options.file}: the answer file is valid")
    return DONE


def _schema(options: argparse.Namespace) -> int:
    from installer.answers.reference import render_reference_tables
    from installer.answers.schema import answer_json_schema

    print(
        render_reference_tables()
        if options.markdown
        else json.dumps(answer_json_schema(), indent=2)
    )
    return DONE


def _inventory(options: argparse.Namespace) -> int:
    print(_probe().model_dump_json(indent=2))
    return DONE


def _plan(options: argparse.Namespace) -> int:
    from installer.plan.formatting import format_installation_plan
    from installer.plan.planner import make_plan
    from installer.validate import validate_at_current_time

    loaded = _load(options.file or options.answer)
    inventory = _load_inventory(options.inventory)
    try:
        warnings = validate_at_current_time(loaded.answer)
        plan = make_plan(loaded.answer, inventory)
    except SlipwayError as error:
        print(error, file=sys.stderr)
        return INVALID
    _warn(warning for warning in warnings if warning not in plan.warnings)
    print(plan.model_dump_json(indent=2) if options.json else format_installation_plan(plan))
    return DONE


def _match(options: argparse.Namespace) -> int:
    from installer.plan.disk_match import matches_filter

    inventory = _load_inventory(options.inventory)
    devices = inventory.disks if options.kind == "disk" else inventory.interfaces
    wanted = dict(options.filter)
    names = [x.name for x in devices if matches_filter(x, wanted, options.filter_match)]
    print(json.dumps(names))
    return DONE


def _run(options: argparse.Namespace) -> int:
    from installer.start import run_installer_flow

    return run_installer_flow(unattended=options.unattended)


def _console(options: argparse.Namespace) -> int:
    from installer.ui.main import main as console

    return console(plain=options.plain, login=options.login)


def _load(path: Path) -> LoadedAnswer:
    from installer.answers.load import choose_format, load_answer, read_answer_bytes

    content = read_answer_bytes(path)
    try:
        loaded = load_answer(content, str(path), choose_format(path))
    except AnswerError:
        _reject_site_file(content, path)
        raise
    _warn(loaded.warnings)
    return loaded


def _reject_site_file(content: bytes, path: Path) -> None:
    from installer.answers.parse import parse_document

    try:
        tables = parse_document(content, str(path), "toml").data
    except AnswerError:
        return
    if "server" in tables and "global" not in tables:
        raise _SiteFileError(
            "this is a site file, not an answer file",
            where=str(path),
            hint=f"Check it with: slipway serve validate --site {shlex.quote(str(path))}",
        ) from None


def _warn(warnings: Iterable[str]) -> None:
    for warning in warnings:
        print(f"warning: {warning}", file=sys.stderr)


def _load_inventory(path: Path | None) -> Inventory:
    from installer.inventory.files import read_inventory_file

    return read_inventory_file(path) if path else _probe()


def _probe() -> Inventory:
    from installer.inventory.probe import read_inventory

    return read_inventory()


if __name__ == "__main__":
    sys.exit(run_program(PROG, main))
