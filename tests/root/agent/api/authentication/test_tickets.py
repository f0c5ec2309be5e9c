"""Logins through real PAM, and the tickets that they give."""

import os
from urllib.parse import quote

import jwt
import pytest
from jwt.utils import base64url_decode

from agent.api.authentication import challenges, keys, pam, rate_limit, tickets
from agent.cluster.removal_cleanup import revoke_node_credentials
from agent.cluster.trust import authority
from agent.core.caller import Role
from tests.root.agent.api.authentication.callers import identify_ticket as identify
from tests.root.agent.api.authentication.callers import log_in, sign
from tests.unit.agent.api.authentication.conftest import CODE, HASH, PASSWORD

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@pytest.mark.parametrize(
    "user, more",
    [
        ("bert@pam", {}),
        ("BERT@pam", {"otp": ""}),
        ("bert", {"realm": "pam", "new-format": "1"}),
    ],
)
def test_a_password_gives_a_ticket_with_the_accounts_role(stranger, user, more):
    answer = log_in(stranger, user, **more).data
    assert answer["username"] == "bert@pam" and "NeedTFA" not in answer
    caller = identify(answer["ticket"])
    assert (caller.name, caller.role, caller.token) == ("bert", Role.OPERATOR, "")


def test_the_cookie_is_read_as_each_client_sends_it():
    ticket = sign()
    for cookie in (
        f"{ticket}; version=0; path=/; domain=192.0.2.1; port=8006; expires=7200; discard=0",
        quote(ticket, safe=""),
        f'"{ticket}"',
    ):
        assert identify(cookie).name == "anna"
    assert identify("", cookie=f"language=en; PVEAuthCookie={ticket}").name == "anna"
    assert identify("", authorization=f"PVEAuthCookie={ticket}").name == "anna"
    assert identify("", cookie="") == "no ticket or API token was sent"


def test_a_change_needs_the_csrf_token_of_the_same_login(stranger):
    first, second = log_in(stranger).data, log_in(stranger).data
    for method in ("POST", "PUT", "DELETE"):
        assert "CSRF" in identify(first["ticket"], method)
    for wrong in (second["CSRFPreventionToken"], "ü"):
        assert "CSRF" in identify(first["ticket"], "POST", csrfpreventiontoken=wrong)
    token = first["CSRFPreventionToken"]
    assert identify(first["ticket"], "POST", csrfpreventiontoken=token).name == "anna"


@pytest.mark.parametrize(
    "user, password",
    [
        ("anna@pam", "wrong"),
        ("anna@pam", ""),
        ("nobody-at-all@pam", PASSWORD),
        ("@pam", PASSWORD),
    ],
)
def test_wrong_credentials_all_get_the_same_answer(stranger, user, password):
    answer = log_in(stranger, user, password)
    assert (answer.status, answer.body) == (
        401,
        {"data": None, "message": "authentication failure"},
    )


def test_a_password_is_not_cut_off_at_a_zero_byte():
    assert pam.check_login("anna", "192.0.2.9", f"{PASSWORD}\0more") is pam.Verdict.REJECTED


def test_another_realm_is_explained(stranger):
    for answer in (log_in(stranger, "anna@pve"), log_in(stranger, "anna", realm="ldap")):
        assert answer.status == 401 and "USER@pam" in answer.message
    assert [each["realm"] for each in stranger.get("/access/domains").data] == ["pam"]


OBSTACLES = {
    "locked": lambda node: node.set_shadow("anna", f"!{HASH}"),
    "expired": lambda node: node.set_shadow("anna", expiry_day="1"),
    "without a shell": lambda node: node.shells.update(anna="/usr/sbin/nologin"),
    "deleted": lambda node: node.users.pop("anna"),
}


@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_a_blocked_account_loses_its_logins_and_its_tickets(stranger, node, obstacle):
    ticket = log_in(stranger).data["ticket"]
    OBSTACLES[obstacle](node)
    assert log_in(stranger).status == log_in(stranger, password=ticket).status == 401
    assert "account" in identify(ticket)


def test_an_account_without_a_password_cannot_log_in(stranger, node):
    node.set_shadow("anna", "")
    assert log_in(stranger, password="anything").status == 401


def test_the_rules_of_the_web_ui_apply_to_logins_and_renewals(stranger, node):
    ticket = log_in(stranger, "root@pam").data["ticket"]
    (node.etc / "disallowed-users").write_text("root\n")
    assert log_in(stranger, "root@pam").status == log_in(stranger, "root@pam", ticket).status == 401
    (node.etc / "access.conf").write_text("-:anna:127.0.0.1\n")
    assert (log_in(stranger).status, log_in(stranger, "bert@pam").status) == (401, 200)
    (node.etc / "pam.d/cockpit").unlink()
    assert "web UI is not installed" in log_in(stranger, "bert@pam").message


def test_a_ticket_lasts_two_hours_and_can_be_renewed(stranger, node, pass_time):
    first = log_in(stranger).data
    (node.etc / "enrolled").write_text("anna\n")
    pass_time(3600)
    assert log_in(stranger, "bert@pam", first["ticket"]).status == 401
    second = log_in(stranger, password=first["ticket"]).data
    # proxmoxer sends the new CSRF token with the old cookie.
    token = second["CSRFPreventionToken"]
    assert identify(first["ticket"], "POST", csrfpreventiontoken=token).name == "anna"
    pass_time(3601)
    assert identify(first["ticket"]) == "invalid or expired ticket"
    assert log_in(stranger, password=first["ticket"]).status == 401
    assert identify(second["ticket"]).name == "anna"


def test_a_changed_ticket_is_invalid():
    parts, others = (sign(user).removeprefix("PVE:").split(".") for user in ("bert", "root"))
    changed = [
        ".".join((*parts[:index], other, *parts[index + 1 :]))
        for index in range(len(parts))
        for other in (others[index], "F" * 500, "", "ü")
        if other != parts[index]
    ]
    assert {identify(f"PVE:{each}") for each in (*changed, "")} == {"invalid or expired ticket"}


def test_a_ticket_needs_a_members_key_and_the_right_algorithm(monkeypatch):
    token = sign().removeprefix("PVE:")
    header = {"kid": jwt.get_unverified_header(token)["kid"]}
    claims = jwt.decode(token, options={"verify_signature": False})
    wrong = [
        "PVE:" + jwt.encode(claims, None, "none", header),
        "PVE:" + jwt.encode(claims, header["kid"], "HS256", header),
        "PVE:" + jwt.encode(claims | {"aud": "other"}, keys.read_signing_key(), "ES256", header),
    ]
    with monkeypatch.context() as patched:
        patched.setattr(keys, "read_signing_key", authority.new_key)
        wrong += [sign(), tickets.sign_ticket(tickets.Ticket("anna", 10**310, "", 0))]
    assert {identify(each) for each in wrong} == {"invalid or expired ticket"}


def test_a_second_factor_is_requested_with_a_challenge(stranger, node, pass_time):
    (node.etc / "enrolled").write_text("anna\nbert\n")
    assert log_in(stranger, password="wrong").status == 401
    first = log_in(stranger).data
    assert first["NeedTFA"] == 1 and first["CSRFPreventionToken"]
    assert identify(first["ticket"]) == "invalid or expired ticket"
    assert b"word" not in base64url_decode(first["ticket"].removeprefix(challenges.PREFIX))
    challenge = {"tfa-challenge": first["ticket"]}
    for user, wrong in (("anna", "totp:654321"), ("anna", "totp:"), ("bert", f"totp:{CODE}")):
        assert log_in(stranger, user, wrong, **challenge).status == 401
    second = log_in(stranger, password=f"totp:{CODE}", **challenge).data
    assert "NeedTFA" not in second and identify(second["ticket"]).name == "anna"
    pass_time(challenges.LIFETIME_SECONDS + 1)
    assert log_in(stranger, password=f"totp:{CODE}", **challenge).status == 401


def test_a_code_can_be_sent_with_the_password(stranger, node):
    (node.etc / "enrolled").write_text("anna\n")
    assert log_in(stranger, otp="654321").status == 401
    assert log_in(stranger, password="wrong", otp=CODE).status == 401
    assert identify(log_in(stranger, otp=CODE).data["ticket"]).name == "anna"


def test_failures_are_limited_and_logged_but_sessions_continue(stranger, caplog, pass_time):
    ticket = log_in(stranger).data["ticket"]
    assert log_in(stranger, "typed-secret@pam").status == 401
    for number in range(rate_limit.PER_ADDRESS_AND_ACCOUNT):
        assert log_in(stranger, ("anna", "Anna")[number % 2], "guessed-secret").status == 401
    assert log_in(stranger).status == log_in(stranger, "ANNA").status == 429
    assert identify(ticket).name == "anna"
    assert log_in(stranger, password=ticket).status == 200
    assert "authentication failure from 127.0.0.1 for anna" in caplog.text
    assert "secret" not in caplog.text and PASSWORD not in caplog.text
    pass_time(rate_limit.WINDOW_SECONDS)
    assert log_in(stranger).status == 200


def test_a_ticket_is_valid_on_all_members_until_its_issuer_is_removed(cluster):
    cluster.use("node3")
    ticket = sign()
    cluster.use("node1")
    assert identify(ticket).name == "anna"
    revoke_node_credentials("node3", cluster.store)
    cluster.save()
    assert identify(ticket) == "invalid or expired ticket"


def test_only_the_key_of_a_listed_member_counts(cluster):
    cluster.use("standalone")
    foreign = sign()
    cluster.use("node3")
    ticket = sign()
    cluster.names.remove("node3")
    cluster.save()
    cluster.use("node1")
    assert identify(foreign) == identify(ticket) == "invalid or expired ticket"
