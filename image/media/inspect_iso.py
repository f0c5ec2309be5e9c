"""`slipway inspect`: show an ISO image's files, its boot modes, and what `prepare` added."""

from __future__ import annotations

import argparse
import re
from collections.abc import Iterator, Mapping
from pathlib import Path

import tomlkit

from agent.core.cli_help import add_command
from agent.core.errors import SlipwayError
from agent.core.sizes import format_megabytes
from agent.core.text_encoding import decode_text
from image.media.iso_reader import IsoImage, read_iso
from installer.answers.load import load_answer
from installer.answers.locations import ANSWER_FILE_NAME, AnswerServer
from installer.answers.prepared_iso import (
    FIRST_BOOT_PATH,
    PREPARED_DIR,
    SOURCE_PATH,
    parse_embedded_answer_location,
)

BOOT_MENU_FILE = "/boot/grub/grub.cfg"
# Each of these directories is listed as a single entry.
SUMMED_DIRS = ("/boot", "/repository")
MENU_ENTRY = re.compile(r'^menuentry "(.*?)".* \{$', re.MULTILINE)
ANSWER_FILE, SOURCE_FILE, FIRST_BOOT_FILE = (
    f"/{PREPARED_DIR.name}/{name}"
    for name in (ANSWER_FILE_NAME, SOURCE_PATH.name, FIRST_BOOT_PATH.name)
)


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `inspect` to the command line."""
    parser = add_command(
        commands,
        "inspect",
        "show the contents of an ISO image",
        "Show an ISO image's version, boot menu and files, and what 'slipway prepare' added to it.",
        "slipway inspect node1.iso",
    )
    parser.add_argument("iso", type=Path, metavar="ISO", help="a Slipway ISO image")
    parser.add_argument("--show-secrets", action="store_true", help="show passwords and tokens")
    parser.set_defaults(function=_run)


def _run(options: argparse.Namespace) -> int:
    print("\n".join(describe_iso(read_iso(options.iso), options.show_secrets)))
    return 0


def describe_iso(iso: IsoImage, show_secrets: bool) -> Iterator[str]:
    """Yield the lines of the report on an ISO image."""
    yield f"{iso.path.name}: Slipway {iso.version}, {format_megabytes(iso.path.stat().st_size)}"
    cd, usb = _format_firmware(iso.cd), _format_firmware(iso.usb)
    yield f"boots from a CD in {cd}, from a USB drive in {usb}"
    yield ""
    yield "boot menu:"
    yield from (f"  {title}" for title in MENU_ENTRY.findall(iso.read(BOOT_MENU_FILE).decode()))
    yield ""
    yield "files:"
    yield from (
        f"  {format_megabytes(size):>10}  {name}"
        for name, size in summarize_sizes(iso.files).items()
    )
    yield ""
    yield from _describe_preparation(iso, show_secrets)


def summarize_sizes(files: Mapping[str, int]) -> dict[str, int]:
    """Return the size in bytes by path, summing each of `SUMMED_DIRS` and omitting empty files."""
    summed: dict[str, int] = {}
    for path, size in files.items():
        top = f"/{path.split('/')[1]}"
        name = top if top in SUMMED_DIRS else path
        if size:
            summed[name] = summed.get(name, 0) + size
    return summed


def _describe_preparation(iso: IsoImage, show_secrets: bool) -> Iterator[str]:
    if not iso.files.keys() & {ANSWER_FILE, SOURCE_FILE, FIRST_BOOT_FILE}:
        yield "not prepared"
        return
    yield "prepared with:"
    if FIRST_BOOT_FILE in iso.files:
        yield f"  a program for the first boot, {iso.files[FIRST_BOOT_FILE]} bytes"
    for name, show in ((SOURCE_FILE, _describe_source), (ANSWER_FILE, _describe_answer)):
        if name in iso.files:
            try:
                yield from show(iso.read(name), name, show_secrets)
            except SlipwayError as error:
                yield f"  {error}"


def _describe_source(content: bytes, name: str, show_secrets: bool) -> Iterator[str]:
    source = parse_embedded_answer_location(content, name)
    if source.label:
        yield f"  answer volume: {source.label}"
    if source.url:
        yield f"  answer server: {source.url if show_secrets else AnswerServer(source.url)}"
    if source.fingerprint:
        yield f"  certificate:   {source.fingerprint}"
    if source.token:
        token = source.token.get_secret_value() if show_secrets else source.token
        yield f"  token:         {token}"


def _describe_answer(content: bytes, name: str, show_secrets: bool) -> Iterator[str]:
    answer = load_answer(content, name).answer
    masked = answer.model_dump(mode="json", by_alias=True, exclude_unset=True, exclude_none=True)
    text = decode_text(content) if show_secrets else tomlkit.dumps(masked)
    yield f"  answer file{'' if show_secrets else ', with its secrets hidden'}:"
    yield ""
    yield from (f"    {line}".rstrip() for line in text.splitlines())


def _format_firmware(firmware: frozenset[str]) -> str:
    return " and ".join(sorted(firmware)) or "no firmware"
