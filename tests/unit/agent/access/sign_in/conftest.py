"""Members with a root directory each, and stand-ins for the programs that change a host."""

from __future__ import annotations

import base64
import secrets
from concurrent.futures import Future
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from agent.access.sign_in import apply, coverage, operations, plan, query
from agent.access.sign_in.second_factors import operations as member_operations
from agent.cluster.pacemaker import corosync_conf
from agent.configuration import store as member_names
from agent.core.errors import SlipwayError, TransientError
from agent.core.process import ProcessResult
from agent.node import config, second_factor, stack
from agent.runtime.dispatch import router

NAMES = ("node1", "node2", "node3")


def run(members, argv, **_options):
    members.ran.append(" ".join(argv))
    if argv[0] == "pam-auth-update" and not members.pam_is_edited:
        pam = query.locate(query.PAM_AUTH_PATH)
        features = (plan.DIRECTORY, plan.TOTP, plan.ENROLLED_ONLY)
        line = f"auth {next(x for x in features if x.profiles[0] in argv).pam_text}\n"
        pam.write_text(pam.read_text().replace(line, "") + line * ("--enable" in argv))
    if argv[0] == "google-authenticator":
        key = base64.b32encode(secrets.token_bytes(20)).decode()
        codes = "".join(f"{10**7 + x}\n" for x in range(5))
        Path(argv[-1].removeprefix("--secret=")).write_text(f'{key}\n" TOTP_AUTH\n{codes}')
    return ProcessResult(tuple(argv), 0, "", "")


def call(members, operation, request, name):
    if name not in members.online:
        raise TransientError(f"the service of {name} does not respond")
    return members._call(operation, request, name)


def call_all(members, operation, request, names):
    calls = {name: Future() for name in names}
    for name, future in calls.items():
        try:
            future.set_result(call(members, operation, request, name))
        except SlipwayError as error:
            future.set_exception(error)
    return calls


@pytest.fixture
def nodes(members, monkeypatch):
    """`members`, with the attributes `ran` (the commands), `pam_is_edited` and `listed`."""
    members.ran, members.pam_is_edited, members.listed = [], False, list(NAMES)
    use = members.use

    def use_root(name):
        use(name)
        monkeypatch.setattr(query, "ROOT", members.folder / name / "root")
        pam = query.locate(query.PAM_AUTH_PATH)
        pam.parent.mkdir(parents=True, exist_ok=True)
        pam.touch()

    def read_conf():
        listed = [SimpleNamespace(name=name) for name in members.listed]
        is_member = members.name not in members.standalone
        return SimpleNamespace(cluster_name="lab", nodes=listed) if is_member else None

    members.use = use_root
    use_root("node1")
    monkeypatch.setattr(apply, "run", partial(run, members))
    monkeypatch.setattr(second_factor, "run", partial(run, members))
    monkeypatch.setattr(stack, "load_installed", lambda: None)
    monkeypatch.setattr(config, "load", lambda: SimpleNamespace(fqdn=members.name))
    monkeypatch.setattr(corosync_conf, "read_corosync_conf", read_conf)
    monkeypatch.setattr(router, "call", partial(call, members))
    monkeypatch.setattr(router, "call_in_parallel", partial(call_all, members))
    for module in (coverage, operations, member_operations, member_names):
        monkeypatch.setattr(module, "local_node_name", lambda: members.name)
    return members
