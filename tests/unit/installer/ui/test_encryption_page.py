"""The encryption page shows the recovery key once, and keeps it out of everything else."""

from __future__ import annotations

from installer.session.protocol import ExportAnswerFile
from installer.ui.page import Button, GoToPage, PreformattedText, SingleChoice, TextField
from tests.unit.installer.ui.pages import field, shown


def open_page(hall, mode):
    person = hall.enter("tty1")
    person.apply((GoToPage("disks"),))
    person.apply(field(person.page(), Button, "encryption").press)
    choose(person, "unlock", mode)
    return person


def choose(person, name, value):
    person.apply(field(person.page(), SingleChoice, name).change(value))


def enter(person, name, text):
    person.apply(field(person.page(), TextField, name).change(text))


def read_table(hall):
    return hall.session.draft["disk-setup"].get("encryption")


def test_the_key_is_shown_until_it_is_typed_back(hall):
    person = open_page(hall, "tpm2")
    key = field(person.page(), PreformattedText, "key").lines[1]
    enter(person, "repeat-key", key[:-1] + "x")
    assert person.page().blocked and field(person.page(), TextField, "repeat-key").problem
    enter(person, "repeat-key", key)
    assert not person.page().blocked and key not in shown(person.page())

    choose(person, "unlock", "tpm2-and-tang")
    enter(person, "url-0", "http://tang.example.org")
    assert "IP address" in field(person.page(), TextField, "url-0").problem
    enter(person, "url-0", "http://192.0.2.5")
    assert person.page().blocked
    enter(person, "thumbprint-0", "t" * 43)
    assert not person.page().blocked

    # The disk page writes its whole table, which it knows only with the key masked.
    person.apply(person.page().next)
    choose(person, "layout", "xfs")
    tang = [{"url": "http://192.0.2.5", "thumbprint": "t" * 43}]
    assert read_table(hall) == {"unlock": "tpm2-and-tang", "tang": tang, "recovery-key": key}
    saved = hall.ask(ExportAnswerFile()).result["text"]
    assert "tpm2-and-tang" in saved and key not in saved + hall.session.state.model_dump_json()


def test_a_passphrase_is_typed_twice(hall):
    person = open_page(hall, "passphrase")
    enter(person, "passphrase", "short")
    assert "12 or more" in field(person.page(), TextField, "passphrase").problem
    enter(person, "passphrase", "long enough to use")
    person.apply(person.page().back)
    assert "twice" in person.page().blocked
    person.apply((GoToPage("encryption"),))
    enter(person, "repeat-key", "long enough to use")
    assert read_table(hall) == {"unlock": "passphrase", "recovery-key": "long enough to use"}
    choose(person, "unlock", "")
    assert read_table(hall) is None and not person.page().blocked
