"""Render `config-templates/`, the source of every file that Slipway puts on a node."""

from __future__ import annotations

import shutil
from functools import cache
from pathlib import Path

import jinja2

from agent.core.errors import SlipwayError
from agent.core.toml import format_toml

# The directory is beside the packages, both in the checkout and in /usr/lib/slipway.
TEMPLATES = Path(__file__).resolve().parents[2] / "config-templates"


def render(name: str, /, **values: object) -> str:
    """Render the template `name`, a path below config-templates without its `.j2`.

    Raises SlipwayError when the template is missing or uses a value that was not given.
    """
    try:
        return _environment().get_template(f"{name}.j2").render(**values)
    except jinja2.TemplateError as error:
        raise SlipwayError(
            f"the template cannot be rendered: {error}", where=f"config-templates/{name}.j2"
        ) from error


def compile_templates(*folders: str) -> None:
    """Compile the templates below these folders, which otherwise their first use does."""
    for folder in folders:
        for path in (TEMPLATES / folder).rglob("*.j2"):
            _environment().get_template(str(path.relative_to(TEMPLATES)))


@cache
def _environment() -> jinja2.Environment:
    """Return the shared environment, which caches compiled templates."""
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(TEMPLATES),
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
        autoescape=False,
    )
    environment.filters["roff"] = escape_roff
    environment.filters["toml"] = format_toml
    return environment


def escape_roff(text: str) -> str:
    """Escape text for a manual page, so that troff interprets none of it as a request."""
    escaped = text.replace("\\", "\\e").replace("-", "\\-")
    return "\n".join(
        f"\\&{line}" if line.startswith((".", "'")) else line for line in escaped.splitlines()
    )


def render_tree(folder: str, target: Path, /, **values: object) -> list[Path]:
    """Copy config-templates/FOLDER over `target`, and return the files that were written.

    A .j2 file is rendered, and a .link file becomes a symlink to the path that it contains. All
    files keep their permissions.
    """
    written = []
    for source in sorted((TEMPLATES / folder).rglob("*")):
        if source.is_dir():
            continue
        path = target / source.relative_to(TEMPLATES / folder)
        if source.suffix in (".j2", ".link"):
            path = path.with_suffix("")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        if source.suffix == ".j2":
            name = source.relative_to(TEMPLATES).with_suffix("")
            path.write_text(render(str(name), **values))
            shutil.copymode(source, path)
        elif source.suffix == ".link":
            path.symlink_to(source.read_text().strip())
        else:
            shutil.copy2(source, path)
        written.append(path)
    return written
