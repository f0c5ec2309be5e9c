"""Reads the installer's pages."""

from __future__ import annotations

from installer.ui.page import Page, PreformattedText


def field[T](page: Page, kind: type[T], name: str) -> T:
    found = next(x for x in page.fields if x.name == name)
    assert isinstance(found, kind)
    return found


def shown(page: Page) -> str:
    """All texts of a page."""
    words = [page.title, *page.lines, page.warning, page.blocked]
    for x in page.fields:
        words += x.lines if isinstance(x, PreformattedText) else [getattr(x, "label", "")]
        words += [y.label for y in getattr(x, "options", ())]
    return "\n".join(words)
