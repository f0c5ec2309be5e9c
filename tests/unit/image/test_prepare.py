"""Preparing an ISO: what lands on it, what is refused, and that nothing is left behind."""

from __future__ import annotations

import resource
from collections.abc import Callable
from pathlib import Path

import pytest
from pydantic import SecretStr

from agent.core.errors import SlipwayError
from agent.core.process import run
from image.__main__ import main
from image.media.iso_reader import ID_PATH_PREFIX, IsoImage, read_iso
from image.media.prepare import IDENTICAL_COPY_OPTIONS, PrepareOptions, prepare_iso
from installer.answers import prepared_iso
from installer.answers.locations import PreparedSource
from tests.unit.installer.answers.files import MINIMAL_TOML

FINGERPRINT = ":".join(["AB"] * 32)
FROM_ISO = f'{MINIMAL_TOML}\n[first-boot]\nsource = "from-iso"\n'
PASSWORD = "correct horse"


def mode(iso: IsoImage, name: str) -> str:
    """The file's permissions and owner, as ls shows them."""
    listed = run(["xorriso", "-no_rc", "-indev", iso.path, "-lsdl", name]).stdout.splitlines()[-1]
    return " ".join(listed.split()[:4])


def added(iso: IsoImage, built: IsoImage) -> set[str]:
    """Its files that the built ISO has not, but for the mark."""
    return iso.files.keys() - built.files.keys() - {f"{ID_PATH_PREFIX}{iso.mark}"}


def test_the_answer_file_is_on_the_iso(built: IsoImage, answer: Path, tmp_path: Path) -> None:
    warnings = prepare_iso(built.path, PrepareOptions(answer), tmp_path / "new.iso")
    iso = read_iso(tmp_path / "new.iso")
    assert iso.read("/slipway/answer.toml") == answer.read_bytes()
    assert added(iso, built) == {"/slipway/answer.toml"}
    assert warnings == (
        "anyone with the ISO image can read the secrets in its answer file: global.root-password",
    )


def test_only_its_owner_can_read_it(built: IsoImage, script: Path, tmp_path: Path) -> None:
    answer = tmp_path / "answer.toml"
    answer.write_text(FROM_ISO)
    prepare_iso(built.path, PrepareOptions(answer, first_boot=script), tmp_path / "new.iso")
    iso = read_iso(tmp_path / "new.iso")
    assert iso.path.stat().st_mode & 0o777 == 0o600
    assert mode(iso, "/slipway") == "drwx------ 1 0 0"
    assert mode(iso, "/slipway/answer.toml") == "-rw------- 1 0 0"
    assert mode(iso, "/slipway/first-boot") == "-rwx------ 1 0 0"


def test_the_installer_reads_the_settings(built: IsoImage, tmp_path: Path) -> None:
    iso = tmp_path / "new.iso"
    url = "https://answers.example.org/a?rack=7&node='1\"'"
    arguments = ["prepare", str(built.path), "--fetch", url, "--output", str(iso)]
    assert main([*arguments, "--fingerprint", FINGERPRINT, "--token", "node:secret"]) == 0
    content = read_iso(iso).read("/slipway/source.toml")
    assert prepared_iso.parse_embedded_answer_location(content, "source.toml") == PreparedSource(
        url=url, fingerprint="ab" * 32, token=SecretStr("node:secret")
    )


def test_a_label(built: IsoImage, tmp_path: Path) -> None:
    iso = tmp_path / "new.iso"
    assert main(["prepare", str(built.path), "--label", "RACK 7", "--output", str(iso)]) == 0
    content = read_iso(iso).read("/slipway/source.toml")
    assert prepared_iso.parse_embedded_answer_location(content, "source.toml") == PreparedSource(
        label="RACK 7"
    )


def test_a_second_preparation_leaves_nothing_of_the_first(
    built: IsoImage, answer: Path, script: Path, tmp_path: Path
) -> None:
    first, second = tmp_path / "first.iso", tmp_path / "second.iso"
    prepare_iso(built.path, PrepareOptions(answer, first_boot=script), first)
    assert PASSWORD.encode() in first.read_bytes()
    prepare_iso(first, PrepareOptions(source=PreparedSource(label="RACK7")), second)
    assert PASSWORD.encode() not in second.read_bytes()
    assert added(read_iso(second), built) == {"/slipway/source.toml"}


def test_the_same_preparation_gives_the_same_bytes(
    built: IsoImage, answer: Path, tmp_path: Path
) -> None:
    for name in ("a.iso", "b.iso"):
        answer.touch()
        prepare_iso(built.path, PrepareOptions(answer), tmp_path / name)
    assert (tmp_path / "a.iso").read_bytes() == (tmp_path / "b.iso").read_bytes()


def test_the_default_name_is_beside_the_iso(
    built: IsoImage, answer: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    iso = tmp_path / "it's: a, b.iso"
    iso.symlink_to(built.path)
    assert main(["prepare", str(iso), "--answer", str(answer)]) == 0
    output = tmp_path / "it's: a, b-prepared.iso"
    assert read_iso(output).read("/slipway/answer.toml") == answer.read_bytes()
    told = capsys.readouterr()
    assert told.out.startswith(f"{output}: ")
    assert "warning: anyone with the ISO image" in told.err
    assert PASSWORD not in told.out + told.err
    assert {path.name for path in tmp_path.iterdir()} == {iso.name, output.name, answer.name}


def test_names_like_options_are_names(
    built: IsoImage, answer: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("-dev").symlink_to(built.path)
    prepare_iso(Path("-dev"), PrepareOptions(answer), Path("-commit"))
    assert "/slipway/answer.toml" in read_iso(Path("-commit")).files


def refused(source: Path, wanted: PrepareOptions, output: Path) -> str:
    """The error; nothing appears beside the output."""
    before = set(output.parent.iterdir())
    with pytest.raises(SlipwayError) as caught:
        prepare_iso(source, wanted, output)
    assert set(output.parent.iterdir()) == before
    return str(caught.value)


def test_an_existing_file_is_not_overwritten(built: IsoImage, answer: Path, tmp_path: Path) -> None:
    output = tmp_path / "new.iso"
    output.write_text("mine")
    assert "exists and is not overwritten" in refused(built.path, PrepareOptions(answer), output)
    assert output.read_text() == "mine"
    assert "exists and is not overwritten" in refused(
        built.path, PrepareOptions(answer), built.path
    )


def test_an_answer_with_errors_is_refused_with_all_of_them(built: IsoImage, tmp_path: Path) -> None:
    answer = tmp_path / "answer.toml"
    answer.write_text(MINIMAL_TOML.replace('"at"', '"xx"').replace("filesystem", "filesystm"))
    said = refused(built.path, PrepareOptions(answer), tmp_path / "new.iso")
    assert "answer.toml:2:1: global.country" in said
    assert "disk-setup.filesystm: is not a known key" in said
    assert PASSWORD not in said


def other_iso(path: Path) -> None:
    content = path.with_name("content")
    content.mkdir()
    (content / "file").write_text("x")
    run(["xorriso", "-no_rc", "-as", "mkisofs", "-o", path, "-V", "SLIPWAY_9", content])


def noise(path: Path) -> None:
    path.write_bytes(bytes(range(256)) * 1000)


def nothing(path: Path) -> None:
    path.touch()


@pytest.mark.parametrize("make", [other_iso, noise, nothing])
def test_what_is_not_a_slipway_iso_is_refused(
    make: Callable[[Path], None], answer: Path, tmp_path: Path
) -> None:
    make(tmp_path / "x.iso")
    said = refused(tmp_path / "x.iso", PrepareOptions(answer), tmp_path / "new.iso")
    assert said.startswith(f"{tmp_path / 'x.iso'}: this is not a Slipway ISO")


def test_what_is_not_a_file_is_refused(answer: Path, tmp_path: Path) -> None:
    for path in (tmp_path, tmp_path / "missing.iso"):
        assert "no such file" in refused(path, PrepareOptions(answer), tmp_path / "new.iso")


@pytest.mark.parametrize("share", [0.1, 0.5, 0.95])
def test_half_an_iso_is_refused(
    share: float, built: IsoImage, answer: Path, tmp_path: Path
) -> None:
    content = built.path.read_bytes()
    half = tmp_path / "half.iso"
    half.write_bytes(content[: int(len(content) * share)])
    assert "not a complete ISO image" in refused(half, PrepareOptions(answer), tmp_path / "new.iso")


def test_a_full_disk_is_an_error(built: IsoImage, answer: Path, tmp_path: Path) -> None:
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 22, limits[1]))
    try:
        said = refused(built.path, PrepareOptions(answer), tmp_path / "new.iso")
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert said.startswith(f"{tmp_path / 'new.iso'}: cannot be written")


def test_a_copy_that_does_not_start_is_refused(
    built: IsoImage, answer: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lost = ("-boot_image", "any", "discard")
    monkeypatch.setattr(
        "image.media.prepare.IDENTICAL_COPY_OPTIONS", (*IDENTICAL_COPY_OPTIONS, *lost)
    )
    assert "a bootable copy" in refused(built.path, PrepareOptions(answer), tmp_path / "new.iso")


def test_a_folder_that_is_not_there_is_an_error(
    built: IsoImage, answer: Path, tmp_path: Path
) -> None:
    with pytest.raises(SlipwayError, match="cannot be written: No such file"):
        prepare_iso(built.path, PrepareOptions(answer), tmp_path / "missing" / "new.iso")


def test_an_answer_that_wants_a_program_needs_one(
    built: IsoImage, script: Path, tmp_path: Path
) -> None:
    answer = tmp_path / "answer.toml"
    answer.write_text(FROM_ISO)
    assert "--first-boot" in refused(built.path, PrepareOptions(answer), tmp_path / "new.iso")
    warnings = prepare_iso(
        built.path, PrepareOptions(answer, first_boot=script), tmp_path / "new.iso"
    )
    assert not [warning for warning in warnings if "not run" in warning]
    assert read_iso(tmp_path / "new.iso").read("/slipway/first-boot") == script.read_bytes()


def test_a_program_that_no_answer_wants_is_warned_about(
    built: IsoImage, answer: Path, script: Path, tmp_path: Path
) -> None:
    warnings = prepare_iso(
        built.path, PrepareOptions(answer, first_boot=script), tmp_path / "new.iso"
    )
    assert any("the program is not run" in warning for warning in warnings)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "is not a program"),
        (b"echo hello\n", "is not a program"),
        (b"MZ\x90", "is not a program"),
        (b"#!/bin/sh\n".ljust((1 << 20) + 1, b"#"), "larger than 1 MiB"),
    ],
    ids=["empty", "no #!", "of Windows", "too large"],
)
def test_what_is_not_a_program_is_refused(
    content: bytes, message: str, built: IsoImage, tmp_path: Path
) -> None:
    program = tmp_path / "program"
    program.write_bytes(content)
    wanted = PrepareOptions(source=PreparedSource(label="X"), first_boot=program)
    assert message in refused(built.path, wanted, tmp_path / "new.iso")


@pytest.mark.parametrize(
    "content", [b"\x7fELF\x02", b"#!/bin/sh\n".ljust(1 << 20, b"#")], ids=["ELF", "the largest"]
)
def test_programs(content: bytes, built: IsoImage, tmp_path: Path) -> None:
    program = tmp_path / "program"
    program.write_bytes(content)
    prepare_iso(
        built.path,
        PrepareOptions(source=PreparedSource(label="X"), first_boot=program),
        tmp_path / "new.iso",
    )
    assert read_iso(tmp_path / "new.iso").read("/slipway/first-boot") == content


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--fetch", "http://a.example.org"], "--fetch: an answer file over plain HTTP"),
        (["--fetch", "ftp://a.example.org"], "--fetch: the URL"),
        (["--fetch", ""], "--fetch: the URL"),
        (["--fetch", "file:///answer.toml"], "--fetch: the URL"),
        (["--fetch", "https://me:pw@a.example.org"], "--fetch: the URL"),
        (["--fetch", "https://a", "--fingerprint", "abc"], "64 hexadecimal digits"),
        (["--fetch", "https://a", "--token", "a b"], "may only contain printable ASCII"),
        (["--label", "X", "--token", "geheim"], "require --fetch"),
        (["--label", "X", "--fingerprint", FINGERPRINT], "require --fetch"),
        (["--label", ""], "1 to 32 ASCII characters"),
        (["--label", "x" * 33], "1 to 32 ASCII characters"),
        (["--label", "a\nb"], "1 to 32 ASCII characters"),
        (["--answer", "/nonexistent"], "/nonexistent: cannot be read: No such file"),
    ],
)
def test_settings_that_cannot_work_are_refused(
    arguments: list[str],
    message: str,
    built: IsoImage,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    output = tmp_path / "new.iso"
    assert main(["prepare", str(built.path), *arguments, "--output", str(output)]) == 1
    said = capsys.readouterr().err
    assert message in said
    assert "geheim" not in said and "pw" not in said
    assert not output.exists()


@pytest.mark.parametrize("arguments", [[], ["--label", "X", "--fetch", "https://a"]])
def test_one_way_to_the_answer_is_needed(arguments: list[str], built: IsoImage) -> None:
    with pytest.raises(SystemExit) as caught:
        main(["prepare", str(built.path), *arguments])
    assert caught.value.code == 2
