"""Second factors on three members. tests/cluster/test_logins.py has real ones."""

from __future__ import annotations

import pwd

import pytest

from agent.access.sign_in import operations
from agent.access.sign_in.second_factors import files
from agent.access.sign_in.second_factors.model import is_account_file, take_fingerprints
from agent.access.sign_in.second_factors.operations import (
    SecretRequest,
    retire_shared_secret,
    send_secret,
)
from agent.cluster.pacemaker.guard import NoQuorumError
from agent.core.caller import Caller, Role, acting_as
from agent.core.errors import SlipwayError, TransientError
from agent.core.files import write_atomically
from agent.core.operation import Request
from tests.unit.agent.access.sign_in.conftest import NAMES
from tests.unit.agent.access.sign_in.root_secret import (
    OLD,
    ROOT,
    enrol,
    read,
    read_all,
    remove,
    sync,
    use_code,
    write,
)


def test_all_members_get_the_secret_but_the_cib_does_not(nodes):
    made = enrol(nodes, "node1")
    (text,) = set(read_all(nodes))
    assert f"root@lab?secret={text.split()[0]}" in made.uri
    assert (files.locate_folder() / "root").stat().st_mode & 0o777 == 0o400
    assert not any(x in str(nodes.cib.texts()) for x in (text.split()[0], *made.codes))
    rows = operations.list_accounts(Request()).second_factors
    assert [(x.node, x.shared, x.recovery_codes) for x in rows] == [(x, True, 5) for x in NAMES]
    with pytest.raises(SlipwayError, match="root has a second factor"):
        enrol(nodes, "node1")
    remove(nodes, "node2")
    assert read_all(nodes) == [None] * 3


def test_a_user_of_active_directory_may_be_named_with_capitals(nodes, monkeypatch):
    monkeypatch.setattr(pwd, "getpwnam", lambda name, find=pwd.getpwnam: find(name.lower()))
    write(nodes, "node1", OLD)
    operations.share_account(operations.AccountRequest(user="Root"))
    assert read_all(nodes) == [OLD] * 3
    operations.unenrol_account(operations.AccountRequest(user="ROOT"))
    assert read_all(nodes) == [None] * 3


def test_a_user_cannot_read_a_secret(nodes):
    enrol(nodes, "node1")
    request = SecretRequest(user="root", secret=take_fingerprints(read(nodes, "node1")).secret)
    for origin in ("", "node2"):
        with acting_as(Caller("anna", Role.ADMINISTRATOR, origin=origin)):
            with pytest.raises(SlipwayError, match="only the members"):
                send_secret(request)


def test_a_member_that_was_off_replaces_the_removed_secret(nodes, capsys):
    enrol(nodes, "node1")
    lost = read(nodes, "node3")
    nodes.online.remove("node3")
    remove(nodes, "node1")
    enrol(nodes, "node2")
    assert "not confirmed by node3" in capsys.readouterr().err
    nodes.online = {"node3"}
    with pytest.raises(TransientError, match="no member that responds"):
        sync(nodes, "node3")
    assert read(nodes, "node3") == lost
    nodes.online = set(NAMES)
    sync(nodes, "node3")
    assert len(set(read_all(nodes)) - {lost}) == len(set(read_all(nodes))) == 1


@pytest.mark.parametrize("length", [0, 10, 33], ids=["empty", "part of the key", "only the key"])
def test_a_damaged_file_is_replaced_and_uses_up_no_code(nodes, length):
    codes = enrol(nodes, "node1").codes
    use_code(nodes, "node2", codes[0])
    wanted = read(nodes, "node2")
    files.remember_used_codes(files.read_secrets())
    for name in ("node1", "node2"):
        write(nodes, name, wanted[:length])
    sync(nodes, "node2", "node1", "node3")
    assert read_all(nodes) == [wanted] * 3


def test_a_damaged_file_is_not_shared(nodes):
    write(nodes, "node1", "damaged\n")
    with pytest.raises(SlipwayError, match="is damaged"):
        operations.share_account(ROOT)
    assert nodes.cib.texts() == {}


def test_a_saved_secret_reaches_all_members_but_replaces_none(nodes, tmp_path, capsys):
    request = operations.RestoreRequest(folder=tmp_path / "found", users=("root", "anna"))
    write_atomically(request.folder / "root", OLD)
    write_atomically(request.folder / "not-named", OLD)
    write_atomically(request.folder / "anna", "damaged\n")
    nodes.use("node2")
    assert operations.restore_accounts(request) == ("root",)
    assert "anna is damaged" in capsys.readouterr().err
    assert read_all(nodes) == ['OLDKEY\n" TOTP_AUTH\n'] * 3
    assert list(files.read_secrets()) == ["root"]
    remove(nodes, "node1")
    enrol(nodes, "node1")
    newer = read_all(nodes)
    assert operations.restore_accounts(request) == () and read_all(nodes) == newer


@pytest.mark.parametrize("standalone", [set(), {"node1"}])
def test_a_secret_that_is_known_to_be_deleted_is_not_restored(nodes, tmp_path, capsys, standalone):
    nodes.standalone = standalone
    enrol(nodes, "node1")
    write_atomically(tmp_path / "found/root", read(nodes, "node1"))
    remove(nodes, "node1")
    request = operations.RestoreRequest(folder=tmp_path / "found", users=("root",))
    assert operations.restore_accounts(request) == ()
    assert "was deleted" in capsys.readouterr().err and read_all(nodes) == [None] * 3
    with pytest.raises(SlipwayError, match="no TOTP secret of bert"):
        operations.restore_accounts(request.model_copy(update={"users": ("bert",)}))


@pytest.fixture
def holders(nodes, monkeypatch):
    """The members that have the account."""
    names = set(NAMES)
    monkeypatch.setattr(
        pwd, "getpwnam", lambda x, find=pwd.getpwnam: find(x * (nodes.name in names))
    )
    return names


def delete_account(nodes, name):
    """The account is created again at once."""
    nodes.use(name)
    files.delete_own_secret("root")
    retire_shared_secret(nodes.cib, "root")
    sync(nodes, *sorted(nodes.online))


@pytest.mark.parametrize("own", ["none", "fetched again", "new"])
def test_the_secret_of_a_deleted_account_stays_only_where_the_account_does(nodes, holders, own):
    holders.remove("node3")
    enrol(nodes, "node2")
    text = read(nodes, "node1")
    files.delete_own_secret("root")
    if own == "fetched again":
        sync(nodes, "node1")
    if own == "new":
        write(nodes, "node1", OLD)
    retire_shared_secret(nodes.cib, "root")
    sync(nodes, *NAMES)
    holders.add("node3")
    sync(nodes, *NAMES)
    assert read_all(nodes) == [OLD if own == "new" else None, text, None]


def test_a_recreated_account_is_enrolled_without_touching_the_others(nodes):
    codes = enrol(nodes, "node1").codes
    delete_account(nodes, "node1")
    enrol(nodes, "node1")
    use_code(nodes, "node2", codes[0])
    sync(nodes, "node2", *NAMES)
    first, second, third = read_all(nodes)
    assert second == third != first and codes[1] in third and codes[0] not in third


def test_an_account_that_was_deleted_everywhere_gets_a_new_shared_secret(nodes):
    enrol(nodes, "node1")
    old = read(nodes, "node1")
    for name in NAMES:
        delete_account(nodes, name)
    assert read_all(nodes) == [None] * 3
    enrol(nodes, "node2")
    (new,) = set(read_all(nodes))
    assert new not in (old, None)


def test_deleting_an_account_does_not_save_a_lost_secret_on_a_member_that_was_off(nodes):
    enrol(nodes, "node1")
    lost = read(nodes, "node3")
    nodes.online.remove("node3")
    remove(nodes, "node1")
    enrol(nodes, "node1")
    delete_account(nodes, "node1")
    nodes.online.add("node3")
    sync(nodes, "node3")
    assert read(nodes, "node3") == read(nodes, "node2") not in (lost, None)


def test_used_codes_never_come_back(nodes):
    codes = enrol(nodes, "node1").codes
    original = read(nodes, "node1")
    use_code(nodes, "node1", codes[0])
    use_code(nodes, "node3", codes[1])
    nodes.quorate = False
    with pytest.raises(NoQuorumError):
        sync(nodes, "node3")
    use_code(nodes, "node3", codes[2])
    remove(nodes, "node3")
    assert read(nodes, "node3") is None
    nodes.quorate = True
    sync(nodes, "node1", "node3", "node1")
    write(nodes, "node2", original)
    sync(nodes, "node2")
    assert [tuple(x.split()[-3:]) for x in read_all(nodes)] == [("TOTP_AUTH", *codes[3:])] * 3


def test_a_login_during_a_change_is_not_overwritten(nodes):
    write(nodes, "node1", OLD)
    with pytest.raises(TransientError):
        files.replace_secret("root", f"{OLD}33333333\n", "other")
    assert [x.read_text() for x in files.locate_folder().iterdir()] == [OLD]


def test_the_commands_can_still_be_run_on_each_node(nodes):
    made = [enrol(nodes, name) for name in NAMES]
    sync(nodes, *NAMES)
    assert all(text.split()[0] in each.uri for text, each in zip(read_all(nodes), made))
    with pytest.raises(SlipwayError, match="root has a second factor"):
        enrol(nodes, "node3")
    for name in NAMES:
        remove(nodes, name)
    assert read_all(nodes) == [None] * 3
    with pytest.raises(SlipwayError, match="has no second factor"):
        remove(nodes, "node3")


def test_earlier_secrets_stay_separate_until_they_are_shared(nodes):
    other = OLD.replace("OLD", "OTHER")
    write(nodes, "node1", OLD)
    write(nodes, "node2", other)
    sync(nodes, *NAMES)
    assert read_all(nodes) == [OLD, other, None]
    nodes.use("node1")
    operations.share_account(ROOT)
    assert read_all(nodes) == [OLD, other, OLD]
    nodes.use("node2")
    with pytest.raises(SlipwayError, match="already has another"):
        operations.share_account(ROOT)


def test_a_removal_reaches_earlier_secrets_but_not_a_later_member(nodes):
    nodes.listed.remove("node3")
    for name in ("node2", "node3"):
        write(nodes, name, OLD)
    remove(nodes, "node1")
    nodes.listed.append("node3")
    sync(nodes, "node3")
    assert read_all(nodes) == [None, None, OLD]


def test_a_founder_passes_its_secrets_on(nodes):
    nodes.standalone.add("node1")
    assert "root@node1?" in enrol(nodes, "node1").uri
    nodes.standalone, nodes.listed = set(), ["node1"]
    sync(nodes, "node1")
    nodes.listed = list(NAMES)
    sync(nodes, "node2")
    assert read(nodes, "node2") == read(nodes, "node1") is not None


def test_without_quorum_only_this_node_changes(nodes, capsys):
    nodes.quorate = False
    enrol(nodes, "node1")
    assert "only node1 has this second factor" in capsys.readouterr().err
    with pytest.raises(NoQuorumError):
        operations.share_account(ROOT)
    assert nodes.cib.texts() == {} and read(nodes, "node2") is None


@pytest.mark.parametrize("user", ["", "../x", ".", "a\nb", "nobody-here"])
def test_invalid_accounts_change_nothing(nodes, user):
    for function in (operations.enrol_account, operations.unenrol_account):
        with pytest.raises(SlipwayError):
            function(operations.AccountRequest(user=user))
    assert nodes.cib.texts() == {} and files.read_secrets() == {}


def test_a_temporary_file_of_pam_is_no_account():
    assert [x for x in ("ann", "ann~", "ann~aB3xYz") if is_account_file(x)] == ["ann"]
