"""Login settings and second factors on three members, with real logins in Cockpit."""

from __future__ import annotations

import json
import ssl
import tomllib
from contextlib import closing
from http.client import HTTPSConnection

import pytest
import requests

from agent.access.sign_in.model import SignIn
from agent.access.sign_in.plan import SSSD_CONF_PATH
from agent.configuration.document import format_document
from image.tryout.wait import wait_until
from tests.cluster.directory import BASE, BIND_DN, BIND_PASSWORD, password_of
from tests.cluster.laboratory import wait_online
from tests.cluster.logins import ask, cockpit, code, enrol, people
from tests.cluster.person import PASSWORD, open_page

__all__ = ["people"]

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

ANNA = password_of("anna")
WEB_SOCKET = {
    "Connection": "Upgrade",
    "Upgrade": "websocket",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "A" * 22 + "==",
    "Sec-WebSocket-Protocol": "cockpit1",
}


@pytest.fixture(scope="module")
def nodes(lab, people):
    """The first two are installed with the same [sign-in], and the third without one."""
    table = {"kind": "ldap", "uri": people.uri, "base": BASE, "ca": people.ca}
    table |= {"bind-dn": BIND_DN, "bind-password": BIND_PASSWORD, "operators": "vm operators"}
    made = [lab.machine(number) for number in (1, 2, 3)]
    for node in made:
        node.run(["ssh-keygen", "-A"])
        open_page(node)
    for node in made[:2]:
        ask(node, SignIn.model_validate({"second-factor": "totp", "directory": table}))
    return made


def slipway(node, line, **options):
    return node.run(["slipway", *line.split()], timeout=300, **options)


def wait_for(condition, what):
    wait_until(lambda: condition() or None, 120, what, where="the cluster", interval=1)


def read_secret(node, user):
    path = node.root / "var/lib/slipway/second-factor" / user
    return path.read_text() if path.exists() else ""


def has_pam(node, module):
    return module in (node.root / "etc/pam.d/common-auth").read_text()


def knows(node, user):
    return node.run(["id", user], check=False).status == 0


def apply(node, text):
    (node.root / "root/cluster.toml").write_text(text)
    return slipway(node, "config apply /root/cluster.toml")


def test_settings_are_taken_over_and_then_made_common(lab, nodes):
    first, second, third = nodes
    secret, _ = enrol(first, "anna")
    kit = lab.kit([1, 2, 3])
    lab.form([first, second], kit)
    slipway(first, "sign-in share anna")
    lab.form([third], kit)
    wait_for(lambda: secret in read_secret(third, "anna"), "the secret on the new member")

    def export():
        return slipway(second, "config export").stdout

    wait_for(lambda: export().count(".directory]") == 2, "the take-over")
    assert not has_pam(third, "pam_sss")
    own = tomllib.loads(export())["sign-in"]["nodes"]["node1"]
    own["directory"]["bind-password"] = BIND_PASSWORD
    apply(second, format_document({"sign-in": own}))
    wait_for(lambda: has_pam(third, "pam_sss") and knows(third, "anna"), "the directory")
    assert not cockpit(third, "anna", ANNA, "000000")
    assert cockpit(third, "anna", ANNA, code(secret))
    for text in (export(), first.run(["cibadmin", "-Q"]).stdout):
        assert secret not in text and "geheim" not in text


def test_a_node_that_was_off_catches_up(nodes):
    first, second, third = nodes
    third.power_off()
    wait_online(first, {"node1", "node2"})
    assert "not confirmed by node3" in slipway(second, "sign-in delete anna").stderr
    assert read_secret(first, "anna") == ""
    secret, codes = enrol(first, "anna")
    assert cockpit(second, "anna", ANNA, codes[0])
    wait_for(lambda: codes[0] not in read_secret(first, "anna"), "the used code to be deleted")
    assert not cockpit(first, "anna", ANNA, codes[0])
    third.boot()
    wait_for(lambda: secret in read_secret(third, "anna"), "the new secret")
    assert not cockpit(third, "anna", ANNA, codes[0])
    assert cockpit(third, "anna", ANNA, codes[1])

    def count_codes():
        rows = json.loads(slipway(first, "sign-in list --json").stdout)["second_factors"]
        return [(row["shared"], row["recovery_codes"]) for row in rows]

    wait_for(lambda: count_codes() == [(True, 3)] * 3, "the same codes on all members")
    for node in nodes:
        logs = node.run(["sh", "-c", "journalctl --no-pager; slipway events --here"]).stdout
        assert not any(each in logs for each in (secret, *codes, "geheim"))


def test_wrong_settings_keep_root_and_manual_changes(nodes):
    first, second, third = nodes
    edited = third.root / SSSD_CONF_PATH.lstrip("/")
    edited.write_text(text := edited.read_text() + "entry_cache_timeout = 60\n")
    good = slipway(first, "config export").stdout
    _, codes = enrol(first, "root")
    apply(first, good.replace(f'base = "{BASE}"', 'base = "not a DN"'))
    wait_for(lambda: not knows(second, "anna"), "the wrong settings")
    assert cockpit(first, "root", PASSWORD, codes[0]) and cockpit(
        second, "root", PASSWORD, codes[1]
    )
    wait_for(
        lambda: SSSD_CONF_PATH in slipway(first, "config status", check=False).stdout, "the report"
    )
    assert edited.read_text() == text
    apply(first, good)
    wait_for(lambda: knows(second, "anna"), "the right settings")

    edited.unlink()
    apply(second, "[sign-in]\n")
    wait_for(lambda: not any(has_pam(node, "pam_google") for node in nodes), "PAM's defaults")
    for node in nodes:
        assert not has_pam(node, "pam_sss") and cockpit(node, "root", PASSWORD)
        assert node.run(["systemctl", "is-active", "sssd"], check=False).status
        node.run(["visudo", "--check"])


@pytest.mark.filterwarnings("ignore:Unverified HTTPS request")
@pytest.mark.parametrize("change", ["usermod --lock lena", "gpasswd -d lena slipway-viewers"])
def test_a_withdrawal_ends_a_session_of_the_web_ui(nodes, change):
    def status(**options):
        url = f"https://{host}/cockpit/login"
        return browser.get(url, verify=False, timeout=120, **options).status_code

    node = nodes[2]
    # The laboratory's nodes otherwise run without it.
    for verb in ("unmask", "start"):
        node.run(["systemctl", verb, "systemd-logind.service"])
    if not knows(node, "lena"):
        node.run(["useradd", "--create-home", "--groups", "slipway-viewers", "lena"])
    node.run(["chpasswd"], input=f"lena:{PASSWORD}\n")
    slipway(node, "reconcile run accounts")
    host = f"{node.addresses[0]}:9090"
    page = HTTPSConnection(host, timeout=120, context=ssl._create_unverified_context())
    with requests.Session() as browser, closing(page):
        assert status(auth=("lena", PASSWORD)) == 200
        # Without a WebSocket, Cockpit itself ends a session after 15 seconds.
        headers = {"Cookie": f"cockpit={browser.cookies['cockpit']}", "Origin": f"https://{host}"}
        page.request("GET", "/cockpit/socket", headers=headers | WEB_SOCKET)
        assert page.getresponse().status == 101
        slipway(node, "reconcile run accounts")
        assert status() == 200
        node.run(change.split())
        wait_for(lambda: status() == 401, "the end of the session")


@pytest.mark.filterwarnings("ignore:Unverified HTTPS request")
def test_the_login_page_connects_to_no_other_host(nodes):
    url = f"https://{nodes[2].addresses[0]}:9090/cockpit+=127.0.0.1/login"
    answer = requests.get(url, auth=("root", PASSWORD), verify=False, timeout=120)
    assert answer.reason == "Direct remote login is disabled"
