"""The Debian package, built and read with dpkg-deb."""

from __future__ import annotations

import re
from pathlib import Path

from agent import __version__
from agent.__main__ import make_parser
from agent.core.process import run
from image.core.chroot import DPKG_OPTIONS
from image.packaging.agent_deb import agent_deb_path, build_agent_deb
from image.packaging.manpages import MAN_DIR, list_subcommands, write_man_pages
from image.rootfs import node
from tests.places import TOP


def test_contents_and_control(tmp_path: Path, quick_packages: None) -> None:
    build_agent_deb(TOP, TOP / "image/stacks/kvm-ha.toml", tmp_path)
    deb = agent_deb_path(tmp_path)
    fields = run(["dpkg-deb", "--field", deb, "Package", "Version", "Architecture"]).stdout
    assert fields.split() == ["Package:", "slipway", "Version:", __version__] + [
        "Architecture:",
        "all",
    ]
    listing = run(["dpkg-deb", "--contents", deb]).stdout.splitlines()
    modes = {line.split()[5].lstrip("."): line.split()[0] for line in listing}
    assert modes["/usr/bin/slipway"] == "-rwxr-xr-x"
    assert modes["/etc/kernel/postinst.d/zz-slipway-boot"] == "-rwxr-xr-x"
    assert modes["/etc/sudoers.d/slipway-roles"] == "-r--r-----"
    for path in ("agent/__main__.py", "stack.toml", "config-templates/boot/grub.cfg.j2"):
        assert f"/usr/lib/slipway/{path}" in modes
    command = (TOP / "config-templates/package/usr/bin/slipway").read_text()
    assert re.search(r'insert\(0, "(.*launcher)"', command)[1] + "/thin_client.py" in modes
    assert "/usr/lib/systemd/system/slipway-agent.service" in modes
    assert "/usr/lib/systemd/system-preset/85-slipway-stack.preset" in modes
    depends = run(["dpkg-deb", "--field", deb, "Depends"]).stdout
    assert "shim-signed | grub-pc |" in depends
    # Recommendations are not installed, and a site's stack may replace the role that lists these.
    for library in ("bs4", "jwt", "prometheus-client", "systemd"):
        assert f"python3-{library}," in depends
    for path in ("doc/slipway/copyright", "man/man8/slipway.8.gz", "man/man8/slipway-ha.8.gz"):
        assert f"/usr/share/{path}" in modes
    for name in ("manifest.json", "index.html", "index.js"):
        assert f"/usr/share/cockpit/slipway/{name}" in modes
    for name in ("index.html", "novnc/core/rfb.js", "novnc/LICENSE.txt", "xterm/xterm.js"):
        assert f"/usr/share/cockpit/slipway-console/{name}" in modes
    strange = [
        path
        for path in modes
        if "__pycache__" in path
        or path.startswith(("/usr/lib/slipway/agent/page", "/usr/lib/slipway/agent/console_page"))
        or path.startswith("/usr/lib/slipway/installer")
    ]
    assert not strange
    assert sorted(path.name for path in tmp_path.iterdir()) == [deb.name]


def test_every_command_has_a_manual_page(tmp_path: Path) -> None:
    write_man_pages(tmp_path, __version__)
    pages = {path.name for path in tmp_path.rglob("*.8")}
    commands = {command for command, _, _ in list_subcommands(make_parser())}
    assert pages == {"slipway.8", *(f"slipway-{command}.8" for command in commands)}
    lines = [line for path in tmp_path.rglob("*.8") for line in path.read_text().splitlines()]
    requests = {line.split()[0] for line in lines if line.startswith((".", "'"))}
    assert requests == {".TH", ".SH", ".nf", ".fi", ".PP", ".TP", ".B", ".BR"}
    shown = (tmp_path / MAN_DIR / "slipway-container.8").read_text()
    assert ".B \\-\\-dry\\-run, \\-\\-explain" in shown
    # An option of one kind of storage, below `storage create`.
    assert ".B \\-\\-thin\\-pool" in (tmp_path / MAN_DIR / "slipway-storage.8").read_text()


def test_completion_offers_what_the_command_line_has() -> None:
    line = "slipway template download --wa"
    asked = {
        "_ARGCOMPLETE": "1",
        "_ARGCOMPLETE_STDOUT_FILENAME": "/dev/stdout",
        "COMP_LINE": line,
        "COMP_POINT": str(len(line)),
    }
    offered = run(["python3", "-m", "agent", "template"], env=asked, cwd=TOP).stdout
    assert offered.split() == ["--wanted"]


def test_the_manual_passes_the_filters_of_the_node_image(tmp_path, quick_packages):
    build_agent_deb(TOP, TOP / "image/stacks/kvm-ha.toml", tmp_path)
    # Without its scripts, the package can be unpacked into an empty root.
    run(["dpkg-deb", "--raw-extract", agent_deb_path(tmp_path), tmp_path / "tree"])
    for script in (tmp_path / "tree/DEBIAN").glob("p*"):
        script.unlink()
    run(["dpkg-deb", "--build", "-Znone", tmp_path / "tree", tmp_path / "plain.deb"])
    root = tmp_path / "root"
    (root / "var/lib/dpkg").mkdir(parents=True)
    filters = [
        *(f"--{option}" for option in DPKG_OPTIONS),
        node.INCLUDE_MAN_PAGES,
        node.INCLUDE_MANUAL,
    ]
    run(["dpkg", f"--root={root}", *filters, "--force-depends", "--unpack", tmp_path / "plain.deb"])
    for name in ("README.md", "docs", "examples"):
        run(["diff", "--recursive", TOP / name, root / "usr/share/doc/slipway" / name])
