"""A new password, a lock, an expiry and a deletion end an account's access."""

import json
import os
import shutil
import time
from types import SimpleNamespace

import pytest

from agent.__main__ import main
from agent.access.rights import read_rights
from agent.access.sign_in import plan
from agent.access.sign_in.query import PAM_AUTH_PATH, locate
from agent.access.sign_in.second_factors import files as second_factors
from agent.access.withdrawal import memory, web_sessions
from agent.access.withdrawal.model import MAX_LOGIN_SECONDS
from agent.access.withdrawal.reconcile import reconcile_accounts
from agent.api.authentication import operations, records
from agent.configuration import store
from agent.core.errors import TransientError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.core.template import TEMPLATES
from tests.root.agent.api.authentication.callers import (
    identify_ticket,
    identify_token,
    log_in,
    sign,
)
from tests.unit.agent.api.authentication.conftest import HASH

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
ENDED = "invalid or expired ticket"
TOTP = 'KEY\n" TOTP_AUTH\n'
CHANGES = {
    "got a new password": {"hashed": "$6$other$hash"},
    "was locked": {"hashed": f"!{HASH}"},
    "expired": {"expiry_day": "1"},
}


def run_tools(node, script):
    """Run Debian's tools with the package's hooks on the node's files."""
    shutil.copytree(TEMPLATES / "package/etc/shadow-maint", node.etc / "shadow-maint")
    (state := locate("/var/lib")).mkdir(parents=True, exist_ok=True)
    mounts = f"mount -n --bind {state} /var/lib; mount -n --bind {node.etc} /etc"
    run(["unshare", "--mount", "sh", "-ec", f"{mounts}; {script}"])


def list_grantees():
    return [grant.grantee for grant in read_rights().config.grants]


def change(node, user="anna", **values):
    # A file's time is as coarse as the kernel's tick.
    time.sleep(0.02)
    node.set_shadow(user, **values)
    reconcile_accounts()


@pytest.mark.parametrize("event", CHANGES)
def test_access_does_not_return_with_the_account(node, create, event, api, capsys):
    reconcile_accounts()
    token, ticket, other = create(), sign(), sign("bert")
    change(node, **CHANGES[event])
    assert f"disabled because the account {event} on " in identify_token(token)
    change(node)
    assert "disabled" in identify_token(token) and identify_ticket(ticket) == ENDED
    assert identify_ticket(other).name == "bert"
    assert identify_ticket(sign()).name == identify_token(create(name="new")).name == "anna"
    assert main(["api", "token", "list"]) == 0
    assert capsys.readouterr().out.count("(disabled: the account") == 1
    path = "/access/users/anna@pam/token"
    assert "disabled" in api.get(f"{path}/ci").data
    assert api.post(f"{path}/ci/enable").status == 200
    assert identify_token(token).name == "anna"
    assert "does not exist" in api.post(f"{path}/none/enable").message


def test_a_first_password_withdraws_nothing(node, create):
    change(node, hashed="!")
    token = create()
    change(node)
    assert identify_token(token).name == "anna"


@pytest.mark.parametrize("is_seen_missing", [True, False])
def test_a_new_account_of_the_same_name_inherits_nothing(node, create, is_seen_missing):
    for user in ("bert", "carl"):
        assert main(["acl", "grant", "operator", "--user", user, "--cluster"]) == 0
        second_factors.replace_secret(user, None, TOTP)
    reconcile_accounts()
    token = create("carl")
    if is_seen_missing:
        del node.shadow["carl"]
        change(node, "root")
    else:
        run_tools(node, "userdel carl")
    change(node, "carl")
    assert "the account was deleted" in identify_token(token)
    assert [grant.user for grant in read_rights().config.grants] == ["bert"]
    assert list(second_factors.read_secrets()) == ["bert"]
    second_factors.replace_secret("carl", None, TOTP)
    assert main(["acl", "grant", "viewer", "--user", "carl", "--cluster"]) == 0
    reconcile_accounts()
    assert len(read_rights().config.grants) == len(second_factors.read_secrets()) == 2


@pytest.mark.parametrize("is_noticed_first", [True, False])
def test_a_deleted_accounts_token_never_works_again(
    node, create, is_noticed_first, monkeypatch, tmp_path, capsys
):
    reconcile_accounts()
    token, saved = create("carl"), records.open_store().texts()
    enable = ["api", "token", "enable", "ci", "--user", "carl"]
    time.sleep(0.02)
    run_tools(node, "userdel carl")
    node.set_shadow("carl")
    if not is_noticed_first:
        assert main(enable) == 0
    reconcile_accounts()
    new = create("carl", name="new")
    assert identify_token(new).name == "carl" and "was deleted" in identify_token(token)
    change(node, "carl", hashed="$6$other$hash")
    assert main(enable) != 0 and "cannot be enabled" in capsys.readouterr().err
    monkeypatch.setattr(operations, "read_saved_records", lambda _: saved)
    assert main(["api", "token", "delete", "ci", "--user", "carl"]) == 0
    assert main(["api", "token", "restore", str(tmp_path)]) == 0
    assert main(enable) != 0 and "was deleted" in identify_token(token)
    assert main(["api", "token", "enable", "new", "--user", "carl"]) == 0
    assert identify_token(new).name == "carl"


def test_a_ticket_is_not_renewed_once_its_account_needs_a_secret(stranger):
    ticket = log_in(stranger).data["ticket"]
    write_atomically(locate(PAM_AUTH_PATH), f"auth {plan.TOTP.pam_text}\n")
    assert log_in(stranger, password=ticket).status == 200
    write_atomically(locate(PAM_AUTH_PATH), f"auth {plan.ENROLLED_ONLY.pam_text}\n")
    assert log_in(stranger, password=ticket).status == 401
    second_factors.replace_secret("anna", None, TOTP)
    assert log_in(stranger, password=ticket).status == 200


@pytest.mark.parametrize(
    "script",
    [
        "groupdel carl",
        "groupmod --new-name other carl",
        "groupdel carl; groupadd carl",
        "echo USERGROUPS_ENAB yes >/etc/login.defs; userdel carl; groupadd carl",
    ],
)
def test_a_new_group_of_the_same_name_inherits_nothing(node, script):
    node.groups["carl"] = (1003 if "userdel" in script else 2000, [])
    node.save_groups()
    for group in ("staff", "carl"):
        assert main(["acl", "grant", "operator", "--group", group, "--cluster"]) == 0
    reconcile_accounts()
    run_tools(node, script)
    reconcile_accounts()
    assert list_grantees() == ["group:staff"]
    assert main(["acl", "grant", "viewer", "--group", "carl", "--cluster"]) == 0
    reconcile_accounts()
    assert len(list_grantees()) == 2


def test_a_deletion_in_another_tree_withdraws_nothing(node, tmp_path):
    for option, name in (("--user", "carl"), ("--group", "staff")):
        assert main(["acl", "grant", "operator", option, name, "--cluster"]) == 0
    reconcile_accounts()
    shutil.copytree(node.etc, (tree := tmp_path / "tree") / "etc")
    run_tools(node, f"userdel --prefix {tree} carl; groupdel --prefix {tree} staff")
    reconcile_accounts()
    assert len(list_grantees()) == 2


def test_a_file_that_was_copied_back_withdraws_from_now(node):
    reconcile_accounts()
    ticket = sign()
    time.sleep(0.02)
    node.set_shadow("anna", hashed="$6$other$hash")
    os.utime(node.etc / "shadow", (1, 1))
    reconcile_accounts()
    assert identify_ticket(ticket) == ENDED


def test_other_members_follow_once_there_is_quorum(node, cluster, create, monkeypatch):
    def lack_quorum(**_options):
        raise TransientError("no quorum")

    reconcile_accounts()
    token, ticket = create(), sign()
    snapshot = SimpleNamespace(cluster=True, store=cluster.store, read=lambda x: x.default)
    with monkeypatch.context() as patched:
        patched.setattr(store, "read_snapshot", lack_quorum)
        with pytest.raises(TransientError):
            change(node, hashed="$6$other$hash")
        assert identify_ticket(ticket) == ENDED
        patched.setattr(store, "read_snapshot", lambda **_: snapshot)
        reconcile_accounts()
    locate(memory.MEMORY_PATH).unlink()
    cluster.use("node2")
    assert identify_ticket(ticket).name == "anna"
    time.sleep(0.02)
    cluster.save()
    assert identify_ticket(ticket) == ENDED and "disabled" in identify_token(token)


def test_renewals_do_not_extend_a_login_beyond_its_maximum_age(stranger, pass_time):
    ticket = log_in(stranger).data["ticket"]
    for _ in range(MAX_LOGIN_SECONDS // 7000):
        pass_time(7000)
        ticket = log_in(stranger, password=ticket).data["ticket"]
    pass_time(MAX_LOGIN_SECONDS % 7000)
    assert identify_ticket(ticket) == ENDED
    assert log_in(stranger, password=ticket).status == 401


def test_a_restored_token_is_disabled_until_it_is_enabled(create, monkeypatch, tmp_path):
    token = create()
    saved = records.open_store().texts()
    monkeypatch.setattr(operations, "read_saved_records", lambda _: saved)
    assert main(["api", "token", "delete", "ci", "--user", "anna"]) == 0
    assert main(["api", "token", "restore", str(tmp_path)]) == 0
    assert (
        identify_token(token) == "the API token is disabled because it was restored from a backup"
    )
    assert identify_token(token[:-1]) == "invalid API token"
    assert main(["api", "token", "enable", "ci", "--user", "anna"]) == 0
    assert identify_token(token).name == "anna"


def test_only_withdrawn_and_old_sessions_of_the_web_ui_are_ended(node, monkeypatch):
    sessions = {
        "withdrawn": ("anna", "cockpit", 60, "active"),
        "withdrawn-logged-out": ("anna", "cockpit", 60, "closing"),
        "new": ("anna", "cockpit", -60, "active"),
        "ssh": ("anna", "sshd", MAX_LOGIN_SECONDS, "active"),
        "demoted": ("bert", "cockpit", 60, "active"),
        "left-a-group-without-role": ("dora", "cockpit", 60, "active"),
        "other": ("carl", "cockpit", 60, "active"),
        "old": ("carl", "cockpit", MAX_LOGIN_SECONDS, "active"),
        "old-released": ("carl", "cockpit", MAX_LOGIN_SECONDS, "closing"),
        "old-logged-out": ("carl", "cockpit", MAX_LOGIN_SECONDS, "closing"),
    }

    def systemd(argv, **_options):
        if argv[1] == "list-sessions":
            return SimpleNamespace(stdout=json.dumps([{"session": x} for x in sessions]))
        if argv[1] == "stop":
            for scope in argv[3:]:
                del sessions[scope.removesuffix(".scope")]
            return None
        name = argv[2]
        user, service, age, state = sessions[name]
        leader, began = list(sessions).index(name) + 1, int((time.monotonic() - age) * 1e6)
        # The process ID of a leader that has ended is in use again.
        scope = "other" if name.endswith("logged-out") else name
        write_atomically(locate(f"/proc/{leader}/cgroup"), f"0::/user.slice/{scope}.scope\n")
        lines = f"Id={name} Name={user} Service={service} State={state} Scope={name}.scope"
        lines += f" Leader={leader} TimestampMonotonic={began}"
        return SimpleNamespace(stdout=lines.replace(" ", "\n"))

    reconcile_accounts()
    write_atomically(locate(web_sessions.LOGIND_SESSIONS_PATH) / "1", "")
    monkeypatch.setattr(web_sessions, "run", systemd)
    for group in ("slipway-operators", "staff"):
        node.groups[group][1].clear()
    node.save_groups()
    change(node, hashed="$6$other$hash")
    assert list(sessions) == ["new", "ssh", "left-a-group-without-role", "other", "old-logged-out"]
