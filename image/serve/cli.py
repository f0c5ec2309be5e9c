"""`image serve`: the netboot server's command line."""

from __future__ import annotations

import argparse
import logging
import os
import sys
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from agent.core.cli_help import add_command
from agent.core.cli_terminal import ask_for_confirmation, can_ask
from agent.core.errors import SlipwayError

if TYPE_CHECKING:
    from image.serve.load_site import LoadedSite

SUDO = ("sudo", "--preserve-env=SLIPWAY_OUT", "--")


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `serve` to the command line."""
    parser = add_command(
        commands,
        "serve",
        "install servers over the network (PXE)",
        "Run the netboot server until Ctrl-C. It serves boot files, an answer file for each "
        "server, and a web UI that shows the progress. It needs root, and calls sudo itself. "
        "Warning: the selected disks of every approved server are erased.",
        "slipway serve --site site.toml",
    )
    parser.set_defaults(function=_serve, site=None, usage_error=parser.error)
    actions = parser.add_subparsers(metavar="[ACTION]")
    validate = add_command(
        actions,
        "validate",
        "check the site file and exit",
        "Check the site file, and the answer files that it produces for simulated servers.",
        "slipway serve validate --site site.toml",
    )
    validate.set_defaults(function=_validate)
    render = add_command(
        actions,
        "render",
        "print the answer file that a server would get",
        "Print the answer file that a server would get, with its secrets hidden. No address or "
        "number is allocated.",
        "slipway serve render db1 --site site.toml",
    )
    render.add_argument(
        "machine",
        metavar="SERVER",
        help="a MAC address, a name from [[machines]], or an FQDN that was already served",
    )
    render.set_defaults(function=_render)
    install = add_command(
        actions,
        "install",
        "power the servers on through their BMCs, and install them",
        "Run the netboot server, boot each server that has a BMC in the site file and is not "
        "installed yet, and follow them until all are ready. "
        "Warning: the disks that their answer files select are erased.",
        "slipway serve install --site site.toml",
    )
    install.add_argument(
        "servers", nargs="*", metavar="SERVER", help="names from the plan; default: all"
    )
    install.add_argument("--reset", action="store_true", help="also reset servers that are on")
    install.add_argument(
        "--dry-run", action="store_true", help="only ask the BMCs, and show the plan"
    )
    install.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    install.set_defaults(function=_install)
    # argparse cannot require an option that may come before or after the action.
    for each in (parser, validate, render, install):
        each.add_argument(
            "--site",
            type=Path,
            default=argparse.SUPPRESS,
            metavar="FILE",
            help="the site file (required); 'slipway init site' writes one",
        )


def _require_site(options: argparse.Namespace) -> None:
    if options.site is None:
        options.usage_error("the following arguments are required: --site")


# Actions import their libraries themselves, so that the parser works where those are missing.
def _serve(options: argparse.Namespace) -> int:
    from image.serve.load_site import load_site
    from image.serve.server import serve

    _prepare_to_serve(options, logging.INFO)
    serve(load_site(options.site))
    return 0


def _install(options: argparse.Namespace) -> int:
    from image.serve.rack.installation import RackInstallation
    from image.serve.server import serve

    if options.reset and not (options.yes or options.dry_run or can_ask()):
        raise SlipwayError("--reset needs confirmation", hint="Use a terminal, or add --yes.")
    _prepare_to_serve(options, logging.ERROR)
    loaded = _load_valid_site(options)
    silence, confirm = loaded.site.server.boot_timeout, partial(ask_for_confirmation, options)
    serve(
        loaded, RackInstallation(options.servers, options.reset, options.dry_run, silence, confirm)
    )
    return 0


def _prepare_to_serve(options: argparse.Namespace, level: int) -> None:
    _require_site(options)
    _become_root()
    logging.basicConfig(level=level, format="%(asctime)s %(levelname)s %(message)s")


def _become_root() -> None:
    """Re-execute as root through sudo, as build.sh does. Raises SlipwayError."""
    if os.geteuid() == 0:
        return
    try:
        os.execvp("sudo", [*SUDO, sys.executable, *sys.orig_argv[1:]])
    except FileNotFoundError:
        raise SlipwayError("serving needs root, and there is no sudo here") from None


def _load_valid_site(options: argparse.Namespace) -> LoadedSite:
    from image.serve.load_site import convert_to_site_error, load_site
    from image.serve.site_check import find_site_problems

    loaded = load_site(options.site)
    if found := find_site_problems(loaded):
        raise convert_to_site_error(loaded.document.error(found), options.site)
    return loaded


def _validate(options: argparse.Namespace) -> int:
    from image.serve.kit_choice import describe_kits
    from image.serve.rack.targets import read_targets

    _require_site(options)
    loaded = _load_valid_site(options)
    read_targets(loaded)
    for sentence in describe_kits(loaded):
        print(f"note: {sentence}", file=sys.stderr)
    print(f"{options.site}: the site file is valid")
    return 0


def _render(options: argparse.Namespace) -> int:
    from image.serve.load_site import load_site
    from image.serve.preview import preview_answer
    from image.serve.server import STATE, state_folder

    _require_site(options)
    loaded = load_site(options.site)
    rendered, matched = preview_answer(loaded, state_folder(loaded) / STATE, options.machine)
    for kind, scope in (("group", matched.group), ("machine", matched.machine)):
        print(f"# {kind}: {scope.name if scope else 'none'}")
    print(rendered.shown)
    return 0
