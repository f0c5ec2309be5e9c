"""A standalone node with guests in two pools, and accounts with roles on them."""

import grp
import os
import pwd
import uuid

import pytest

from agent.access import identity, operations, references
from agent.access.identity import identify_account
from agent.cluster import local_daemons
from agent.core.operation import Request
from agent.ownership import operations as definitions
from agent.ownership import query

UNPRIVILEGED = "lxc.idmap = u 0 1000000 65536\nlxc.idmap = g 0 1000000 65536\n"
# The groups of each account.
ACCOUNTS = {"ann": ["shop"], "olga": [], "vic": [], "guest": [], "watcher": ["slipway-viewers"]}
GROUPS = {"shop": 3001, "slipway-viewers": 3002}


class Node:
    def __init__(self, folder):
        self.vms, self.containers = folder / "qemu", folder / "lxc"
        self.vms.mkdir()
        self.containers.mkdir()

    def define_vm(self, name):
        new = self.vms / "new"
        new.write_text(f"<domain><name>{name}</name><uuid>{uuid.uuid4()}</uuid></domain>")
        new.rename(self.vms / f"{name}.xml")

    def define_container(self, name, text=UNPRIVILEGED):
        (self.containers / name).mkdir(exist_ok=True)
        (self.containers / name / "config").write_text(text)

    def list_containers(self):
        return [path.name for path in self.containers.iterdir()]


@pytest.fixture
def accounts(monkeypatch, tmp_path):
    """Returns an account's caller."""

    def find_user(name):
        uids = {each: uid for uid, each in enumerate(ACCOUNTS, 2000)}
        return pwd.struct_passwd((name, "x", uids[name], 100, "", "/", ""))

    monkeypatch.setattr(pwd, "getpwnam", find_user)
    monkeypatch.setattr(grp, "getgrnam", lambda x: grp.struct_group((x, "x", GROUPS[x], [])))
    monkeypatch.setattr(os, "getgrouplist", lambda name, _: [GROUPS[x] for x in ACCOUNTS[name]])
    monkeypatch.setattr(identity, "DIRECTORY_RULES", tmp_path / "no-directory")
    return identify_account


def grant(role, **values):
    operations.grant_role(operations.GrantRequest(role=role, **values))


def create_pool(name, *guests):
    operations.create_pool(operations.CreatePoolRequest(name=name))
    operations.change_pool(operations.SetPoolRequest(name=name, add=guests))


def list_pools():
    return {row.name: row.guests for row in operations.list_pools(Request())}


@pytest.fixture
def node(monkeypatch, tmp_path, accounts):
    """ann administers the pool shop through her group, olga operates it, and vic views one VM."""
    made = Node(tmp_path)
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: False)
    monkeypatch.setattr(query, "LIBVIRT_DEFINITIONS_DIR", made.vms)
    monkeypatch.setattr(query, "LXC", made.containers)
    monkeypatch.setattr(definitions, "list_containers", made.list_containers)
    monkeypatch.setattr(references, "definition_copy_path", lambda key: tmp_path / key)
    for name in ("web", "payroll"):
        made.define_vm(name)
    for name in ("db", "mail"):
        made.define_container(name)
    create_pool("shop", "web", "db")
    create_pool("office", "payroll", "mail")
    grant("administrator", groups=["shop"], pool="shop")
    grant("operator", users=["olga"], pool="shop")
    grant("viewer", users=["vic"], guest="web")
    return made
