"""Sign-in on one node: accounts of a real directory, and codes, over SSH and in Cockpit.

What the installer would write is written, and its commands are run, on a node that runs.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from agent.access.sign_in.model import SignIn
from agent.access.sign_in.plan import ENROLLED_ONLY
from agent.core.process import run
from agent.core.wait import wait_until
from agent.node.second_factor import FOLDER
from tests.cluster.directory import BASE, BIND_DN, BIND_PASSWORD, Directory, password_of
from tests.cluster.laboratory import Laboratory
from tests.cluster.logins import ask, cockpit, code, enrol, people
from tests.cluster.node import Node
from tests.cluster.person import PASSWORD, add_account, open_page
from tests.cluster.roles import FORBIDDEN, LOOK, OPERATE, may

__all__ = ["people"]

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

ASKPASS = """\
#!/bin/sh
case $1 in *ode:*) cat {folder}/code ;; *) cat {folder}/password ;; esac
"""


@pytest.fixture(scope="module")
def node(lab: Laboratory, people: Directory) -> Node:
    made = lab.machine(1)
    for service in ("auth", "account", "password", "session"):
        text = (made.root / f"etc/pam.d/common-{service}").read_text()
        assert "pam_sss" not in text and "pam_google" not in text and "pwquality" not in text
    made.run(["ssh-keygen", "-A"])
    open_page(made)
    add_account(made, "local", "users")
    table: dict[str, Any] = {
        "kind": "ldap",
        "uri": people.uri,
        "base": BASE,
        "bind-dn": BIND_DN,
        "bind-password": BIND_PASSWORD,
        "ca": people.ca,
        "operators": "vm operators",
        "viewers": "watchers",
        "administrators": "admins",
    }
    ask(made, SignIn.model_validate({"second-factor": "totp", "directory": table}))
    return made


@pytest.fixture
def ssh(node: Node, tmp_path: Path) -> Any:
    """Whether a person gets in over SSH with a password and, when asked for one, a code."""
    helper = tmp_path / "askpass"
    helper.write_text(ASKPASS.format(folder=tmp_path))
    helper.chmod(0o700)

    def sign_in(user: str, password: str, code: str = "") -> bool:
        (tmp_path / "password").write_text(f"{password}\n")
        (tmp_path / "code").write_text(f"{code}\n")
        unknown = ["-o", "UserKnownHostsFile=/dev/null", "-o", "StrictHostKeyChecking=no"]
        once = ["-o", "NumberOfPasswordPrompts=1", "-o", "PubkeyAuthentication=no"]
        asking = {"SSH_ASKPASS": str(helper), "SSH_ASKPASS_REQUIRE": "force"}
        argv = ["ssh", *unknown, *once, f"{user}@{node.addresses[0]}", "id", "--user", "--name"]
        done = run(argv, check=False, env=asking, timeout=120)
        assert done.status in (0, 255), done.stderr
        return done.status == 0 and done.stdout.strip() == user

    return sign_in


def test_people_of_the_directory_have_the_roles_of_their_groups(node: Node) -> None:
    assert node.run(["visudo", "--check"]).status == 0
    assert may(node, "anna", LOOK + OPERATE + FORBIDDEN) == {*LOOK, *OPERATE}
    assert may(node, "bert", LOOK + OPERATE + FORBIDDEN) == set(LOOK)
    assert may(node, "dora", LOOK + OPERATE + FORBIDDEN) == set()
    sudo = ["runuser", "-u", "carl", "--", "sudo", "--stdin", "id", "--user"]
    assert node.run(sudo, input=f"{password_of('carl')}\n").stdout.strip() == "0"


def test_a_password_and_a_code_sign_in_once(node: Node, ssh: Any) -> None:
    secret, codes = enrol(node, "anna")
    shown = code(secret)
    assert ssh("anna", password_of("anna"), shown)
    assert (node.root / "home/anna").is_dir()
    assert not ssh("anna", password_of("anna"), shown)
    assert cockpit(node, "anna", password_of("anna"), codes[0])


def test_a_password_alone_is_not_enough_for_people_of_the_directory(node: Node, ssh: Any) -> None:
    assert not ssh("bert", password_of("bert"), "123456")
    assert not cockpit(node, "bert", password_of("bert"), "123456")
    enrol(node, "carl")
    assert not ssh("carl", password_of("carl"), "000000")
    assert not cockpit(node, "carl", password_of("carl"), "000000")


def test_a_code_alone_is_not_enough(node: Node, ssh: Any) -> None:
    secret, _ = enrol(node, "bert")
    assert not ssh("bert", "wrong", code(secret))
    assert not cockpit(node, "bert", "wrong", code(secret))
    assert cockpit(node, "bert", password_of("bert"), code(secret))


def test_who_is_in_none_of_the_groups_stays_out(node: Node, ssh: Any) -> None:
    _, codes = enrol(node, "dora")
    assert not ssh("dora", password_of("dora"), codes[0])
    assert not cockpit(node, "dora", password_of("dora"), codes[1])


def test_accounts_of_the_node_need_a_code_too(node: Node, ssh: Any) -> None:
    """The administrator carl is enrolled, so the passwords of others are no longer enough."""
    pam = node.root / "etc/pam.d/common-auth"
    node.run(["slipway", "reconcile", "run", "enrolled-only"])
    assert ENROLLED_ONLY.pam_text in pam.read_text()
    assert not ssh("local", PASSWORD)
    assert not cockpit(node, "root", PASSWORD)
    secret, codes = enrol(node, "local")
    assert not ssh("local", PASSWORD)
    assert cockpit(node, "local", PASSWORD, code(secret))
    assert ssh("local", PASSWORD, codes[0])
    node.run(["slipway", "sign-in", "delete", "local"])
    assert not ssh("local", PASSWORD)


def test_without_its_directory_a_node_lets_its_own_accounts_in(
    node: Node, people: Directory, ssh: Any
) -> None:
    (_, local), (_, root) = enrol(node, "local"), enrol(node, "root")
    people.stop()
    try:
        assert ssh("local", PASSWORD, local[0])
        assert cockpit(node, "root", PASSWORD, root[0])
        assert not cockpit(node, "bert", password_of("bert"), "123456")
        node.run(["systemctl", "stop", "sssd.service"])
        assert ssh("local", PASSWORD, local[1])
        assert cockpit(node, "root", PASSWORD, root[1])
    finally:
        people.start()
        node.run(["systemctl", "start", "sssd.service"])


def test_secrets_stay_where_they_belong(node: Node) -> None:
    names = node.run(["find", str(FOLDER), "/etc/sssd", "-type", "f", "-perm", "/007"]).stdout
    assert names.split() == ["/etc/sssd/conf.d/directory-ca.pem"]
    told = node.run(["journalctl", "--boot", "--no-pager"]).stdout
    assert "sssd" in told
    assert "geheim" not in told


def test_a_user_loses_a_group_without_a_login(node, people):
    """Programs also read sssd's memory cache, which adds up to five minutes."""

    def list_groups():
        return node.run(["env", "SSS_NSS_USE_MEMCACHE=NO", "id", "carl"]).stdout

    assert "admins" in list_groups()
    people.stop()
    change = f"dn: cn=admins,{BASE}\nchangetype: modify\nreplace: memberUid\nmemberUid: dora\n"
    run(["slapmodify", "-f", people.folder / "slapd.conf"], input=change)
    people.start()
    wait_until(lambda: "admins" not in list_groups(), 120, "the group to be forgotten", 5)
