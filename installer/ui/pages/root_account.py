"""The root account page: password, SSH keys and the email address for notifications."""

from __future__ import annotations

from collections.abc import Iterator

from agent.core.ssh_keys import SSH_KEY_PATTERN
from installer.answers.system import MIN_PASSWORD_LENGTH, is_valid_password
from installer.session.protocol import ImportSshKeys, SetPassword
from installer.ui.i18n import _
from installer.ui.page import (
    Button,
    Effects,
    Field,
    MultiChoice,
    Option,
    Page,
    SetFrontEndOnlyValue,
    TextField,
)
from installer.ui.view import PageContext

SSH_KEYS_PATH = ("global", "root-ssh-keys")
KEY_SUFFIX_LENGTH = 24


def build_root_account_page(view: PageContext) -> Page:
    return Page(
        "root",
        _("Root password and SSH keys"),
        help=_(
            "You log in to the node's console, SSH and web UI with the root password. It must have "
            "at least 8 characters. Paste public SSH keys one at a time. If the server is online, "
            "you can also import them: enter gh:NAME for GitHub or gl:NAME for GitLab. "
            "Notifications about failing disks and guests are sent to the email address."
        ),
        fields=tuple(_fields(view)),
        blocked=_blocked(view),
    )


def _fields(view: PageContext) -> Iterator[Field]:
    first, second = view.memory.get("password", ""), view.memory.get("repeat", "")
    yield TextField(
        "password",
        _("Password"),
        first,
        lambda text: _on_password_input(text, second, "password", text),
        _problem(first, second)[0],
        secret=True,
        normal=str,
    )
    yield TextField(
        "repeat",
        _("Confirm password"),
        second,
        lambda text: _on_password_input(text, first, "repeat", text),
        _problem(first, second)[1],
        secret=True,
        normal=str,
    )
    yield TextField(
        "mailto",
        _("Email address"),
        view.text_at("global", "mailto"),
        lambda text: (view.set(("global", "mailto"), text.strip()),),
        view.problem("global", "mailto"),
    )
    known: list[str] = view.at(*SSH_KEYS_PATH) or []
    if known:
        yield MultiChoice(
            "keys",
            _("SSH keys"),
            tuple(known),
            tuple(Option(key, _key_label(key)) for key in known),
            lambda values: (view.set(SSH_KEYS_PATH, list(values)),),
        )
    yield from _key_fields(view, known)


def _key_fields(view: PageContext, known: list[str]) -> Iterator[Field]:
    typed = view.memory.get("key", "").strip()
    is_key = bool(SSH_KEY_PATTERN.search(typed))
    is_source = typed[:3] in ("gh:", "gl:")
    problem = (
        "" if not typed or is_key or is_source else _("enter a public SSH key, gh:NAME or gl:NAME")
    )
    if is_source and not _is_online(view):
        is_source, problem = False, _("the server is not online: DHCP provided no gateway")
    reply = view.replies.get("import-keys")
    yield TextField(
        "key",
        _("Add an SSH key"),
        view.memory.get("key", ""),
        lambda text: (SetFrontEndOnlyValue("key", text),),
        problem or (reply.error if reply and is_source else ""),
    )
    if is_key:
        added = view.set(SSH_KEYS_PATH, list(dict.fromkeys([*known, typed])))
        yield Button("add", _("Add this key"), (added, SetFrontEndOnlyValue("key", "")))
    if is_source:
        yield Button("import", _("Import the keys"), (ImportSshKeys(source=typed),))


def _is_online(view: PageContext) -> bool:
    """Return whether a DHCP lease provides a gateway."""
    return any(lease.gateway for lease in (view.inventory.leases if view.inventory else ()))


def _key_label(key: str) -> str:
    kind, _blank, rest = key.partition(" ")
    data, _blank, comment = rest.partition(" ")
    return f"{kind} ...{data[-KEY_SUFFIX_LENGTH:]} {comment}".strip()


def _on_password_input(text: str, other: str, name: str, value: str) -> Effects:
    """Store the typed text, and set the password as soon as both fields match."""
    remembered = SetFrontEndOnlyValue(name, value)
    if text == other and is_valid_password(text):
        return (remembered, SetPassword.model_validate({"password": text}))
    return (remembered,)


def _problem(first: str, second: str) -> tuple[str, str]:
    if first and len(first) < MIN_PASSWORD_LENGTH:
        missing = MIN_PASSWORD_LENGTH - len(first)
        return _("{missing} more characters are needed").format(missing=missing), ""
    if first != second and (second or first):
        return "", _("the passwords do not match")
    return "", ""


def _blocked(view: PageContext) -> str:
    first, second = view.memory.get("password", ""), view.memory.get("repeat", "")
    errors = [text for text in _problem(first, second) if text]
    is_set = view.at("global", "root-password-hashed") or view.at("global", "root-password")
    if not errors and not is_set:
        return _("enter a root password")
    return (errors or [view.problem("global", "mailto")])[0]
