"""Programs that only PyPI has, for tests outside the default suite."""

import sys

from agent.core.process import run

SECONDS = 1800


def download_pip(folder):
    """Return Debian's wheel of pip, which the tools tree lacks."""
    places = (
        f"Dir::State::Lists={folder}/lists",
        f"Dir::Cache={folder}",
        "APT::Sandbox::User=root",
    )
    apt = ["apt-get", *(f"--option={place}" for place in places)]
    (folder / "lists").mkdir()
    run([*apt, "update"], timeout=SECONDS)
    run([*apt, "download", "python3-pip-whl"], cwd=folder, timeout=SECONDS)
    run(["dpkg-deb", "--extract", *folder.glob("*.deb"), folder / "pip"])
    return next(folder.glob("pip/usr/share/python-wheels/pip-*.whl"))


def install_from_pypi(folder, packages):
    """Return a new virtual environment with the newest versions of these."""
    run([sys.executable, "-m", "venv", "--without-pip", folder / "venv"])
    pip = [folder / "venv/bin/python", download_pip(folder) / "pip"]
    run([*pip, "install", "--quiet", "--no-compile", "--no-cache-dir", *packages], timeout=SECONDS)
    return folder / "venv"
