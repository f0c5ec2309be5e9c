"""Translate the front end's texts with gettext."""

from __future__ import annotations

import gettext
from pathlib import Path

DOMAIN = "slipway"
LOCALE_DIR = Path(__file__).resolve().parents[1] / "locale"
LANGUAGES = {"en": "English", "de": "Deutsch"}


class _Texts:
    """Holds the active translations. English needs none."""

    def __init__(self) -> None:
        self.translations = gettext.NullTranslations()


_texts = _Texts()


def set_language(language: str, folder: Path = LOCALE_DIR) -> None:
    """Switch to this language. Texts without a translation stay in English."""
    _texts.translations = gettext.translation(DOMAIN, folder, [language], fallback=True)


def _(text: str) -> str:
    """Translate a text into the session's language."""
    return _texts.translations.gettext(text)
