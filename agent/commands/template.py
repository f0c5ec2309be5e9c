"""`slipway template`: the templates from which containers are created."""

from __future__ import annotations

import argparse
import json
import sys
import threading

from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError
from agent.guests.templates.catalogue import TemplateError
from agent.guests.templates.fetch import TemplateFetcher
from agent.guests.templates.peer_source import list_peer_sources
from agent.guests.templates.store import StoredTemplate, TemplateStore
from agent.node import config
from agent.node.template_logins import apply_stored_credentials


def add_parser(commands: Subcommands) -> None:
    """Add `template` to the command line."""
    actions = add_command_group(
        commands,
        "template",
        "manage container templates",
        "Download, list and delete the templates from which containers are created.",
        "slipway template fetch debian/13/amd64",
    )
    parser = add_command(
        actions,
        "list",
        "list local or downloadable templates",
        "List the templates on this node. With --available, list what the sources in "
        f"{config.PATH} offer; if a source does not respond, it is reported and the exit status "
        "is 1.",
        "slipway template list --available",
    )
    output = parser.add_mutually_exclusive_group()
    output.add_argument("--available", action="store_true", help="list downloadable templates")
    add_json_option(output)
    set_handler(parser, show_templates)

    parser = add_command(
        actions,
        "fetch",
        "download templates",
        f"Download templates that this node does not have yet. The sources in {config.PATH} are "
        "tried in order until one delivers the template with the correct checksum.",
        "slipway template fetch debian/13/amd64",
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help="such as debian/13/amd64")
    parser.add_argument("--source", metavar="SOURCE", help="use only this source")
    parser.add_argument(
        "--wanted", action="store_true", help="download those in the node's configuration"
    )
    set_handler(parser, fetch_templates)

    parser = add_command(
        actions,
        "remove",
        "delete a template from this node",
        "Delete a template from this node. Containers that were created from it are not affected.",
        "slipway template remove debian/13/amd64",
    )
    parser.add_argument("name", metavar="NAME", help="name of the template")
    set_handler(
        parser,
        delete_template,
        question="Delete template {name} from this node?",
        report="Deleted template {name}.",
    )


def show_templates(options: argparse.Namespace) -> int:
    """Print the templates. Returns the exit status."""
    if options.available:
        return _show_available(make_fetcher(config.load().templates))
    entries = TemplateStore().entries()
    if options.json:
        print(json.dumps({"templates": [_object(entry) for entry in entries]}, indent=2))
        return 0
    rows = [_row(entry) for entry in entries]
    width = max((len(name) for name, *_ in rows), default=0)
    for name, size, fetched in rows:
        print(f"{name:{width}}  {size:>10}  {fetched}")
    return 0


def fetch_templates(options: argparse.Namespace) -> int:
    """Download templates and print each result. Return 1 if any download failed."""
    settings = config.load().templates
    names = [*options.names, *(settings.fetch if options.wanted else ())]
    if not names and not options.wanted:
        raise TemplateError("no template was named", hint="slipway template fetch debian/13/amd64")
    failed = False
    for name, outcome in make_fetcher(settings, options.source).fetch_all(names).items():
        if isinstance(outcome, SlipwayError):
            failed = True
            print(f"slipway: {outcome}", file=sys.stderr)
        else:
            print(f"{name}: {outcome.path}")
    return 1 if failed else 0


def delete_template(options: argparse.Namespace) -> int:
    """Delete a template."""
    TemplateStore().remove(options.name)
    return 0


def make_fetcher(settings: config.TemplateConfig, only: str | None = None) -> TemplateFetcher:
    """Return a fetcher for all sources, other nodes first, or for the source `only`.

    Raises TemplateError if there is no such source.
    """
    known = (*list_peer_sources(), *apply_stored_credentials(settings.sources))
    sources = [source for source in known if only in (None, source.name)]
    if only and not sources:
        names = ", ".join(source.name for source in known)
        raise TemplateError(f"there is no source {only}", hint=f"known sources: {names or 'none'}")
    return TemplateFetcher(
        TemplateStore(), sources, proxy=settings.proxy, progress=DownloadProgress().show
    )


class DownloadProgress:
    """Prints download progress every 10 %, or every 64 MiB if the size is unknown."""

    def __init__(self) -> None:
        self._shown: dict[str, int] = {}
        self._printing = threading.Lock()

    def show(self, name: str, done: int, size: int | None) -> None:
        """Print a template's progress if it has reached the next step. Sizes are in bytes."""
        part = done * 10 // size if size else done >> 26
        with self._printing:
            if self._shown.get(name) == part:
                return
            self._shown[name] = part
            share = f"{part * 10:3} % of {_megabytes(size)}" if size else _megabytes(done)
            print(f"{name}: {share}", flush=True)


def _show_available(sources: TemplateFetcher) -> int:
    failed = False
    for source in sources.sources:
        try:
            templates = sources.available(source)
        except SlipwayError as error:
            failed = True
            print(f"slipway: {source.name}: {error}", file=sys.stderr)
            continue
        for template in sorted(templates, key=lambda template: template.names[0]):
            print(f"{source.name}  {template.version or '-'}  {' '.join(template.names)}")
    return 1 if failed else 0


def _row(entry: StoredTemplate) -> tuple[str, str, str]:
    return entry.name, _megabytes(entry.size_bytes), f"{entry.fetched:%Y-%m-%d %H:%M}"


def _object(entry: StoredTemplate) -> dict[str, object]:
    fetched = entry.fetched.isoformat(timespec="seconds")
    return {"name": entry.name, "size_bytes": entry.size_bytes, "fetched": fetched}


def _megabytes(size: int) -> str:
    return f"{size / 1e6:.1f} MB"
