"""The package that pip installs: one command that works in any folder, and nothing else."""

from __future__ import annotations

import json
import shutil
import signal
import tomllib
from collections.abc import Callable, Sequence
from pathlib import Path
from zipfile import ZipFile

import pytest

from agent.core.process import ProcessResult, run
from image.admin.wheel import build_wheel, wheel_path
from image.media.iso_reader import IsoImage
from tests.places import TOP
from tests.serve import process
from tests.serve.process import ANSWER
from tests.unit.agent.own_node import own_network
from tests.unit.image.fresh_debian import HOME, USER, Computer, fresh_debian
from tests.unit.installer.session.machines import inventory

pytestmark = pytest.mark.lab

Slipway = Callable[..., ProcessResult]


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A system root with the package alone. PyPI's package `installer` installs it."""
    folder = tmp_path_factory.mktemp("wheel")
    build_wheel(TOP, folder)
    install = ["python3", "-m", "installer", "--no-compile-bytecode"]
    run([*install, "--destdir", folder / "root", wheel_path(folder)], cwd=folder)
    return folder / "root"


@pytest.fixture
def slipway(site: Path, tmp_path: Path) -> Slipway:
    """The command, in an empty folder, beside the other package called `installer`."""
    (program,) = site.glob("usr/*/bin/slipway")
    (packages,) = site.rglob("dist-packages")
    # Bytecode lies beside the source, as it does for everybody.
    env = {"PYTHONPATH": str(packages), "PYTHONPYCACHEPREFIX": ""}
    import_it = "import installer, slipway; assert not hasattr(installer, 'answers')"
    run(["python3", "-c", import_it], cwd=tmp_path, env=env)

    def command(*words: str, check: bool = True) -> ProcessResult:
        return run(["python3", program, *words], cwd=tmp_path, env=env, check=check)

    return command


def what_needs_no_root(slipway: Slipway, built: IsoImage, folder: Path) -> None:
    """Each command in an empty folder, which is the current one."""
    answer = ANSWER.replace("[answer]\n", "").replace("{{ counter('nodes') }}", "1")
    answer = answer.replace("{{ address('10.0.0.0/16', 10) }}", "10.0.0.10")
    (folder / "answer.toml").write_text(answer)
    assert "is valid" in slipway("validate", "answer.toml").stdout
    assert json.loads(slipway("schema").stdout)["properties"]
    (folder / "site.toml").write_text(f'[server]\naddress = "127.0.0.1"\n{ANSWER}')
    assert slipway("serve", "--site", "site.toml", "validate").status == 0
    kit = slipway("kit", "lab", "--nodes", "node1,node2").stdout
    assert tomllib.loads(kit.split("# node2")[0])["cluster"]["mode"] == "create"
    (folder / "machine.json").write_text(inventory().model_dump_json())
    planned = slipway("plan", "--answer", "answer.toml", "--inventory", "machine.json").stdout
    assert "/dev/sda" in planned
    shutil.copy(built.path, folder / "built.iso")
    slipway("prepare", "built.iso", "--answer", "answer.toml", "--output", "mine.iso")
    assert "answer.toml" in slipway("inspect", "mine.iso").stdout
    assert not (folder / "out").exists()


def test_what_needs_no_root_works_in_any_folder(
    slipway: Slipway, built: IsoImage, tmp_path: Path
) -> None:
    what_needs_no_root(slipway, built, tmp_path)


def test_errors_are_one_sentence(slipway: Slipway) -> None:
    unknown = slipway("launch", check=False)
    assert (unknown.status, unknown.stderr.count("\n")) == (2, 1)
    assert "build [--out FOLDER]" in slipway("--help").stdout


def test_a_build_with_it_makes_it_again(site: Path, tmp_path: Path) -> None:
    (package,) = site.rglob("dist-packages/slipway")
    build_wheel(package, tmp_path)
    (record,) = site.rglob("RECORD")
    with ZipFile(wheel_path(tmp_path)) as again:
        names = {name for name in again.namelist() if name.startswith("slipway/")}
    listed = {line.split(",")[0] for line in record.read_text().splitlines()}
    assert names == {name for name in listed if name.startswith("slipway/")}


def test_it_can_try_itself(site: Path, tmp_path: Path) -> None:
    """build.sh runs this in its tools tree, from where the package is."""
    (package,) = site.rglob("dist-packages/slipway")
    env = {"PYTHONPATH": str(package), "PYTHONDONTWRITEBYTECODE": "1"}
    shown = run(["python3", "-m", "image", "try", "--help"], cwd=tmp_path, env=env).stdout
    assert "--netboot" in shown
    modules = "image.tryout.single_node, image.tryout.cluster, image.tryout.netboot_cluster"
    run(["python3", "-c", f"import {modules}"], cwd=tmp_path, env=env)
    assert not (package / "tests").exists()


def test_the_server_runs_in_any_folder(site: Path, tmp_path: Path) -> None:
    (program,) = site.glob("usr/*/bin/slipway")
    (packages,) = site.rglob("dist-packages")
    serves(tmp_path, ["env", "-C", tmp_path, f"PYTHONPATH={packages}", "python3", program])


def serves(folder: Path, program: Sequence[str | Path]) -> None:
    """The server starts, answers, and ends when it is told to."""
    http, https = process.free_ports(2)
    with own_network():
        run(["ip", "link", "set", "lo", "up"])
        process.make_site(folder, process.site_text(http, https))
        server = process.start(folder, program=program)
        try:
            process.wait_until_it_answers(
                process.Serving(folder, "", f"https://127.0.0.1:{https}", server)
            )
        finally:
            process.stop(server, signal.SIGTERM)
    assert server.returncode == 0


def test_pip_can_remove_all_of_it(site: Path, slipway: Slipway) -> None:
    """It removes what RECORD lists, and the bytecode of that."""
    slipway("schema")
    (packages,) = site.rglob("dist-packages")
    assert {path.name.partition("-")[0] for path in packages.iterdir()} == {"slipway"}
    (record,) = packages.glob("slipway-*.dist-info/RECORD")
    lines = record.read_text().splitlines()
    listed = {(packages / line.split(",")[0]).resolve() for line in lines}
    found = {path.resolve() for path in site.rglob("*") if path.is_file()}
    bytecode = {path for path in found if path.suffix == ".pyc"}
    sources = {path.parents[1] / f"{path.name.partition('.')[0]}.py" for path in bytecode}
    assert sources and sources <= listed == found - bytecode


def on_computer(suite: str, source: str, *marks: pytest.MarkDecorator) -> object:
    """Tests on one suite stay together: they share its tree."""
    marks = (*marks, pytest.mark.xdist_group(suite))
    return pytest.param(suite, source, id=f"{suite}-{source}", marks=marks)


@pytest.mark.parametrize(
    ("suite", "source"),
    [
        on_computer("bookworm", "wheel"),
        on_computer("trixie", "git"),
        on_computer("bookworm", "git", pytest.mark.matrix),
        on_computer("trixie", "wheel", pytest.mark.matrix),
    ],
)
def test_a_fresh_debian(suite: str, source: str, built: IsoImage, tmp_path: Path) -> None:
    """pipx takes what it needs from PyPI. The package works there, and goes without a trace."""
    packages = ("git",) if source == "git" else ()
    with fresh_debian(suite, packages, tmp_path) as computer:
        before = computer.files()
        computer.run("pipx", "install", SOURCES[source](computer.folder))
        computer.run("pipx", "inject", "slipway", "installer")
        python = (computer.root / HOME / ".local/bin/slipway").readlink().with_name("python")
        computer.run(python, "-c", "from installer import install; import slipway")

        def slipway(*words: str, check: bool = True) -> ProcessResult:
            return computer.run("slipway", *words, check=check)

        what_needs_no_root(slipway, built, computer.folder)
        said = slipway("build", check=False)
        assert (said.status, said.stderr.count("\n")) == (2, 1)
        assert "this needs root" in said.stderr
        serves(computer.folder, as_root(computer))
        computer.run("pipx", "uninstall", "slipway")
        assert computer.files() == before


def as_wheel(folder: Path) -> str:
    build_wheel(TOP, folder)
    return f"{wheel_path(folder)}[serve]"


def as_repository(folder: Path) -> str:
    """With what this checkout holds now."""
    repository = folder / "slipway.git"
    run(["git", "init", "--quiet", "--bare", repository])
    git = ["git", f"--git-dir={repository}", f"--work-tree={TOP}"]
    git += ["-c", "user.name=Test", "-c", "user.email=test@example.org"]
    run([*git, "add", "."], cwd=TOP)
    run([*git, "commit", "--quiet", "--message", "All"], cwd=TOP)
    # git reads none that is somebody else's.
    run(["chown", "--recursive", f"{USER}:{USER}", repository])
    # Debian 12's pipx takes no address without a host.
    return f"slipway[serve] @ git+file://localhost{repository}"


SOURCES = {"wheel": as_wheel, "git": as_repository}


def as_root(computer: Computer) -> list[str | Path]:
    """What the user's `slipway` has sudo run for the server, up to the word `serve`."""
    sudo = computer.root / "usr/bin/sudo"
    sudo.write_text('#!/bin/sh\nprintf "%s\\n" "$@"\n')
    sudo.chmod(0o755)
    asked = computer.run("slipway", "serve", "--site", "site.toml").stdout.splitlines()
    sudo.unlink()
    return computer.command(*asked[asked.index("--") + 1 : asked.index("serve")], user=0)
