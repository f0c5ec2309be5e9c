"""Map the answer file's keyboard codes to XKB settings (keyboard(5), xkeyboard-config)."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Keyboard:
    """XKB settings. `layout` and `variant` may be comma-separated lists."""

    layout: str
    variant: str = ""
    options: str = ""


# Codes that are not XKB's own name of the layout.
SPECIAL = {
    "de-ch": Keyboard("ch"),
    "en-gb": Keyboard("gb"),
    "en-us": Keyboard("us"),
    "fr-be": Keyboard("be"),
    "fr-ca": Keyboard("ca"),
    "fr-ch": Keyboard("ch", "fr"),
    # "root" cannot be typed in Cyrillic, so both layouts are loaded. Alt+Shift switches them.
    "mk": Keyboard("us,mk", ",", "grp:alt_shift_toggle"),
    "pt-br": Keyboard("br"),
}


def xkb_keyboard(code: str) -> Keyboard:
    return SPECIAL.get(code, Keyboard(code))
