"""Logins with a password and a second factor."""

from __future__ import annotations

import base64
import hashlib
import hmac
import time
import warnings
from collections.abc import Iterator

import pytest
import requests

from agent.access.sign_in.model import SignIn
from installer.execute.files import write_files, write_secret
from installer.plan.sign_in import (
    build_sign_in_secrets,
    plan_pam_commands,
    plan_sign_in_files,
    plan_sign_in_secret_files,
)
from tests.cluster.directory import Directory, directory
from tests.cluster.laboratory import Laboratory
from tests.cluster.node import Node
from tests.cluster.person import cable

# Number of this machine at the nodes' switch, see `cable`.
OWN_NUMBER = 254
MEMBERS = {"vm operators": "anna", "watchers": "bert", "admins": "carl", "people": "dora"}


@pytest.fixture(scope="module")
def people(lab: Laboratory, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Directory]:
    address = lab.switch.address(OWN_NUMBER, 0)
    with (
        cable(lab.switch),
        directory(address, tmp_path_factory.mktemp("slapd"), MEMBERS) as running,
    ):
        yield running


def ask(node: Node, sign_in: SignIn) -> None:
    """Do on a node that runs what its installation would have done."""
    write_files(plan_sign_in_files(sign_in), node.root)
    for secret in plan_sign_in_secret_files(sign_in):
        content = build_sign_in_secrets(sign_in)[secret.secret].get_secret_value()
        write_secret(content, secret.path, node.root)
    for command in plan_pam_commands(sign_in):
        node.run(command.argv)
    node.run(["systemctl", "daemon-reload"])
    node.run(["systemctl", "start", "sssd.service"])
    node.run(["systemctl", "restart", "ssh.service"])


def enrol(node: Node, user: str) -> tuple[str, tuple[str, ...]]:
    """The secret, and the codes that are good once, as the command shows them."""
    shown = node.run(["slipway", "sign-in", "enrol", user]).stdout
    assert "▄" in shown or "█" in shown
    (uri,) = (line for line in shown.splitlines() if line.startswith("otpauth://"))
    codes = tuple(line.strip() for line in shown.splitlines() if line.strip().isdigit())
    assert len(codes) == 5
    return uri.partition("secret=")[2].partition("&")[0], codes


def code(secret: str) -> str:
    """The code that an app shows now (RFC 6238)."""
    key = base64.b32decode(secret + "=" * (-len(secret) % 8))
    digest = hmac.digest(key, int(time.time() // 30).to_bytes(8), hashlib.sha1)
    place = digest[-1] & 15
    number = int.from_bytes(digest[place : place + 4]) & 0x7FFFFFFF
    return f"{number % 10**6:06}"


def cockpit(node: Node, user: str, password: str, code: str = "") -> bool:
    """The same in Cockpit, as its sign-in page does it."""
    url = f"https://{node.addresses[0]}:9090/cockpit/login"
    with warnings.catch_warnings(), requests.Session() as session:
        # The node's certificate is its own.
        warnings.simplefilter("ignore")
        session.verify = False
        answer = session.get(url, auth=(user, password), timeout=120)
        asked = answer.headers.get("WWW-Authenticate", "").split()
        if answer.status_code == 401 and asked[:1] == ["X-Conversation"]:
            encoded = base64.b64encode(code.encode()).decode()
            again = {"Authorization": f"X-Conversation {asked[1]} {encoded}"}
            answer = session.get(url, headers=again, timeout=120)
    return answer.status_code == 200
