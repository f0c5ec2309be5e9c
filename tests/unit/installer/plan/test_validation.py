"""Whatever an answer alone reveals is rejected by every command, before a disk is erased."""

import json
from datetime import timedelta
from pathlib import Path

import pytest
import tomlkit

from agent.cluster import kit
from agent.cluster.trust import token
from agent.core import template
from agent.core.errors import SlipwayError
from agent.node import config, template_logins
from agent.storage import registry
from image.media import prepare
from installer.__main__ import main
from installer.core import clock
from installer.plan import planner
from installer.plan.planner import collect_secrets, make_plan
from installer.plan.readback import check_agent_can_parse
from installer.plan.validation import TokenExpiredError, validate_answer
from installer.report.webhooks import find_secrets
from installer.session.draft import draft_from_answer, mask_draft_secrets
from tests.unit.installer.answers.files import MINIMAL, errors_of, load
from tests.unit.installer.plan.answer_samples import (
    FIRST,
    KEY,
    KIT,
    NAMED_KIT,
    NOW,
    OLD_KIT,
    SECOND,
    SERVER,
    answer_of,
    data_of,
)
from tests.unit.installer.plan.network.machines import STATIC, lease


def files_of(answer):
    return {file.path: file.content for file in make_plan(answer, SERVER).files}


RBD = {"type": "rbd", "name": "ceph", "monitors": ["192.0.2.1"], "pool": "p"}
SMB = {"type": "smb", "name": "nas", "server": "nas", "share": "s", "username": "u"}
REJECTED = {
    "not a join token": data_of("node2", cluster=SECOND | {"token": SECOND["token"][:100]}),
    "is for node2, but this node is node3": data_of("node3", cluster=SECOND),
    "the join token expired": data_of("node2", cluster=OLD_KIT["node2"]),
    "join token for node2 expired": data_of(cluster=OLD_KIT["node1"]),
    "for the kit's first node": data_of("node2", cluster=FIRST),
    "kit is damaged": data_of(cluster=FIRST | {"authority": FIRST["authority"][:-80]}),
    "token is damaged": data_of(cluster=FIRST | {"tokens": [FIRST["tokens"][0][:50]]}),
    "listed twice": data_of(cluster=FIRST | {"tokens": FIRST["tokens"][:1] * 2}),
    "no DNS name": data_of("node2", cluster=NAMED_KIT["node2"], network=STATIC | {"dns": []}),
    "is not a valid name for a cluster member": data_of(
        "Node1", cluster={"mode": "create", "name": "lab"}
    ),
    "cannot add packages": data_of(stack={"packages": ["vim"]}),
    "root's mail alias": data_of() | {"global": MINIMAL["global"] | {"mailto": "|a@example.com"}},
    "pool with this name": data_of(storage=[{"type": "directory", "name": "local", "path": "/a"}]),
    "not valid Base64": data_of(storage=[RBD | {"key": "AQBcut-off"}]),
    "must be one line": data_of(storage=[SMB | {"password": "two\nlines"}]),
}


@pytest.mark.parametrize("reason", REJECTED)
def test_validate_plan_and_prepare_reject_the_same(reason, tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(clock, "is_clock_synchronized", lambda: True)
    path, inventory = tmp_path / "answer.toml", tmp_path / "inventory.json"
    path.write_text(tomlkit.dumps(REJECTED[reason]))
    inventory.write_text(SERVER.model_dump_json())
    with pytest.raises(SlipwayError, match=reason) as error:
        prepare.prepare_files(prepare.PrepareOptions(path))
    assert SECOND["token"][:40] not in str(error.value)
    for argv in (["validate", path], ["plan", "--answer", path, "--inventory", inventory]):
        assert main(list(map(str, argv))) == 1
        assert capsys.readouterr() == ("", f"{error.value}\n")


@pytest.mark.parametrize("node", KIT)
def test_each_table_of_a_kit_fits_its_node(node):
    assert validate_answer(answer_of(node, cluster=KIT[node]), NOW) == ()


def test_a_token_without_a_name_fits_every_node():
    text = token.issue_token(["192.0.2.1:2226"], "0" * 64, 10**12 - 1).encode()
    assert validate_answer(answer_of("any", cluster={"mode": "join", "token": text}), NOW) == ()


def test_a_name_from_dhcp_is_compared_with_the_token_in_the_plan():
    data = data_of(cluster=SECOND, network={"source": "from-dhcp"})
    data["global"]["fqdn"] = {"source": "from-dhcp"}
    offered = lease().model_copy(update={"hostname": "node3", "domain": "example.com"})
    answer = load(data).answer
    assert validate_answer(answer, NOW) == ()
    with pytest.raises(SlipwayError, match="is for node2, but this node is node3"):
        make_plan(answer, SERVER.model_copy(update={"leases": (offered,)}))


def test_expiry_is_a_warning_without_a_synchronized_clock_and_does_not_affect_planning():
    answer = answer_of("node2", cluster=OLD_KIT["node2"])
    with pytest.raises(TokenExpiredError):
        validate_answer(answer, NOW)
    (warning,) = validate_answer(answer, NOW, synchronized=False)
    assert "the join token expired at" in warning and "not synchronized" in warning
    assert make_plan(answer, SERVER).actions


def test_a_token_that_is_about_to_expire_is_a_warning():
    late = NOW + kit.LIFETIME - timedelta(minutes=10)
    (warning,) = validate_answer(answer_of("node2", cluster=SECOND), late)
    assert "expires at" in warning


def test_a_token_with_host_names_needs_dns():
    answer = answer_of("node2", cluster=NAMED_KIT["node2"], network={"source": "from-dhcp"})
    (warning,) = validate_answer(answer, NOW)
    assert "only if DNS resolves node1" in warning
    assert warning in make_plan(answer, SERVER).warnings
    without = SERVER.model_copy(update={"leases": (lease().model_copy(update={"dns": ()}),)})
    with pytest.raises(SlipwayError, match="no DNS name server"):
        make_plan(answer, without)


def test_characters_beyond_the_basic_plane_reach_the_agent():
    path = "/srv/\N{GRINNING FACE}\U00020bb7"
    answer = answer_of(
        storage=[{"type": "directory", "name": "a", "path": path}],
        templates={"sources": [{"name": "a", "kind": "directory", "url": path}]},
    )
    files = files_of(answer)
    assert config.parse(files[str(config.PATH)]).templates.sources[0].url == path
    assert registry.parse_file(files[str(registry.config_path("a"))]).path == Path(path)


@pytest.mark.parametrize("storage", [[], [{"type": "directory", "name": "a", "path": "/a"}]])
def test_a_file_that_the_agent_cannot_read_stops_the_plan(storage, monkeypatch):
    monkeypatch.setitem(template._environment().filters, "toml", lambda value: "}")
    with pytest.raises(SlipwayError, match="the node could not read /etc/slipway/") as error:
        make_plan(answer_of(storage=storage), SERVER)
    assert ("storages/a.toml" if storage else "node.toml") in error.value.message


@pytest.mark.parametrize(
    ("path", "text"),
    [
        (config.ALERTS, '{"webhook": "hunter2"}'),
        (config.WEBHOOK, '{"token": "hunter2"}'),
        (config.JOIN_TOKEN, "hunter2"),
        (template_logins.PATH, '["hunter2"]'),
    ],
)
def test_an_unreadable_secret_file_is_reported_without_its_content(path, text):
    with pytest.raises(SlipwayError, match=f"could not read {path}") as error:
        check_agent_can_parse(str(path), text)
    assert "hunter2" not in str(error.value)


def test_secret_files_are_parsed_back_too(monkeypatch):
    seen = []
    monkeypatch.setattr(planner, "check_agent_can_parse", lambda path, text: seen.append(path))
    validate_answer(answer_of(alerts={}, webhook={"url": "https://example.org"}, cluster=FIRST))
    assert {str(config.ALERTS), str(config.WEBHOOK), str(config.CLUSTER_KIT)} <= set(seen)


def test_a_password_in_an_address_is_shown_nowhere_and_reaches_the_agent(tmp_path):
    url = "https://anna:hun@ter2@example.org/a@b"
    answer = answer_of(
        templates={"sources": [{"name": "a", "kind": "directory", "url": url}]},
        webhook={"url": url},
        **{"first-boot": {"source": "from-url", "url": url}},
        **{"post-installation-webhook": {"url": url}},
    )
    shown = (
        make_plan(answer, SERVER).model_dump_json(),
        answer.model_dump_json(),
        json.dumps(mask_draft_secrets(draft_from_answer(answer))),
        str(SlipwayError(url, where=url, hint=url)),
    )
    assert [text for text in shown if "ter2" in text] == []
    assert "hun@ter2" in find_secrets(answer)
    assert "templates.sources[0].url" in prepare.find_secret_keys(answer.model_dump(by_alias=True))
    sources = config.parse(files_of(answer)[str(config.PATH)]).templates.sources
    logins = tmp_path / "logins.json"
    assert (
        template_logins.apply_stored_credentials(sources, logins)[0].url
        == "https://example.org/a@b"
    )
    logins.write_text(collect_secrets(answer)["template logins"].get_secret_value())
    assert template_logins.apply_stored_credentials(sources, logins)[0].url == url


@pytest.mark.parametrize(("given", "passed"), [('a="b"', "a=b"), ("\\_SB", "_SB"), ("a'", "a")])
def test_a_kernel_parameter_that_grub_changes_is_a_warning(given, passed):
    answer = answer_of(system={"kernel-parameters": ["quiet", given]})
    (warning,) = validate_answer(answer)
    assert f"{given} reaches the kernel as {passed}," in warning
    assert warning in make_plan(answer, SERVER).warnings


def test_a_truncated_ca_is_a_warning():
    whole = FIRST["authority"].partition("-----BEGIN PRIVATE")[0]
    for ca, count in ((whole, 0), (whole[:200], 1)):
        source = {"name": "a", "kind": "directory", "url": "https://example.org", "ca": ca}
        warnings = validate_answer(answer_of(templates={"sources": [source]}))
        assert ["templates.sources.a.ca is not" in text for text in warnings] == [True] * count


@pytest.mark.parametrize("option", ["answer", "first_boot"])
def test_prepare_does_not_read_an_endless_file(option):
    with pytest.raises(SlipwayError, match="larger than 1024 KiB|larger than 1 MiB"):
        prepare.prepare_files(prepare.PrepareOptions(**{option: Path("/dev/zero")}))


def test_the_installer_does_not_read_an_endless_file(capsys):
    assert main(["validate", "/dev/zero"]) == 1
    assert "larger than 1024 KiB" in capsys.readouterr().err
    assert main(["match", "disk", "A=b", "--inventory", "/dev/zero"]) == 2
    assert "larger than 16 MiB" in capsys.readouterr().err


def test_mirrors_replace_the_sources_of_debian():
    path, main_url = "/etc/apt/mirrors/debian.list", "http://mirror.example.org/debian"
    assert path not in files_of(answer_of())
    both = {"debian-mirror": main_url, "debian-security-mirror": f"{main_url}-security"}
    files = files_of(answer_of(system=both))
    assert files[path].splitlines()[1:] == [main_url]
    assert files["/etc/apt/mirrors/debian-security.list"].endswith(f"\n{main_url}-security\n")
    (error,) = errors_of(data_of(system={"debian-mirror": main_url}))
    assert "must be set together" in error
    (error,) = errors_of(data_of(system=both | {"debian-mirror": "http://a:hunter2@example.org"}))
    assert "without a user name" in error and "hunter2" not in error


@pytest.mark.parametrize(
    "system, value", [({}, "prohibit-password"), ({"root-password-login": True}, "yes")]
)
def test_root_with_a_key_has_no_password_login_over_ssh_unless_asked(system, value):
    data = data_of(system=system)
    data["global"]["root-ssh-keys"] = [KEY]
    files = files_of(load(data).answer)
    assert f"\nPermitRootLogin {value}\n" in files["/etc/ssh/sshd_config.d/slipway.conf"]
    assert "/etc/cockpit/disallowed-users" not in files


def test_root_login_by_password_can_be_disabled():
    sshd, cockpit = "/etc/ssh/sshd_config.d/slipway.conf", "/etc/cockpit/disallowed-users"
    default = files_of(answer_of())
    assert "PermitRootLogin yes\n" in default[sshd] and cockpit not in default
    data = data_of(system={"root-password-login": False})
    (error,) = errors_of(data)
    assert "no administrator could log in" in error
    data["global"]["root-ssh-keys"] = [KEY]
    files = files_of(load(data).answer)
    assert "PermitRootLogin prohibit-password\n" in files[sshd] and "yes" not in files[sshd]
    assert "root" in files[cockpit].splitlines()
