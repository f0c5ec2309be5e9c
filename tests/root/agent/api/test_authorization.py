"""Every route is tried with each role, with a user of one pool, and with bad tokens or none.

Tokens, grants and the router are real. An operation stops as soon as the router has admitted it.
"""

import re
import socket
import time

import pytest

from agent.access import operations as access
from agent.api import guests
from agent.api.authentication import operations as tokens
from agent.api.authentication import paths, records
from agent.api.routing import load_routes
from agent.cluster.names import local_node_name
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.caller import Role, current_caller
from agent.core.errors import SlipwayError
from agent.guests.numbers.model import NumberedGuest
from agent.ownership.keys import make_guest_key
from agent.runtime.dispatch import router
from tests.unit.agent.api.authentication.conftest import Accounts

ROUTES = [route for route in load_routes() if not route.public]
ROLES = (Role.VIEWER, Role.OPERATOR, Role.ADMINISTRATOR)
# These operations only pass on the steps of a task, which are admitted separately.
PASSING = ("api.task.start", "api.task.run")
# The values of required parameters, where "1" is not valid. No guest is in the pool shop.
VALUES = {
    "upid": "UPID:node1:00000001:00000001:00000001:qmstart:100:anna@pam:",
    "userid": "anna@pam",
    "cidr": "192.0.2.7",
    "command": "ping",
    "id": "100-0",
    "idlist": "scsi1",
    "key": "sender",
    "newid": 200,
    "ostemplate": "local:vztmpl/a.tar.zst",
    "path": "/",
    "roles": "Administrator",
    "rule": "move",
    "size": "8G",
    "url": "https://example.org/a.iso",
    "sid": "vm:100",
    "vmid": 100,
    **dict.fromkeys(("storage", "poolid", "snapname", "group", "name", "tokenid"), "other"),
}
# Further values for the changes whose paths end in these words.
EXTRA = {
    "/acl": {"users": "carl@pam"},
    "/firewall/groups/{group}": {"action": "ACCEPT", "type": "in"},
    "/lxc/{vmid}/resize": {"disk": "rootfs"},
    "/qemu/{vmid}/resize": {"disk": "scsi0"},
    "/download-url": {"content": "iso", "filename": "a.iso"},
    "/ha/groups": {"nodes": "node1"},
    "/move_disk": {"disk": "scsi0"},
    "/sendkey": {"key": "ret"},
    "/rules": {"action": "ACCEPT", "type": "in"},
    "/storage": {"type": "dir", "path": "/srv/other"},
    "/vzdump": {"vmid": 100, "storage": "other"},
}


class Admitted(SlipwayError):
    pass


class Trial:
    """Sends requests with tokens, and notes the changes that the router has admitted."""

    def __init__(self, api):
        self.api, self.changes = api.as_caller(None), []

    def create_token(self, user, role, name="", expires=0):
        name, role = name or role.name.lower(), role.name.lower()
        request = tokens.CreateTokenRequest(user=user, name=name, role=role, expires=expires)
        return f"PVEAPIToken={user}@pam!{name}={tokens.create_api_token(request).secret}"

    def send(self, route, token):
        values = {**VALUES, "node": local_node_name(), "vmid": 100 + ("/lxc" in route.path)}
        path = re.sub(r"\{(\w+).*?\}", lambda name: str(values.get(name[1], 1)), route.path)
        fields = route.parameters.model_fields.items()
        required = [field.alias or name for name, field in fields if field.is_required()]
        query = {name: values.get(name, 1) for name in required if name not in route.fixed}
        if route.method in ("POST", "PUT"):
            query |= next((x for end, x in EXTRA.items() if route.path.endswith(end)), {})
        self.changes.clear()
        headers = {"authorization": token} if token else {}
        return self.api.send(route.method, path, params=query, headers=headers)


@pytest.fixture
def trial(api, tmp_path, monkeypatch):
    """anna administers the cluster, and carl has no role on it."""
    made, admit = Trial(api), router.admit
    Accounts(tmp_path / "etc", monkeypatch)
    monkeypatch.setattr(paths, "STATE", tmp_path / "tokens")
    monkeypatch.setattr(paths, "RUNTIME", tmp_path / "run")
    monkeypatch.setattr(records, "CLUSTER", ClusterStateDir(tmp_path / "standalone"))
    existing = {
        vmid: NumberedGuest(vmid, make_guest_key(kind, "other"), local_node_name())
        for vmid, kind in ((100, "vm"), (101, "container"))
    }

    def look_up(operation, request, call=guests.call_as_reader):
        if operation is guests.find_numbered_guest:
            return existing.get(request.number)
        is_list = operation is guests.list_guest_numbers
        return tuple(existing.values()) if is_list else call(operation, request)

    monkeypatch.setattr(guests, "call_as_reader", look_up)

    def admit_and_stop(operation, request, caller):
        admitted = admit(operation, request, caller)
        if operation.name in PASSING:
            return admitted
        if operation.changes and current_caller().name:
            made.changes.append(operation.name)
        raise Admitted(f"{operation.name} was admitted")

    def refuse(*_):
        raise Admitted("a route has used the network without an operation")

    monkeypatch.setattr(router, "admit", admit_and_stop)
    monkeypatch.setattr(socket, "getaddrinfo", refuse)
    monkeypatch.setattr(socket.socket, "connect", refuse)
    return made


def name_route(route):
    return f"{route.method} {route.path}"


def test_only_the_login_needs_no_token():
    public = {name_route(route) for route in load_routes() if route.public}
    assert public == {"POST /access/ticket", "GET /access/domains"}


def test_no_route_accepts_a_missing_expired_or_revoked_token(trial, monkeypatch):
    now = time.time()
    expired = trial.create_token("anna", Role.ADMINISTRATOR, "expired", int(now) + 3600)
    revoked = trial.create_token("anna", Role.ADMINISTRATOR, "revoked")
    version = next(route for route in ROUTES if route.path == "/version")
    assert trial.send(version, expired).data and trial.send(version, revoked).data
    tokens.revoke_api_token(tokens.TokenRequest(user="anna", name="revoked"))
    monkeypatch.setattr(time, "time", lambda: now + 3601)
    for token in ("", expired, revoked):
        assert [name_route(x) for x in ROUTES if trial.send(x, token).status != 401] == []


@pytest.mark.parametrize("role", ROLES, ids=lambda role: role.name.lower())
def test_a_role_gets_exactly_the_routes_that_the_manual_promises(trial, role):
    token, wrong, invalid = trial.create_token("anna", role), {}, []
    for route in ROUTES:
        answer = trial.send(route, token)
        invalid += [name_route(route)] * (answer.status == 400)
        is_right = (answer.status == 403) == (role < route.role) and answer.status not in (401, 501)
        may_change = role > Role.VIEWER and route.method != "GET"
        if not is_right or "unexpected" in answer.message or (trial.changes and not may_change):
            wrong[name_route(route)] = answer
    assert wrong == {}
    assert len(invalid) < len(ROUTES) / 10, "add valid parameters to VALUES or EXTRA"


def test_operators_only_power_migrate_and_query_guests_and_stop_tasks():
    allowed = r".*/(tasks/\{upid\}|status/\w+|migrate|agent|agent/ping|agent/fsfreeze-status)"
    allowed += "|.*/(start|stop|suspend)all"
    lower = [x for x in ROUTES if x.method != "GET" and x.role < Role.ADMINISTRATOR]
    assert [name_route(x) for x in lower if not re.fullmatch(allowed, x.path)] == []


def test_the_administrator_of_a_pool_reaches_nothing_outside_it(trial):
    access.create_pool(access.CreatePoolRequest(name="shop"))
    access.grant_role(access.GrantRequest(role="administrator", users=["carl"], pool="shop"))
    limited, full = (trial.create_token(user, Role.ADMINISTRATOR) for user in ("carl", "anna"))
    wrong, refused = {}, 0
    for route in ROUTES:
        answer = trial.send(route, limited)
        is_foreign = "{vmid}" in route.path or route.path.startswith("/slipway/")
        must_refuse = is_foreign and route.role > Role.ANYONE
        refused += answer.status == 403
        # The operation that cancels a task checks the owner itself.
        if set(trial.changes) - {"task.cancel"} or (
            must_refuse
            and answer.status != 403
            and not answer.status == trial.send(route, full).status == 400
        ):
            wrong[name_route(route)] = answer
    assert wrong == {} and refused > len(ROUTES) / 4
