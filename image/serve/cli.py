"""`image serve`: the netboot server's command line."""

from __future__ import annotations

import argparse
import logging
import os
import sys
from pathlib import Path

from agent.core.cli_help import add_command
from agent.core.errors import SlipwayError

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
    # argparse cannot require an option that may come before or after the action.
    for each in (parser, validate, render):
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

    _require_site(options)
    _become_root()
    form = "%(asctime)s %(levelname)s %(message)s"
    logging.basicConfig(level=logging.INFO, format=form)
    serve(load_site(options.site))
    return 0


def _become_root() -> None:
    """Re-execute as root through sudo, as build.sh does. Raises SlipwayError."""
    if os.geteuid() == 0:
        return
    try:
        os.execvp("sudo", [*SUDO, sys.executable, *sys.orig_argv[1:]])
    except FileNotFoundError:
        raise SlipwayError("serving needs root, and there is no sudo here") from None


def _validate(options: argparse.Namespace) -> int:
    from image.serve.kit_choice import describe_kits
    from image.serve.load_site import convert_to_site_error, load_site
    from image.serve.site_check import find_site_problems

    _require_site(options)
    loaded = load_site(options.site)
    if found := find_site_problems(loaded):
        raise convert_to_site_error(loaded.document.error(found), options.site)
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
