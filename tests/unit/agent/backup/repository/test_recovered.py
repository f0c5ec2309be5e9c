"""The repository from which a cluster is recovered stays connected."""

import pytest

from agent.backup.repository.recovered import keep_connection

VAULT = {"location": "/nas", "password": "a", "keep-daily": 7, "copy-to": "offsite"}
OFFSITE = {"location": "/far", "password": "b", "keep-daily": 90}
SAVED = {"vault": VAULT, "offsite": OFFSITE}


@pytest.mark.parametrize(
    ("name", "location", "password", "expected"),
    [
        ("vault", "/nas", "a", SAVED),
        ("old", "/far", "b", SAVED),
        ("vault", "/usb", "a", SAVED | {"vault": VAULT | {"location": "/usb"}}),
        ("vault", "/far", "b", {"vault": OFFSITE}),
        ("vault", "/usb", "b", SAVED | {"vault": {"location": "/usb", "password": "b"}}),
        ("usb", "/usb", "a", SAVED | {"usb": {"location": "/usb", "password": "a"}}),
    ],
)
def test_it_keeps_its_connection_and_gets_only_its_own_retention(
    name, location, password, expected
):
    connected = {"location": location, "password": password}
    assert keep_connection(SAVED, name, connected) == expected
    assert keep_connection(expected, name, connected) == expected
