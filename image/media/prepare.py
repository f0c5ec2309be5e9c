"""`slipway prepare`: copy an ISO image and add an answer file, or the location of one.

xorriso copies the image, adds the directory /slipway, and replays the boot setup for both firmware
types and both kinds of media. Only block addresses and the image's ID change.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from pydantic import SecretStr

from agent.core.bounded import TooLarge, read_bounded
from agent.core.cli_help import add_command
from agent.core.command import run
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.template import render
from agent.core.urls import split_credentials
from image.media.iso_id_rewrite import mark_arguments, mark_esp, new_mark
from image.media.iso_reader import XORRISO, FinishedIso, indev, read_iso
from installer.answers.load import load_answer, read_answer
from installer.answers.places import FILE_NAME, Preparation, Request, SourceError, web_place
from installer.answers.plain_text import plain_script
from installer.answers.positions import KeyPath
from installer.answers.prepared import (
    FIRST_BOOT,
    FOLDER,
    MAXIMUM_PROGRAM_BYTES,
    SOURCE,
    check_program,
    program_too_large,
)
from installer.answers.problems import key_text
from installer.answers.schema import Answer
from installer.validate import validate_now

ON_ISO = f"/{FOLDER.name}"
# ISO 9660 has the longest labels of the supported file systems.
LABEL = re.compile(r"[ -~]{1,32}")
# The native xorriso form of the mkisofs options in image/media/iso.py. With them, an unmodified
# copy is identical to the original.
SAME = (
    *("-boot_image", "any", "replay", "-joliet", "on", "-padding", "included"),
    *("-compliance", "allow_dir_id_ext:joliet_long_names:no_emul_toc"),
)


@dataclass(frozen=True)
class Wanted:
    """The settings for preparing an image. `answer` and `first_boot` are local files."""

    answer: Path | None = None
    source: Preparation = Preparation()
    first_boot: Path | None = None


@dataclass(frozen=True)
class Prepared:
    """The files for /slipway on the image, as content by name, and warnings for the user."""

    files: dict[str, bytes]
    warnings: tuple[str, ...]


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `prepare` to the command line."""
    parser = add_command(
        commands,
        "prepare",
        "create an ISO image for an unattended installation",
        "Copy an ISO image and add an answer file, or the location of one. Warning: a server that "
        "boots from the copy erases the disks that the answer file selects.",
        "slipway prepare slipway.iso --answer answer.toml --output node1.iso",
        "slipway prepare slipway.iso --fetch https://answers.example.org/",
    )
    parser.add_argument("iso", type=Path, metavar="ISO", help="a built image; it is not changed")
    source = parser.add_mutually_exclusive_group(required=True)
    source.add_argument("--answer", type=Path, metavar="FILE", help="embed this answer file")
    source.add_argument("--fetch", metavar="URL", help="fetch the answer file from this HTTPS URL")
    source.add_argument("--label", help="read the answer file from the volume with this label")
    parser.add_argument(
        "--fingerprint", help="SHA-256 fingerprint of the answer server's certificate"
    )
    parser.add_argument("--token", help="bearer token sent to the answer server")
    parser.add_argument(
        "--first-boot", type=Path, metavar="SCRIPT", help="embed a script for the node's first boot"
    )
    parser.add_argument(
        "--output", type=Path, metavar="FILE", help="the new image; default: ISO-prepared.iso"
    )
    parser.set_defaults(function=_run)


def _run(options: argparse.Namespace) -> int:
    output = options.output or options.iso.with_name(f"{options.iso.stem}-prepared.iso")
    wanted = Wanted(options.answer, source_settings(options), options.first_boot)
    for warning in prepare(options.iso, wanted, output):
        print(f"warning: {warning}", file=sys.stderr)
    print(f"{output}: {output.stat().st_size / 1e6:.0f} MB")
    return 0


def prepare(source: Path, wanted: Wanted, output: Path) -> tuple[str, ...]:
    """Write the prepared image, and return warnings for the user. Raises SlipwayError.

    `output` must not exist. It appears only when it is complete.
    """
    if output.exists():
        raise SlipwayError(
            "this file exists and is not overwritten",
            where=str(output),
            hint="Delete it, or choose another name with --output.",
        )
    iso = read_iso(source)
    prepared = prepare_files(wanted)
    write_iso(iso, prepared.files, output)
    return prepared.warnings


def source_settings(options: argparse.Namespace) -> Preparation:
    """Return the answer source that the command line names. Raises SlipwayError."""
    if options.fetch is not None:
        token = None if options.token is None else SecretStr(options.token)
        return fetch_settings(options.fetch, options.fingerprint or "", token)
    if options.fingerprint is not None or options.token is not None:
        raise SlipwayError("--fingerprint and --token require --fetch")
    if options.label is not None and not LABEL.fullmatch(options.label):
        raise SlipwayError("a label must have 1 to 32 ASCII characters", where="--label")
    return Preparation(label=options.label or "")


def fetch_settings(url: str, fingerprint: str, token: SecretStr | None) -> Preparation:
    """Return the settings for an answer server. Raises SlipwayError if they are insecure."""
    try:
        server = web_place(url, Request(), fingerprint, token)
    except SourceError as error:
        hint = "Use a URL that starts with https://, and pass a secret with --token."
        raise SlipwayError(error.message, where="--fetch", hint=hint) from None
    return Preparation(url=url, fingerprint=server.fingerprint, token=server.token)


def prepare_files(wanted: Wanted) -> Prepared:
    """Read and validate the files to add to the image. Raises SlipwayError."""
    files: dict[str, bytes] = {}
    warnings: list[str] = []
    if wanted.first_boot:
        files[FIRST_BOOT.name] = read_program(wanted.first_boot)
    if wanted.answer:
        files[FILE_NAME] = read_answer(wanted.answer)
        loaded = load_answer(files[FILE_NAME], str(wanted.answer))
        warnings += [*loaded.warnings, *check_answer(loaded.answer, wanted.first_boot is not None)]
    settings = wanted.source.model_dump(exclude_defaults=True)
    if wanted.source.token:
        settings["token"] = wanted.source.token.get_secret_value()
        warnings.append("anyone with the ISO image can read its token")
    if settings:
        files[SOURCE.name] = render("prepared/slipway/source.toml", settings=settings).encode()
    return Prepared(files, tuple(warnings))


def read_program(path: Path) -> bytes:
    """Read the first-boot script. Raises SlipwayError if it is too large or not executable."""
    try:
        content = plain_script(read_bounded(path, MAXIMUM_PROGRAM_BYTES))
    except TooLarge:
        raise program_too_large(str(path)) from None
    check_program(content, str(path))
    return content


def check_answer(answer: Answer, with_program: bool) -> Iterator[str]:
    """Validate an answer for use on an image, and yield warnings. Raises SlipwayError."""
    yield from validate_now(answer)
    runs = answer.first_boot is not None and answer.first_boot.source == "from-iso"
    if runs and not with_program:
        raise SlipwayError(
            "the answer file runs a first-boot program from the ISO image, but none was given",
            where="first-boot.source",
            hint="Add the program with --first-boot.",
        )
    if with_program and not runs:
        yield 'the program is not run: the answer file has no [first-boot] with source "from-iso"'
    keys = ", ".join(secret_keys(answer.model_dump(by_alias=True)))
    yield f"anyone with the ISO image can read the secrets in its answer file: {keys}"


def secret_keys(value: object, path: KeyPath = ()) -> Iterator[str]:
    """Yield the keys of an answer whose values are secrets."""
    if isinstance(value, SecretStr) or (isinstance(value, str) and split_credentials(value)[1]):
        yield key_text(path)
    elif isinstance(value, dict):
        for key, item in value.items():
            yield from secret_keys(item, (*path, key))
    elif isinstance(value, (list, tuple)):
        for number, item in enumerate(value):
            yield from secret_keys(item, (*path, number))


def copy_arguments(iso: FinishedIso, output: Path) -> list[str]:
    """Return the xorriso command for a bootable copy. The caller appends its changes."""
    date = ["-volume_date", "uuid", iso.mark] if iso.mark else []
    return [*XORRISO, *indev(iso.path), "-outdev", f"stdio:{output.absolute()}", *SAME, *date]


def folder_arguments(iso: FinishedIso, folder: Path) -> list[str]:
    """Return the xorriso arguments that add `folder` as /slipway, replacing an existing one."""
    earlier = any(name.startswith(f"{ON_ISO}/") for name in iso.files)
    return [
        *(["-rm_r", ON_ISO, "--"] if earlier else []),
        *("-map", str(folder.absolute()), ON_ISO),
        *("-chown_r", "0", ON_ISO, "--", "-chgrp_r", "0", ON_ISO, "--"),
        *("-alter_date_r", "b-c", f"={iso.epoch}", ON_ISO, "--"),
    ]


def write_iso(iso: FinishedIso, files: dict[str, bytes], output: Path) -> None:
    """Copy the image with these files in /slipway. Only its owner can read the copy."""
    try:
        with TemporaryDirectory(prefix=".slipway-", dir=output.parent) as scratch:
            folder, new = Path(scratch, "folder"), Path(scratch, "new.iso")
            folder.mkdir(mode=0o700)
            for name, content in files.items():
                path = folder / name
                path.write_bytes(content)
                path.chmod(0o700 if name == FIRST_BOOT.name else 0o600)
            mark = new_mark(iso, files)
            id_arguments = mark_arguments(iso, mark, Path(scratch)) if mark else []
            changes = [*folder_arguments(iso, folder), *id_arguments, "-commit"]
            epoch = {"SOURCE_DATE_EPOCH": str(iso.epoch)}
            run([*copy_arguments(iso, new), *changes], env=epoch)
            copy = read_iso(new)
            if (copy.cd, copy.usb) != (iso.cd, iso.usb):
                raise SlipwayError("this version of xorriso cannot create a bootable copy")
            if mark:
                mark_esp(copy, iso.mark)
            new.chmod(0o600)
            new.rename(output)
    except CommandFailed as error:
        raise SlipwayError("cannot be written", where=str(output), hint=error.output) from None
    except OSError as error:
        raise SlipwayError(f"cannot be written: {error.strerror}", where=str(output)) from None
