"""Map the answer file's keyboard codes to XKB settings (keyboard(5), xkeyboard-config)."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class XkbKeyboard:
    """XKB settings. `layout` and `variant` may be comma-separated lists."""

    layout: str
    variant: str = ""
    options: str = ""


# Codes that are not XKB's own name of the layout.
XKB_OVERRIDES = {
    "de-ch": XkbKeyboard("ch"),
    "en-gb": XkbKeyboard("gb"),
    "en-us": XkbKeyboard("us"),
    "fr-be": XkbKeyboard("be"),
    "fr-ca": XkbKeyboard("ca"),
    "fr-ch": XkbKeyboard("ch", "fr"),
    # "root" cannot be typed in Cyrillic, so both layouts are loaded. Alt+Shift switches them.
    "mk": XkbKeyboard("us,mk", ",", "grp:alt_shift_toggle"),
    "pt-br": XkbKeyboard("br"),
}


def to_xkb_keyboard(code: str) -> XkbKeyboard:
    return XKB_OVERRIDES.get(code, XkbKeyboard(code))
