"""The encryption page, which the disk page opens: the unlock mode and the recovery key."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from agent.node.encryption.recovery import MIN_LENGTH, generate_recovery_key, is_valid_recovery_key
from installer.session.protocol import SetDraftValue
from installer.ui.i18n import _
from installer.ui.page import (
    Effects,
    Field,
    Option,
    Page,
    PreformattedText,
    SetFrontEndOnlyValue,
    SingleChoice,
    TextField,
)
from installer.ui.view import PageContext

TABLE = ("disk-setup", "encryption")
TANG_SERVERS = 2
# The front end's own values: the key that must be typed again, and what was typed.
EXPECTED, REPEATED = "recovery-key", "recovery-key-repeated"


def mode_names() -> dict[str, str]:
    """Return the translated label of each unlock mode."""
    return {
        "": _("off"),
        "tpm2": _("TPM (protects removed disks only)"),
        "tang": _("Tang server"),
        "tpm2-and-tang": _("TPM and Tang server"),
        "tpm2-or-tang": _("TPM or Tang server (protects removed disks only)"),
        "passphrase": _("passphrase, typed at every boot"),
    }


def encryption_page(view: PageContext) -> Page:
    return Page(
        "encryption",
        _("Disk encryption"),
        help=_(
            "All selected disks are encrypted with LUKS2. A TPM protects a disk that was removed, "
            "but not a stolen server. A Tang server also protects a stolen server; it must run "
            "outside the cluster. Get its thumbprint with tang-show-keys. The recovery key unlocks "
            "the node if they fail. The boot prompt uses the US keyboard layout."
        ),
        fields=tuple(_fields(view)),
        blocked=explain_incomplete_encryption(view),
    )


def explain_incomplete_encryption(view: PageContext) -> str:
    """Return what the encryption settings still need, or ""."""
    if view.at(*TABLE) and not _has_recovery(view):
        is_passphrase = view.at(*TABLE, "unlock") == "passphrase"
        return _("enter the passphrase twice") if is_passphrase else _("type the recovery key")
    if any(each.path[: len(TABLE)] == TABLE for each in view.state.problems):
        return view.problem(*TABLE) or _("enter the Tang server's URL and thumbprint")
    return ""


def _has_recovery(view: PageContext) -> bool:
    return bool(view.at(*TABLE, "recovery-key") or view.at(*TABLE, "recovery-certificate"))


def _fields(view: PageContext) -> Iterator[Field]:
    mode = view.text_at(*TABLE, "unlock")
    options = tuple(Option(name, label) for name, label in mode_names().items())
    yield SingleChoice("unlock", _("Unlock"), mode, options, lambda new: _choose(view, mode, new))
    if "tang" in mode:
        for number in range(TANG_SERVERS):
            yield _tang_field(view, number, "url", _("Tang server {number}: URL"))
            yield _tang_field(view, number, "thumbprint", _("Tang server {number}: thumbprint"))
    if mode == "passphrase":
        yield from _passphrase_fields(view)
    elif mode and _has_recovery(view):
        yield PreformattedText("key", (_("The recovery key is set."),))
    elif mode and (key := view.memory.get(EXPECTED)):
        yield PreformattedText("key", (_("Store this recovery key. It is shown only once:"), key))
        yield _repeat_field(view, _("Type the recovery key"), is_secret=False)


def _choose(view: PageContext, old: str, new: str) -> Effects:
    """A passphrase and a generated key do not replace each other, so the key starts over."""
    forget = (SetFrontEndOnlyValue(EXPECTED, ""), SetFrontEndOnlyValue(REPEATED, ""))
    if not new:
        return (*forget, view.set(TABLE, None))
    tang = (view.at(*TABLE, "tang") or []) if "tang" in new else None
    if old and (old == "passphrase") == (new == "passphrase") and _has_recovery(view):
        return view.set((*TABLE, "tang"), tang), view.set((*TABLE, "unlock"), new)
    key = "" if new == "passphrase" else generate_recovery_key()
    table = {"unlock": new} | ({"tang": tang} if tang else {})
    return (*forget, SetFrontEndOnlyValue(EXPECTED, key), view.set(TABLE, table))


def _tang_field(view: PageContext, number: int, key: str, label: str) -> TextField:
    servers: list[dict[str, Any]] = list(view.at(*TABLE, "tang") or [])
    servers += [{}] * (number + 1 - len(servers))

    def change(text: str) -> Effects:
        changed = [*servers[:number], servers[number] | {key: text.strip()}, *servers[number + 1 :]]
        while changed and not any(changed[-1].values()):
            changed.pop()
        return (view.set((*TABLE, "tang"), changed),)

    found = (x for x in view.state.problems if x.path == (*TABLE, "tang", number, key) and x.given)
    problem = next((each.message for each in found), "")
    value = str(servers[number].get(key, ""))
    return TextField(f"{key}-{number}", label.format(number=number + 1), value, change, problem)


def _passphrase_fields(view: PageContext) -> Iterator[Field]:
    typed = view.memory.get(EXPECTED, "")
    rule = _("use {length} or more ASCII characters").format(length=MIN_LENGTH)
    yield TextField(
        "passphrase",
        _("Passphrase"),
        typed,
        lambda text: (
            SetFrontEndOnlyValue(EXPECTED, text),
            _store_if_equal(view, text, view.memory.get(REPEATED, "")),
        ),
        rule if typed and not is_valid_recovery_key(typed) else "",
        secret=True,
        normal=str,
    )
    yield _repeat_field(view, _("Confirm passphrase"), is_secret=True)
    yield PreformattedText("layout", (_("The boot prompt uses the US keyboard layout."),))


def _repeat_field(view: PageContext, label: str, *, is_secret: bool) -> TextField:
    expected, typed = view.memory.get(EXPECTED, ""), view.memory.get(REPEATED, "")
    return TextField(
        "repeat-key",
        label,
        typed,
        lambda text: (SetFrontEndOnlyValue(REPEATED, text), _store_if_equal(view, expected, text)),
        "" if expected.startswith(typed) else _("the keys do not match"),
        secret=is_secret,
        normal=str,
    )


def _store_if_equal(view: PageContext, key: str, repeated: str) -> SetDraftValue:
    is_confirmed = key == repeated and is_valid_recovery_key(key)
    return view.set((*TABLE, "recovery-key"), key if is_confirmed else None)
