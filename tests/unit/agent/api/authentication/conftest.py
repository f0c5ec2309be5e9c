"""Nodes with accounts, PAM files and records of their own."""

import grp
import os
import pwd
import time
from datetime import UTC, datetime
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest

from agent.access.withdrawal import local_accounts
from agent.api import workers
from agent.api.authentication import accounts, failure_log, lookups, pam, paths, records
from agent.cluster import view
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.pacemaker import cib, corosync_conf, guard
from agent.cluster.trust import identity
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.records import record_issued
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.files import write_atomically
from agent.runtime.dispatch import router
from tests.unit.agent.api.client import exchange_in_this_process

PASSWORD, CODE = "pässword +&=%", "123456"
HASH = (
    "$6$test$hZoyh.Zaj6qxNW4FPsg464HjYcZgfNNfLjMHq.fpbr"
    "jfr6XMlE6Wli.VFMZMrv4iiiNeipobs7BrO/g9WyeTU."
)
USERS = {"root": 0, "anna": 1001, "bert": 1002, "carl": 1003, "dora": 20001}
GROUPS = {"sudo": (27, ["anna"]), "slipway-operators": (900, ["bert"]), "staff": (20000, ["dora"])}
# The rules of Debian's /etc/pam.d/cockpit. Two modules stand in for that of TOTP, which only nodes
# have: the first prompts again, and the second checks the answer.
PAM_SERVICE = """\
auth requisite pam_unix.so nullok nodelay
auth [success=ignore default=2] pam_listfile.so quiet item=user sense=allow file={etc}/enrolled
auth required pam_stress.so
auth required pam_exec.so quiet expose_authtok /usr/bin/grep -qzx {code}
auth required pam_permit.so
account required pam_listfile.so item=user sense=deny file={etc}/disallowed-users onerr=succeed
account required pam_access.so accessfile={etc}/access.conf
account required pam_unix.so
"""


class Accounts:
    """The files in `etc`. PAM sees them as /etc, and this process gets the same accounts."""

    def __init__(self, etc, monkeypatch):
        self.etc, self.shells, self.users = etc, {}, dict(USERS)
        self.groups = {name: (gid, list(users)) for name, (gid, users) in GROUPS.items()}
        # dora is in the directory.
        self.shadow = {name: (HASH, "") for name in USERS if name != "dora"}
        (etc / "pam.d").mkdir(parents=True)
        (etc / "pam.d/cockpit").write_text(PAM_SERVICE.format(etc=etc, code=CODE))
        for name in ("enrolled", "disallowed-users", "access.conf"):
            (etc / name).touch()
        lines = (f"{name}:x:{uid}:{uid}::/:/bin/sh\n" for name, uid in USERS.items())
        (etc / "passwd").write_text("".join(lines))
        self.set_shadow("root")
        self.save_groups()
        enter = ("unshare", "--mount", "sh", "-c", 'mount -n --bind "$0" /etc && exec "$@"')
        monkeypatch.setattr(pam, "PROGRAM", (*enter, str(etc), *pam.PROGRAM))
        monkeypatch.setattr(pam, "SERVICE", etc / "pam.d/cockpit")
        monkeypatch.setattr(local_accounts, "SHADOW", etc / "shadow")
        monkeypatch.setattr(local_accounts, "GROUP", etc / "group")
        monkeypatch.setattr(accounts, "SSSD_CONF", etc / "sssd.conf")
        monkeypatch.setattr(pwd, "getpwnam", self._find_user)
        monkeypatch.setattr(pwd, "getpwall", lambda: list(map(self._find_user, self.users)))
        monkeypatch.setattr(grp, "getgrnam", self._find_group)
        monkeypatch.setattr(os, "getgrouplist", self._list_groups)

    def set_shadow(self, user, hashed=HASH, expiry_day=""):
        self.shadow[user] = (hashed, expiry_day)
        lines = (f"{x}:{y}:20000:0:99999:7::{day}:\n" for x, (y, day) in self.shadow.items())
        write_atomically(self.etc / "shadow", "".join(lines))

    def save_groups(self):
        lines = (f"{x}:x:{gid}:{','.join(users)}\n" for x, (gid, users) in self.groups.items())
        write_atomically(self.etc / "group", "root:x:0:\n" + "".join(lines))

    def _find_user(self, name):
        # Like Active Directory, this ignores the case.
        name = name.lower()
        uid, shell = self.users[name], self.shells.get(name, "/bin/sh")
        return pwd.struct_passwd((name, "x", uid, uid, "", "/", shell))

    def _find_group(self, name):
        return grp.struct_group((name, "x", *self.groups[name]))

    def _list_groups(self, name, primary):
        return [primary, *(gid for gid, users in self.groups.values() if name in users)]


class Cluster:
    """Three members with real keys, of which this process plays one at a time."""

    def __init__(self, folder, monkeypatch):
        self.folder, self.monkeypatch = folder, monkeypatch
        self.names = ["node1", "node2", "node3"]
        self.online, self.store = set(self.names), LocalRecordStore(folder / "cib")
        self.authority = CertificateAuthority.create("lab", datetime.now(UTC))
        for name in self.names:
            state = ClusterStateDir(folder / name)
            state.write(state.member, name)
            own = identity.issue_own_certificate(state, self.authority, name, ["192.0.2.1"])
            record_issued(self.store, own)
        self.save()
        self.use("node1")
        monkeypatch.setattr(cib, "Cib", lambda: self.store)
        monkeypatch.setattr(view, "read_members", self._read_members)
        monkeypatch.setattr(router, "call_in_parallel", self._call_members)

    def use(self, name):
        self.name, own = name, self.folder / name
        self.monkeypatch.setattr(records, "CLUSTER", ClusterStateDir(own))
        self.monkeypatch.setattr(paths, "RUNTIME", own / "run")
        self.monkeypatch.setattr(cib, "SAVED", own / "cib.xml")
        self.monkeypatch.setattr(corosync_conf, "PATH", own / "corosync.conf")

    def save(self):
        """Write the files that Pacemaker and pcs write on the online members."""
        root = ElementTree.Element("cib")
        section = ElementTree.SubElement(
            ElementTree.SubElement(root, "configuration"), "crm_config"
        )
        for name, text in self.store.texts().items():
            guard.add_property(section, cib.PREFIX + name, text)
        conf = "".join(f"    node {{\n        name: {name}\n    }}\n" for name in self.names)
        for name in self.online:
            write_atomically(self.folder / name / "cib.xml", ElementTree.tostring(root))
            write_atomically(self.folder / name / "corosync.conf", conf)

    def _read_members(self, _own):
        return SimpleNamespace(members=self.names, online=self.online)

    def _call_members(self, operation, request, names):
        own, calls = self.name, {}
        for name in names:
            self.use(name)
            operation(request)
            calls[name] = SimpleNamespace(exception=lambda: None)
        self.use(own)
        return calls


@pytest.fixture(autouse=True)
def node(tmp_path, monkeypatch):
    """A standalone node's accounts."""
    monkeypatch.setattr(paths, "STATE", tmp_path / "state")
    monkeypatch.setattr(paths, "RUNTIME", tmp_path / "run")
    monkeypatch.setattr(records, "CLUSTER", ClusterStateDir(tmp_path / "standalone"))
    # Most changes of these accounts touch no file.
    monkeypatch.setattr(lookups, "CACHE_SECONDS", 1e-9)
    monkeypatch.setattr(workers, "_exchange", exchange_in_this_process)
    failure_log._recent.clear()
    return Accounts(tmp_path / "etc", monkeypatch)


@pytest.fixture
def cluster(node, tmp_path, monkeypatch):
    return Cluster(tmp_path / "cluster", monkeypatch)


@pytest.fixture
def stranger(api):
    """A client whose headers are authenticated."""
    return api.as_caller(None)


@pytest.fixture
def pass_time(monkeypatch):
    """A function that moves both clocks forward."""

    def advance(seconds):
        wall, monotonic = time.time, time.monotonic
        monkeypatch.setattr(time, "time", lambda: wall() + seconds)
        monkeypatch.setattr(time, "monotonic", lambda: monotonic() + seconds)

    return advance
