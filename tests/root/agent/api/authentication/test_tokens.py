"""API tokens: their commands, their routes, and the requests that they authenticate."""

import asyncio
import json
import os
import re
import time

import pytest

from agent.__main__ import main
from agent.api import workers
from agent.api.authentication import lookups, operations, paths
from agent.api.authentication.credentials import authenticate
from agent.api.errors import ApiError
from agent.core import event_log
from agent.core.caller import Caller, Role
from tests.root.agent.api.authentication.callers import identify_token as identify
from tests.unit.agent.api.authentication.conftest import HASH

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
EXCHANGE = workers._exchange


@pytest.mark.parametrize(
    "user, role, expected",
    [
        ("root", "viewer", Role.VIEWER),
        ("anna@pam", "operator", Role.OPERATOR),
        ("ANNA", "administrator", Role.ADMINISTRATOR),
        ("bert", "administrator", Role.OPERATOR),
        ("carl", "administrator", Role.ANYONE),
    ],
)
def test_a_token_has_the_lower_of_its_role_and_its_users(create, user, role, expected):
    token = create(user, "--role", role)
    assert re.fullmatch(r"[a-z]+@pam!ci=[0-9a-f-]{36}", token)
    caller = identify(token)
    assert (caller.name, caller.token, caller.role) == (token[:4], "ci", expected)
    assert identify(token.replace("=", ":"), "PVEAPIToken ") == caller


def test_a_token_follows_its_account(create, node):
    token = create("anna", "--role", "administrator")
    node.set_shadow("anna", f"!{HASH}")
    assert identify(token) == "the account's password is locked"
    node.set_shadow("anna", "!")
    node.shells["anna"] = "/usr/sbin/nologin"
    assert identify(token).role is Role.ADMINISTRATOR
    node.groups["sudo"][1].clear()
    assert identify(token).role is Role.ANYONE
    node.set_shadow("anna", expiry_day="1")
    assert identify(token) == "the account has expired"
    del node.users["anna"]
    assert identify(token) == "the account does not exist on this node"
    assert main(["api", "token", "delete", "ci", "--user", "anna"]) == 0


def test_a_cached_account_follows_grants_and_local_files_at_once(create, node, monkeypatch):
    monkeypatch.setattr(lookups, "CACHE_SECONDS", 1e9)
    token = create("carl", "--role", "operator")
    first = identify(token)
    with monkeypatch.context() as patch:
        patch.delattr(lookups, "run_in_worker")
        assert identify(token) == first
    assert main(["acl", "grant", "administrator", "--user", "carl", "--cluster"]) == 0
    assert identify(token).role is Role.OPERATOR
    node.set_shadow("carl", expiry_day="1")
    assert identify(token) == "the account has expired"


def test_a_directory_user_must_stay_in_a_group_that_may_log_in(create, node):
    (node.etc / "sssd.conf").write_text("simple_allow_groups = gone, staff\n")
    token = create("dora")
    assert identify(token).name == "dora"
    node.groups["staff"][1].clear()
    assert identify(token) == "the account is in no group that may log in"


def test_a_silent_directory_delays_only_its_own_users(create, monkeypatch):
    tokens = {user: create(user) for user in ("root", "anna", "dora")}
    assert identify(tokens["anna"]).name == "anna"

    def ask(user):
        return authenticate("GET", {"authorization": f"PVEAPIToken={tokens[user]}"}, "192.0.2.9")

    async def serve():
        waiting = asyncio.gather(*(ask("dora") for _ in range(60)), return_exceptions=True)
        assert [(await ask(user)).name for user in ("root", "anna")] == ["root", "anna"]
        assert not waiting.done() and workers._running["lookup:"] == 1
        for entry in lookups._cache.entries.values():
            entry.lookup.cancel()
        await waiting
        monkeypatch.setattr(lookups, "LOOKUP_SECONDS", 0.1)
        with pytest.raises(ApiError, match="directory server") as refusal:
            await ask("dora")
        assert refusal.value.status == 503
        while workers._running.total():
            await asyncio.sleep(0.01)

    monkeypatch.setattr(os, "getgrouplist", lambda *_: time.sleep(120))
    monkeypatch.setattr(workers, "_exchange", EXCHANGE)
    asyncio.run(asyncio.wait_for(serve(), 60))


def test_wrong_tokens_all_get_the_same_answer(create, caplog):
    token, other = create(), create("bert")
    secret = token.partition("=")[2]
    for wrong in (
        token[:-1],
        token + "ü",
        "anna@pam!ci=",
        f"anna@pve!ci={secret}",
        f"anna@pam!other={secret}",
        f"{other.partition('=')[0]}={secret}",
        secret,
        "",
    ):
        assert identify(wrong) == "invalid API token"
    assert "from 192.0.2.9 for anna@pam!ci" in caplog.text and secret[:8] not in caplog.text
    assert identify(token).name == "anna"


def test_a_token_expires(create, pass_time, capsys):
    short, lasting = create("anna", "--ttl", "1h"), create("bert", "--ttl", "never")
    pass_time(3601)
    assert identify(short) == "the API token has expired"
    assert identify(lasting).name == "bert"
    assert main(["api", "token", "list"]) == 0
    assert [line.split() for line in capsys.readouterr().out.splitlines()[1:]] == [
        ["anna", "ci", "viewer", "expired"],
        ["bert", "ci", "viewer", "never"],
    ]


def test_the_secret_is_shown_once_and_stored_nowhere(create, capsys):
    made = json.loads(create("anna", "--json", "--comment", "for CI"))
    secret = made.pop("secret")
    assert identify(f"{made['id']}={secret}").name == "anna"
    assert main(["api", "token", "list", "--json"]) == 0
    assert json.loads(capsys.readouterr().out) == [made]
    stored = [*paths.STATE.iterdir(), *event_log.FOLDER.iterdir()]
    assert not any(secret in path.read_text() for path in stored)


@pytest.mark.parametrize(
    "words, message",
    [
        (["create", "ci", "--user", "anna"], "already exists"),
        (["create", "x", "--user", "eve"], "does not exist on this node"),
        (["create", "a!b", "--user", "anna"], "name: "),
        (["create", "x", "--user", "anna", "--comment", "a\nb"], "one line"),
        (["create", "x", "--user", "anna"], "limit of 2"),
        (["delete", "x", "--user", "anna"], "does not exist"),
    ],
)
def test_refusals(create, capsys, monkeypatch, words, message):
    token = create()
    if "limit" in message:
        monkeypatch.setattr(operations, "MAX_TOKENS", 2)
        create("bert")
    assert main(["api", "token", *words]) == 1
    assert message in capsys.readouterr().err
    assert identify(token).name == "anna"


def test_members_follow_a_change_before_pacemaker_has_saved_it(cluster, create, capsys):
    for name in cluster.names:
        os.utime(cluster.folder / name / "cib.xml", (1, 1))
    token = create()
    for name in cluster.names:
        cluster.use(name)
        assert identify(token).name == "anna"
    cluster.online.remove("node3")
    cluster.use("node2")
    assert main(["api", "token", "delete", "ci", "--user", "anna"]) == 0
    assert "node3 did not confirm the change" in capsys.readouterr().err
    cluster.use("node1")
    assert identify(token) == "invalid API token"
    cluster.use("node3")
    assert identify(token).name == "anna"
    cluster.online.add("node3")
    cluster.save()
    assert identify(token) == "invalid API token"


def test_tokens_are_managed_through_the_api_and_audited(api, create):
    path, expiry = "/access/users/bert@pam/token", int(time.time()) + 60
    manager = api.as_caller(identify(create("anna", "--role", "administrator")))
    made = manager.post(f"{path}/all", privsep=0, expire=expiry, comment="x").data
    assert made["info"] == {"privsep": 0, "role": "administrator", "expire": expiry, "comment": "x"}
    token = f"{made['full-tokenid']}={made['value']}"
    assert identify(token).role is Role.OPERATOR
    event = event_log.read_events(time.time(), event_log.FOLDER)[-1]
    assert event.who == "anna" and event.what.endswith("(API token ci)")
    assert manager.get(f"{path}/all").data == made["info"]
    assert manager.get(f"{path}/all".replace("bert", "Bert")).data == made["info"]
    assert manager.get(path).data == [{"tokenid": "all", **made["info"]}]
    assert manager.post(f"{path}/look").data["info"]["role"] == "viewer"
    assert "privsep" in manager.post(f"{path}/x", privsep=0, role="viewer").errors
    assert "in the past" in manager.post(f"{path}/x", expire=1).message
    assert api.as_caller(identify(token)).post(f"{path}/x").status == 403
    assert manager.delete(f"{path}/all").data is None
    assert identify(token) == "invalid API token"
    assert manager.get(f"{path}/all").message.endswith("does not exist")


def test_a_token_cannot_create_one_that_outlives_it(api, create):
    manager = api.as_caller(identify(create("anna", "--role", "administrator", "--ttl", "1h")))
    path = "/access/users/anna@pam/token"
    own = manager.get(f"{path}/ci").data["expire"]
    for later in (0, own + 1):
        assert manager.post(f"{path}/x", expire=later).status == 403
    assert manager.post(f"{path}/x").data["info"]["expire"] == own
    assert api.post(f"{path}/lasting").data["info"]["expire"] == 0


def test_users_and_groups_are_listed_for_those_who_may_see_them(api, create):
    create("bert")
    users = {each["userid"]: each for each in api.get("/access/users", full=1).data}
    assert list(users) == ["anna@pam", "bert@pam", "root@pam"]
    assert users["bert@pam"] == {
        **{"userid": "bert@pam", "enable": 1, "expire": 0, "realm-type": "pam"},
        "groups": "slipway-operators",
        "tokens": api.get("/access/users/bert@pam/token").data,
    }
    assert api.get("/access/users", enabled=0).data == []
    assert list(api.get("/access/users/bert@pam").data["tokens"]) == ["ci"]
    assert api.get("/access/users/eve@pam").message.startswith("no such user")
    viewer = api.as_caller(Caller("anna", Role.VIEWER))
    assert viewer.get("/access/users/bert@pam").data["tokens"] == {}
    assert {"groupid": "sudo", "users": "anna@pam"} in viewer.get("/access/groups").data
    assert viewer.get("/access/groups/sudo").data == {"members": ["anna@pam"]}
    limited = api.as_caller(Caller("carl", Role.ANYONE, scoped_role=Role.ADMINISTRATOR))
    assert [each["userid"] for each in limited.get("/access/users", full=1).data] == ["carl@pam"]
    assert limited.get("/access/groups").data == []
    for path in ("users/anna@pam", "users/carl@pam/token", "groups/sudo"):
        assert limited.get(f"/access/{path}").status == 403
