"""The manual as a static site with search, built by Sphinx. It includes the command reference."""

from __future__ import annotations

import posixpath
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from agent import __version__
from agent.__main__ import make_parser
from agent.core.process import run
from agent.core.template import render
from image.admin.admin_deb import list_workstation_sections
from image.packaging.deb import MANUAL_FILES
from image.packaging.manpages import make_man_pages

INDEX = "docs/README.md"
# The site has scripts and styles of these packages.
_BUNDLED = ("sphinx-common", "sphinx-basic-ng", "furo")
# Some pages are linked, but are not in the sidebar.
_ORPHAN = b"---\norphan: true\n---\n"
# Cockpit's security policy forbids these. The theme's only one restores the chosen colours.
_INLINE_SCRIPT = re.compile(r"<script>.*?</script>", re.DOTALL)
_LINK = re.compile(r"(?<=\]\()[^):#]+")


def list_site_sources(top: Path) -> list[Path]:
    """Return the files of the manual, and the design notes to which it links."""
    notes = (path for name in ("agent", "image") for path in (top / name).rglob("README.md"))
    named = (top / name for name in MANUAL_FILES)
    found = (each for path in named for each in (path, *path.rglob("*")) if each.is_file())
    return sorted((*found, *notes))


def build_manual_site(top: Path, target: Path) -> None:
    """Write the site into a directory. Raises CommandFailed, also for a broken link."""
    with TemporaryDirectory() as scratch:
        source = Path(scratch, "source")
        for path in list_site_sources(top):
            copy = source / path.relative_to(top)
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes((_ORPHAN if path.suffix == ".md" else b"") + path.read_bytes())
        _write_reference(source / "docs")
        index = _LINK.sub(lambda x: posixpath.normpath(f"docs/{x[0]}"), (top / INDEX).read_text())
        (source / "index.md").write_text(index + "".join(_list_navigation(index)))
        (source / "conf.py").write_text(render("manual/conf.py", version=__version__))
        options = ("--quiet", "--fail-on-warning", "--doctree-dir", f"{scratch}/doctrees")
        run(["sphinx-build", *options, source, f"{scratch}/site"], timeout=1800)
        ignore = shutil.ignore_patterns(".buildinfo", "*.map", "objects.inv")
        for page in Path(scratch, "site").rglob("*.html"):
            page.write_text(_INLINE_SCRIPT.sub("", page.read_text()))
        # Debian's Furo imports Gumshoe as a module, which hides the global that it defines.
        script = Path(scratch, "site/_static/scripts/furo.js")
        script.write_text(script.read_text().replace("import * as Gumshoe from", "import"))
        shutil.copytree(f"{scratch}/site", target, ignore=ignore, dirs_exist_ok=True)
    notices = (Path("/usr/share/doc", name, "copyright").read_text() for name in _BUNDLED)
    (target / "_static/copyright").write_text("\n".join(notices))
    (target / "manifest.json").write_text(render("manual/manifest.json"))


def _list_navigation(index: str) -> Iterator[str]:
    """Make each group of the index a group of the sidebar."""
    for section in re.split(r"(?m)^#{2,} ", index)[1:]:
        if pages := _LINK.findall(section):
            yield _format_tree(f":caption: {section.splitlines()[0]}", ":hidden:", "", *pages)


def _format_tree(*lines: str) -> str:
    return "\n".join(("", "```{toctree}", *lines, "```", ""))


def _write_reference(docs: Path) -> None:
    pages = {page.title: page.entries for page in make_man_pages(make_parser())}
    pages["workstation"] = list_workstation_sections()
    (docs / "commands").mkdir()
    for name, entries in pages.items():
        title = "slipway on a workstation" if name == "workstation" else entries[0].name
        text = render("manual/command.md", title=title, entries=entries, escape=_escape)
        (docs / f"commands/{name}.md").write_text(text)
    with (docs / "commands.md").open("a") as page:
        page.write(_format_tree(":maxdepth: 1", "", *(f"commands/{x}" for x in sorted(pages))))


def _escape(text: str) -> str:
    """Keep a help text as it is in Markdown, except for its code spans."""
    return re.sub(r"(`[^`]*`)|[\\*_<|\[]", lambda x: x[1] or f"\\{x[0]}", " ".join(text.split()))
