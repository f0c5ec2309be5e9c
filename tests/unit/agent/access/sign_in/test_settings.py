"""The section [sign-in]: take-over, changes and manual edits. The cluster tests have real PAM."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from agent.access.sign_in import apply, operations, plan, query
from agent.access.sign_in.apply import require_enrolment
from agent.access.sign_in.model import ClusterSignIn, SignIn
from agent.access.sign_in.section import SECTION
from agent.access.withdrawal import local_accounts
from agent.configuration import change_section, read_section
from agent.configuration.records import SECTIONS
from agent.core.errors import CommandFailed, TransientError
from agent.core.files import write_atomically
from agent.node import stack
from installer.plan import sign_in as installer

PASSWORD = "#bind = geheim"
DIRECTORY = {
    "kind": "ldap",
    "uri": ["ldaps://a.example.org", "ldap://b.example.org"],
    "base": "ou=Röcke, dc=example,dc=org",
    "bind-dn": "cn=node",
    "bind-password": PASSWORD,
    "ca": "-----BEGIN CERTIFICATE-----\nMII\n-----END CERTIFICATE-----\n",
    "viewers": "ALL",
    "operators": ["vm operators", "night shift"],
    "administrators": "Domänen-Admins",
}


def settings(**changes):
    return SignIn.model_validate({"second-factor": "totp", "directory": DIRECTORY | changes})


def install(sign_in):
    """Do what the installer does."""
    for file in installer.plan_sign_in_files(sign_in):
        if not file.link_target:
            write_atomically(query.locate(file.path), file.content)
    for secret in installer.build_sign_in_secrets(sign_in).values():
        write_atomically(query.locate(plan.BIND_CONF_PATH), secret.get_secret_value())
    enabled = [plan.TOTP, *([plan.DIRECTORY] if sign_in.directory else [])]
    query.locate(query.PAM_AUTH_PATH).write_text("".join(f"auth {x.pam_text}\n" for x in enabled))


def take_over():
    return change_section(SECTION, lambda old: old).problems


def configure(sign_in):
    return change_section(SECTION, lambda _: ClusterSignIn(**dict(sign_in))).problems


def append(path, text):
    file = query.locate(path)
    write_atomically(file, file.read_text() + text)


@pytest.mark.parametrize(
    "changes",
    [{}, {"kind": "ad", "ca": None}, {"kind": "ldap-rfc2307bis", "viewers": []}]
    + [{"bind-dn": None, "bind-password": None}],
)
def test_the_installers_files_are_taken_over_without_a_restart(nodes, changes):
    nodes.standalone.add("node1")
    install(settings(**changes))
    append(plan.SSSD_CONF_PATH, "\n# The comment of another release.\n")
    assert take_over() == () and nodes.ran == []
    assert read_section(SECTION) == ClusterSignIn(**dict(settings(**changes)))


def test_the_files_of_an_earlier_release_are_taken_over_and_renewed(nodes):
    nodes.standalone.add("node1")
    install(settings())
    current = (path := query.locate(plan.SSSD_CONF_PATH)).read_text()
    path.write_text(current.replace("entry_cache_user_timeout = 60\n", ""))
    assert take_over() == () and "systemctl enable --now sssd.service" in nodes.ran
    assert path.read_text() == current


def test_settings_become_common_only_when_all_members_have_them(nodes):
    for name in ("node1", "node2"):
        nodes.use(name)
        install(settings())
        assert take_over() == ()
    assert read_section(SECTION).for_node("node3") == SignIn()
    nodes.use("node3")
    install(settings())
    take_over()
    assert read_section(SECTION) == ClusterSignIn(**dict(settings()))
    assert nodes.ran == []
    assert "geheim" not in str(SECTIONS["sign-in"].read(nodes.cib.texts()))


@pytest.mark.parametrize("own", [None, settings(), settings(base="dc=other")])
def test_a_joining_node_keeps_only_settings_that_differ(nodes, own):
    nodes.online = {"node1"}
    configure(settings())
    nodes.use("node2")
    if own:
        install(own)
    assert take_over() == ()
    assert query.read_own_settings() == (own or settings())
    assert list(read_section(SECTION).nodes) == ([] if own in (None, settings()) else ["node2"])


def test_codes_are_required_before_and_until_the_directory_is_used(nodes):
    assert configure(settings()) == ()
    assert query.locate(plan.BIND_CONF_PATH).stat().st_mode & 0o777 == 0o600
    assert configure(SignIn()) == ()
    assert [x.removeprefix("pam-auth-update ") for x in nodes.ran if x.startswith("pam")] == [
        "--enable slipway-second-factor",
        "--enable sss mkhomedir",
        "--disable sss mkhomedir",
        "--disable slipway-second-factor",
    ]
    assert query.read_files(plan.DIRECTORY) == query.read_files(plan.TOTP) == {}
    kept = (x for x in query.ROOT.rglob("*") if x.is_file())
    assert [x for x in kept if "geheim" in x.read_text()] == []


def test_the_accounts_of_the_previous_directory_are_forgotten(nodes):
    configure(settings())
    caches = [query.locate(f"/var/lib/sss/{x}") for x in ("db/cache_directory.ldb", "mc/passwd")]
    for cache in caches:
        write_atomically(cache, "anna")
    configure(settings(base="dc=example,dc=net"))
    assert not any(cache.exists() for cache in caches)


def test_manual_pam_changes_keep_the_directory_disabled(nodes):
    nodes.pam_is_edited = True
    (problem,) = configure(settings())
    assert "/etc/pam.d/common-* has manual changes" in problem
    assert query.read_files(plan.DIRECTORY) == {}


@pytest.mark.parametrize("before_the_upgrade", [False, True])
@pytest.mark.parametrize(
    "path, line",
    [(plan.SSSD_CONF_PATH, "enumerate = true\n"), (plan.SUDOERS_PATH, "#1000 ALL=(ALL) ALL\n")],
)
def test_manual_changes_are_never_overwritten(nodes, path, line, before_the_upgrade):
    install(settings())
    if not before_the_upgrade:
        take_over()
    append(path, line)
    before = query.read_files(plan.DIRECTORY)
    take_over()
    for wanted in (SignIn(), settings(base="dc=new")):
        (problem,) = configure(wanted)
        assert "manual changes" in problem and path in problem
        assert query.read_files(plan.DIRECTORY) == before
        assert query.is_enabled_in_pam(plan.DIRECTORY)
    for each in before:
        query.locate(each).unlink()
    assert take_over() == ()
    assert query.read_own_settings() == settings(base="dc=new")


def test_comments_are_kept_and_a_foreign_sssd_is_left_alone(nodes):
    configure(settings())
    append(plan.SSSD_CONF_PATH, "# Ask Anna first.\n")
    assert configure(SignIn()) == ()
    (kept,) = query.ROOT.rglob("replaced/sssd.conf.*")
    assert "Ask Anna" in kept.read_text()
    write_atomically(query.locate(plan.SSSD_CONF_PATH), "[sssd]\n")
    append(query.PAM_AUTH_PATH, "auth pam_sss.so\n")
    assert configure(SignIn(second_factor="totp")) == ()
    assert query.is_enabled_in_pam(plan.DIRECTORY) and query.read_files(plan.DIRECTORY)


def test_an_interrupted_change_is_completed(nodes, monkeypatch):
    def fail(argv, **_options):
        raise CommandFailed(tuple(argv), 1, "")

    configure(settings())
    with monkeypatch.context() as patched:
        patched.setattr(apply, "run", fail)
        assert configure(settings(base="dc=new"))
    nodes.ran.clear()
    assert take_over() == ()
    assert "systemctl enable --now sssd.service" in nodes.ran


def test_pam_is_not_changed_without_its_modules(nodes, monkeypatch):
    monkeypatch.setattr(stack, "load_installed", lambda: SimpleNamespace(has_role=lambda _: False))
    assert "lacks the role sign-in" in configure(settings())[0]
    assert nodes.ran == []


WAYS_IN = {
    "secret": lambda: operations.enrol_account(operations.AccountRequest(user="root")),
    "key": lambda: write_atomically(query.locate("/root/.ssh/authorized_keys"), "ssh-ed25519 A\n"),
}


@pytest.mark.parametrize("way_in", WAYS_IN)
def test_a_secret_is_required_once_an_administrator_can_log_in(
    nodes, way_in, tmp_path, monkeypatch
):
    shadow = tmp_path / "shadow"
    shadow.write_text("root:$6$a:1::::::\nnobody:$6$b:1::::::\ndaemon:*:1::::::\n")
    monkeypatch.setattr(local_accounts, "SHADOW", shadow)
    require_enrolment()
    assert configure(SignIn(second_factor="totp")) == ()
    operations.enrol_account(operations.AccountRequest(user="nobody"))
    with pytest.raises(TransientError, match="^root can log in without"):
        require_enrolment()
    assert not query.is_enabled_in_pam(plan.ENROLLED_ONLY)
    WAYS_IN[way_in]()
    require_enrolment()
    assert query.is_enabled_in_pam(plan.ENROLLED_ONLY)
    assert configure(SignIn()) == ()
    require_enrolment()
    assert query.locate(query.PAM_AUTH_PATH).read_text() == ""


@pytest.mark.parametrize(
    ("way_in", "root"),
    [("key", "$6$a:1:::::1"), ("secret", "$6$a:1:::::1"), ("secret", "!$6$a:1:::::")],
    ids=["expired with a key", "expired with a secret", "locked with a secret"],
)
def test_an_administrator_who_cannot_log_in_does_not_count(
    nodes, way_in, root, tmp_path, monkeypatch
):
    (shadow := tmp_path / "shadow").write_text(f"root:{root}:\nnobody:$6$b:1::::::\n")
    monkeypatch.setattr(local_accounts, "SHADOW", shadow)
    assert configure(SignIn(second_factor="totp")) == ()
    WAYS_IN[way_in]()
    with pytest.raises(TransientError, match="can log in without"):
        require_enrolment()
