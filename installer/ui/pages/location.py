"""The location page. Selecting a country also sets the keyboard layout and time zone."""

from __future__ import annotations

from typing import get_args

from installer.answers.system import KeyboardCode, list_timezones
from installer.ui.i18n import _
from installer.ui.page import Effects, Option, Page, SetFrontEndOnlyValue, SingleChoice, TextField
from installer.ui.timezones import country_names, country_timezones, default_keyboard
from installer.ui.view import PageContext

KEYBOARD_CODES: tuple[str, ...] = get_args(KeyboardCode)


def keyboard_names() -> dict[str, str]:
    return {
        "de": _("German"),
        "de-ch": _("Swiss German"),
        "dk": _("Danish"),
        "en-gb": _("British"),
        "en-us": _("American"),
        "es": _("Spanish"),
        "fi": _("Finnish"),
        "fr": _("French"),
        "fr-be": _("Belgian"),
        "fr-ca": _("Canadian French"),
        "fr-ch": _("Swiss French"),
        "hu": _("Hungarian"),
        "is": _("Icelandic"),
        "it": _("Italian"),
        "jp": _("Japanese"),
        "lt": _("Lithuanian"),
        "mk": _("Macedonian"),
        "nl": _("Dutch"),
        "no": _("Norwegian"),
        "pl": _("Polish"),
        "pt": _("Portuguese"),
        "pt-br": _("Brazilian"),
        "se": _("Swedish"),
        "si": _("Slovenian"),
        "tr": _("Turkish"),
    }


def location_page(view: PageContext) -> Page:
    country = view.text_at("global", "country")
    names = keyboard_names()
    zones = dict.fromkeys([*country_timezones(country), *list_timezones()])
    return Page(
        "location",
        _("Country, keyboard, time zone"),
        help=_(
            "Selecting a country sets the keyboard layout and time zone. You can change both. The "
            "layout applies immediately to this server's keyboard, and you can test it in the last "
            "field. Serial consoles and SSH sessions use the client's layout. Type in a list to "
            "filter it."
        ),
        fields=(
            SingleChoice(
                "country",
                _("Country"),
                country,
                tuple(Option(code, name) for code, name in country_names().items()),
                lambda value: _choose_country(view, value),
                view.problem("global", "country"),
            ),
            SingleChoice(
                "keyboard",
                _("Keyboard"),
                view.text_at("global", "keyboard"),
                tuple(Option(code, names.get(code, code)) for code in KEYBOARD_CODES),
                lambda value: (view.set(("global", "keyboard"), value),),
                view.problem("global", "keyboard"),
            ),
            SingleChoice(
                "timezone",
                _("Time zone"),
                view.text_at("global", "timezone"),
                tuple(Option(zone, zone) for zone in zones),
                lambda value: (view.set(("global", "timezone"), value),),
                view.problem("global", "timezone"),
            ),
            TextField(
                "try",
                _("Test the keyboard"),
                view.memory.get("try", ""),
                lambda text: (SetFrontEndOnlyValue("try", text),),
                normal=str,
            ),
        ),
        blocked=view.problem("global", "country") or view.problem("global", "timezone"),
    )


def _choose_country(view: PageContext, country: str) -> Effects:
    zone = next(iter(country_timezones(country)), "UTC")
    return (
        view.set(("global", "country"), country),
        view.set(("global", "timezone"), zone),
        view.set(("global", "keyboard"), default_keyboard(country, KEYBOARD_CODES)),
    )
