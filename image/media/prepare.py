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
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.key_positions import KeyPath
from agent.core.process import run
from agent.core.template import render
from agent.core.text_encoding import normalize_script
from agent.core.urls import split_credentials
from image.media.iso_id_rewrite import derive_copy_id, prepare_id_arguments, write_id_to_esp
from image.media.iso_reader import XORRISO, IsoImage, make_input_arguments, read_iso
from installer.answers.load import load_answer, read_answer_bytes
from installer.answers.locations import (
    ANSWER_FILE_NAME,
    AnswerBootParameters,
    AnswerSourceError,
    PreparedSource,
    make_answer_server,
)
from installer.answers.prepared_iso import (
    FIRST_BOOT_PATH,
    MAXIMUM_PROGRAM_BYTES,
    PREPARED_DIR,
    SOURCE_PATH,
    check_first_boot_program,
    program_too_large_error,
)
from installer.answers.problems import format_key_path
from installer.answers.schema import Answer
from installer.validate import validate_at_current_time

ISO_SETTINGS_DIR = f"/{PREPARED_DIR.name}"
# ISO 9660 has the longest labels of the supported file systems.
LABEL = re.compile(r"[ -~]{1,32}")
# The native xorriso form of the mkisofs options in image/media/iso.py. With them, an unmodified
# copy is identical to the original.
IDENTICAL_COPY_OPTIONS = (
    *("-boot_image", "any", "replay", "-joliet", "on", "-padding", "included"),
    *("-compliance", "allow_dir_id_ext:joliet_long_names:no_emul_toc"),
)


@dataclass(frozen=True)
class PrepareOptions:
    """The settings for preparing an image. `answer` and `first_boot` are local files."""

    answer: Path | None = None
    source: PreparedSource = PreparedSource()
    first_boot: Path | None = None


@dataclass(frozen=True)
class PreparedFiles:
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
    source.add_argument(
        "--label",
        help="read the answer file from the volume with this label, or else from the "
        "server that DHCP or DNS names",
    )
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
    wanted = PrepareOptions(options.answer, parse_source_options(options), options.first_boot)
    for warning in prepare_iso(options.iso, wanted, output):
        print(f"warning: {warning}", file=sys.stderr)
    print(f"{output}: {output.stat().st_size / 1e6:.0f} MB")
    return 0


def prepare_iso(source: Path, wanted: PrepareOptions, output: Path) -> tuple[str, ...]:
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


def parse_source_options(options: argparse.Namespace) -> PreparedSource:
    """Return the answer source that the command line names. Raises SlipwayError."""
    if options.fetch is not None:
        token = None if options.token is None else SecretStr(options.token)
        return make_answer_server_settings(options.fetch, options.fingerprint or "", token)
    if options.fingerprint is not None or options.token is not None:
        raise SlipwayError("--fingerprint and --token require --fetch")
    if options.label is not None and not LABEL.fullmatch(options.label):
        raise SlipwayError("a label must have 1 to 32 ASCII characters", where="--label")
    return PreparedSource(label=options.label or "")


def make_answer_server_settings(
    url: str, fingerprint: str, token: SecretStr | None
) -> PreparedSource:
    """Return the settings for an answer server. Raises SlipwayError if they are insecure."""
    try:
        server = make_answer_server(url, AnswerBootParameters(), fingerprint, token)
    except AnswerSourceError as error:
        hint = "Use a URL that starts with https://, and pass a secret with --token."
        raise SlipwayError(error.message, where="--fetch", hint=hint) from None
    return PreparedSource(url=url, fingerprint=server.fingerprint, token=server.token)


def prepare_files(wanted: PrepareOptions) -> PreparedFiles:
    """Read and validate the files to add to the image. Raises SlipwayError."""
    files: dict[str, bytes] = {}
    warnings: list[str] = []
    if wanted.first_boot:
        files[FIRST_BOOT_PATH.name] = read_first_boot_program(wanted.first_boot)
    if wanted.answer:
        files[ANSWER_FILE_NAME] = read_answer_bytes(wanted.answer)
        loaded = load_answer(files[ANSWER_FILE_NAME], str(wanted.answer))
        warnings += [*loaded.warnings, *check_answer(loaded.answer, wanted.first_boot is not None)]
    settings = wanted.source.model_dump(exclude_defaults=True)
    if wanted.source.token:
        settings["token"] = wanted.source.token.get_secret_value()
        warnings.append("anyone with the ISO image can read its token")
    if settings:
        files[SOURCE_PATH.name] = render("prepared/slipway/source.toml", settings=settings).encode()
    return PreparedFiles(files, tuple(warnings))


def read_first_boot_program(path: Path) -> bytes:
    """Read the first-boot script. Raises SlipwayError if it is too large or not executable."""
    try:
        content = normalize_script(read_bounded(path, MAXIMUM_PROGRAM_BYTES))
    except TooLarge:
        raise program_too_large_error(str(path)) from None
    check_first_boot_program(content, str(path))
    return content


def check_answer(answer: Answer, with_program: bool) -> Iterator[str]:
    """Validate an answer for use on an image, and yield warnings. Raises SlipwayError."""
    yield from validate_at_current_time(answer)
    runs = answer.first_boot is not None and answer.first_boot.source == "from-iso"
    if runs and not with_program:
        raise SlipwayError(
            "the answer file runs a first-boot program from the ISO image, but none was given",
            where="first-boot.source",
            hint="Add the program with --first-boot.",
        )
    if with_program and not runs:
        yield 'the program is not run: the answer file has no [first-boot] with source "from-iso"'
    keys = ", ".join(find_secret_keys(answer.model_dump(by_alias=True)))
    yield f"anyone with the ISO image can read the secrets in its answer file: {keys}"


def find_secret_keys(value: object, path: KeyPath = ()) -> Iterator[str]:
    """Yield the keys of an answer whose values are secrets."""
    if isinstance(value, SecretStr) or (isinstance(value, str) and split_credentials(value)[1]):
        yield format_key_path(path)
    elif isinstance(value, dict):
        for key, item in value.items():
            yield from find_secret_keys(item, (*path, key))
    elif isinstance(value, (list, tuple)):
        for number, item in enumerate(value):
            yield from find_secret_keys(item, (*path, number))


def make_copy_command(iso: IsoImage, output: Path) -> list[str]:
    """Return the xorriso command for a bootable copy. The caller appends its changes."""
    date = ["-volume_date", "uuid", iso.mark] if iso.mark else []
    return [
        *XORRISO,
        *make_input_arguments(iso.path),
        "-outdev",
        f"stdio:{output.absolute()}",
        *IDENTICAL_COPY_OPTIONS,
        *date,
    ]


def make_add_directory_arguments(iso: IsoImage, folder: Path) -> list[str]:
    """Return the xorriso arguments that add `folder` as /slipway, replacing an existing one."""
    earlier = any(name.startswith(f"{ISO_SETTINGS_DIR}/") for name in iso.files)
    return [
        *(["-rm_r", ISO_SETTINGS_DIR, "--"] if earlier else []),
        *("-map", str(folder.absolute()), ISO_SETTINGS_DIR),
        *("-chown_r", "0", ISO_SETTINGS_DIR, "--", "-chgrp_r", "0", ISO_SETTINGS_DIR, "--"),
        *("-alter_date_r", "b-c", f"={iso.epoch}", ISO_SETTINGS_DIR, "--"),
    ]


def write_iso(iso: IsoImage, files: dict[str, bytes], output: Path) -> None:
    """Copy the image with these files in /slipway. Only its owner can read the copy."""
    try:
        with TemporaryDirectory(prefix=".slipway-", dir=output.parent) as scratch:
            folder, new = Path(scratch, "folder"), Path(scratch, "new.iso")
            folder.mkdir(mode=0o700)
            for name, content in files.items():
                path = folder / name
                path.write_bytes(content)
                path.chmod(0o700 if name == FIRST_BOOT_PATH.name else 0o600)
            mark = derive_copy_id(iso, files)
            id_arguments = prepare_id_arguments(iso, mark, Path(scratch)) if mark else []
            changes = [*make_add_directory_arguments(iso, folder), *id_arguments, "-commit"]
            epoch = {"SOURCE_DATE_EPOCH": str(iso.epoch)}
            run([*make_copy_command(iso, new), *changes], env=epoch)
            copy = read_iso(new)
            if (copy.cd, copy.usb) != (iso.cd, iso.usb):
                raise SlipwayError("this version of xorriso cannot create a bootable copy")
            if mark:
                write_id_to_esp(copy, iso.mark)
            new.chmod(0o600)
            new.rename(output)
    except CommandFailed as error:
        raise SlipwayError("cannot be written", where=str(output), hint=error.output) from None
    except OSError as error:
        raise SlipwayError(f"cannot be written: {error.strerror}", where=str(output)) from None
