"""`slipway pool` and `slipway acl`."""

import json
import pwd
import re
import tomllib

import pytest

from agent import __main__
from agent.access.model import AccessConfig
from agent.access.rights import read_rights
from agent.core.errors import SlipwayError
from tests.places import TOP
from tests.unit.agent.access.calls import call
from tests.unit.agent.access.conftest import list_pools

pytestmark = pytest.mark.usefixtures("node")


@pytest.fixture
def slipway(capsys):
    def run(line, succeeds=True):
        capsys.readouterr()
        status = __main__.main(line.split())
        printed = "".join(capsys.readouterr())
        assert (status == 0) == succeeds, printed
        return printed

    return run


def test_a_guest_is_in_one_pool(slipway, node):
    assert "already exists" in slipway("pool create shop", False)
    slipway("pool create lab --comment Tests")
    assert "already belongs to the pool shop" in slipway("pool add lab web", False)
    assert "there is no guest other" in slipway("pool add lab other", False)
    assert "does not exist" in slipway("pool add other web --move", False)
    assert "# +" in slipway("pool add lab web --move --dry-run") and not list_pools()["lab"]
    slipway("pool add lab web --move")
    node.define_container("web")
    assert "vm/web or container/web" in slipway("pool add lab web", False)
    slipway("pool add lab container/web")
    assert re.search(r"lab +Tests +container/web vm/web\n", slipway("pool list"))
    assert json.loads(slipway("pool list --json"))["pools"][2]["guests"] == ["container/db"]


def test_only_an_empty_pool_is_deleted_and_its_grants_go_with_it(slipway, node):
    assert "slipway pool remove shop container/db vm/web" in slipway("pool delete shop", False)
    assert "not a member" in slipway("pool remove shop mail", False)
    slipway("pool remove shop db")
    (node.vms / "web.xml").unlink()
    slipway("pool delete shop")
    assert [grant.user for grant in read_rights().config.grants] == ["vic"]
    assert slipway("acl list") == "There are no grants.\n"


def test_a_grant_replaces_the_role_on_its_target(slipway):
    slipway("acl grant viewer --group shop --pool shop")
    slipway("acl grant operator --user ann --guest mail")
    assert json.loads(slipway("acl show ann --json")) == {
        "user": "ann",
        "role": None,
        "has_grants": True,
        "is_limited": True,
        "pools": {"shop": "viewer"},
        "guests": {"container/db": "viewer", "container/mail": "operator", "vm/web": "viewer"},
    }
    assert re.search(r"user ann +operator +container/mail\n", slipway("acl list"))
    slipway("acl revoke --user ann --guest mail")
    assert "no such grant" in slipway("acl revoke --user ann --guest mail", False)
    assert "mail" not in slipway("acl show ann")


def test_a_user_of_active_directory_may_be_named_with_capitals(slipway, monkeypatch):
    monkeypatch.setattr(pwd, "getpwnam", lambda name, find=pwd.getpwnam: find(name.lower()))
    slipway("acl grant operator --user Ann --guest mail")
    assert "mail" in slipway("acl show ann")
    slipway("acl revoke --user ANN --guest mail")
    assert "mail" not in slipway("acl show ann")


def test_mistakes_in_a_grant_are_reported(slipway):
    assert "knows no group shpo" in slipway("acl grant viewer --group shpo --cluster")
    assert "does not exist" in slipway("acl grant viewer --user ann --pool other", False)
    # An empty value must not mean the whole cluster.
    for option in ("--pool=", "--guest="):
        slipway(f"acl grant administrator --user ann {option}", False)
    assert not any(grant.user == "ann" for grant in read_rights().config.grants)


def test_only_an_administrator_sees_another_users_rights(accounts):
    assert call(accounts("olga"), "acl.show").pools == {"shop": "operator"}
    assert not call(accounts("watcher"), "acl.show").has_grants
    with pytest.raises(SlipwayError, match="only an administrator"):
        call(accounts("watcher"), "acl.show", user="olga")


def test_the_manuals_section_is_valid():
    text = re.search(r"```toml\n(.*?)```", (TOP / "docs/permissions.md").read_text(), re.S)[1]
    assert len(AccessConfig.model_validate(tomllib.loads(text)["access"]).grants) == 2


@pytest.mark.parametrize(
    "table",
    [
        {"grants": [{"role": "viewer"}]},
        {"grants": [{"user": "a", "role": "viewer", "pool": "missing"}]},
        {"grants": [{"user": "a", "role": "viewer", "guest": "vm/../x"}]},
        {"pools": {"a": {"guests": ["vm/web"]}, "b": {"guests": ["vm/web/0123abcd"]}}},
    ],
)
def test_an_invalid_section_is_refused(table):
    with pytest.raises(ValueError):
        AccessConfig.model_validate(table)
