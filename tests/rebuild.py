"""Repeat a build in another directory and under another host name, and compare the results."""

from __future__ import annotations

import filecmp
import json
import os
import shutil
from pathlib import Path

from agent.core.process import run
from tests.places import TOP

# Causes come before their effects: a package is in an image, and an image is in the ISO.
COMPARED = (
    *("*.tar", "*.lock", "*.whl", "*.deb", "netboot/layers/*", "netboot/live/1*"),
    *("netboot/live/initrd.img", "netboot/live/2*", "*.cdx.json", "netboot/**/*"),
    *("repository/{release}/pool/*", "repository/{release}/dists/**/*", "*-install.iso"),
    *("*-amd64.iso", "SHA256SUMS"),
)
DIFFOSCOPE_SECONDS = 900


def find_release(out: Path) -> Path:
    """Return the published release of the build in `out`."""
    step = json.loads((out / "manifest.json").read_text())["steps"]["release"]
    made = Path(os.environ["SLIPWAY_CACHE"], "steps/release", step, "repository")
    (release,) = made.glob("*/")
    return out / "repository" / release.name


def copy_checkout(target: Path) -> None:
    """Copy the checkout as a new clone with umask 002 would have it. Changes keep their dates."""
    ignore = shutil.ignore_patterns(".git", "out", "__pycache__")
    shutil.copytree(TOP, target, symlinks=True, ignore=ignore)
    run(["chmod", "--recursive", "g+w", target])
    if not (TOP / ".git").exists():
        return
    git = ["git", "--no-optional-locks", "-c", "safe.directory=*"]
    history = run([*git, "rev-parse", "--absolute-git-dir"], cwd=TOP).stdout
    (target / ".git").write_text(f"gitdir: {history}")
    tracked = run([*git, "ls-tree", "-r", "-z", "--name-only", "HEAD"], cwd=TOP).stdout
    changed = run([*git, "diff", "-z", "--name-only", "--no-renames", "HEAD"], cwd=TOP).stdout
    for name in set(tracked.split("\0")) - set(changed.split("\0")) - {""}:
        os.utime(target / name, (86400, 86400), follow_symlinks=False)


def build_again(first: Path, folder: Path, reused: tuple[str, ...], *options: str) -> Path:
    """Build the release in `first` again below `folder`, without a mirror. Returns the output.

    Args:
        reused: The steps whose results are taken from the first build.
    """
    cache, out, checkout = folder / "cache", folder / "out", folder / "checkout"
    copy_checkout(checkout)
    (cache / "apt").mkdir(parents=True)
    (cache / "apt/apt.conf").touch()
    (cache / "apt/sources.list").write_text(f"deb copy:{folder}/no-mirror trixie main\n")
    steps = json.loads((first / "manifest.json").read_text())["steps"]
    for name in reused:
        result = Path(os.environ["SLIPWAY_CACHE"], "steps", name, steps[name])
        (cache / "steps" / name).mkdir(parents=True)
        (cache / "steps" / name / result.name).symlink_to(result)
    variables = {"SLIPWAY_CACHE": cache, "SLIPWAY_OUT": out}
    variables["SLIPWAY_KEYS"] = Path(os.environ["SLIPWAY_KEYS"])
    rename = ["unshare", "--uts", "sh", "-c", 'hostname other-builder && exec "$@"', "sh"]
    build = ["python3", "-m", "image", "build", "--locked", find_release(first), *options]
    environment = {name: str(path) for name, path in variables.items()}
    run([*rename, *build], cwd=checkout, env=environment, on_line=print)
    return out


def describe_differences(first: Path, second: Path, release: str = "*") -> str:
    """Return the files that differ and diffoscope's report on the first, or "" if none does."""
    names = {
        path.relative_to(out): None
        for pattern in COMPARED
        for out in (first, second)
        for path in sorted(out.glob(pattern.format(release=release)))
        if path.is_file()
    }
    assert names, "there is nothing to compare"
    differing = [name for name in names if not _is_same(first / name, second / name)]
    if not differing:
        return ""
    options = ["--new-file", "--exclude-directory-metadata=yes", "--max-text-report-size=20000"]
    command = ["diffoscope", *options, first / differing[0], second / differing[0]]
    report = run(command, check=False, timeout=DIFFOSCOPE_SECONDS)
    return f"These differ: {', '.join(map(str, differing))}\n{report.stdout}{report.stderr}"


def _is_same(one: Path, other: Path) -> bool:
    return one.exists() and other.exists() and filecmp.cmp(one, other, shallow=False)
