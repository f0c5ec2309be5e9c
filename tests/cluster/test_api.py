"""proxmoxer and fence_pve against three members. Later tests use the guests of earlier ones."""

from __future__ import annotations

import sys
from contextlib import suppress

import pytest
from proxmoxer import AuthenticationError, ResourceException

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.cluster.api import (
    CLIENT_WARNINGS,
    REQUEST_SECONDS,
    TASK_SECONDS,
    connect,
    create_token,
    finish,
    list_guests,
    members,
    read_example,
    slipway,
)
from tests.cluster.laboratory import wait_online, why_not_quorate
from tests.cluster.logins import code, enrol
from tests.cluster.members import read_json, running
from tests.cluster.person import PASSWORD, add_account

__all__ = ["members"]

pytestmark = [pytest.mark.lab, pytest.mark.matrix, CLIENT_WARNINGS]

VM, CONTAINER, TEAM_VM = 300, 301, 302
SMALL_VM = {"memory": 64, "kvm": 0}
# The timeout of proxmoxer, Ansible and the exporter.
CLIENT_SECONDS = 5


@pytest.fixture(scope="module")
def token(members):
    for node in members:
        for user, group in (("anna", "sudo"), ("fence", "users"), ("team", "users")):
            add_account(node, user, group)
    return create_token(members[2], "tests", "anna")


@pytest.fixture(scope="module")
def api(members, token):
    """An administrator's client of node1."""
    return connect(members[0], **token)


def refusal(request, **parameters):
    with pytest.raises(ResourceException) as caught:
        request(**parameters)
    return caught.value


def wait_for(condition, what):
    wait_until(lambda: condition() or None, 120, what, where="the cluster", interval=1)


def test_a_token_works_on_every_member_until_it_is_revoked(members):
    viewer = create_token(members[0], "look", role="viewer")
    clients = [connect(node, **viewer) for node in members]
    for client in clients:
        assert {x["node"] for x in client.nodes.get()} == {"node1", "node2", "node3"}
    assert refusal(clients[1].nodes("node1").qemu.post, vmid=VM).status_code == 403
    assert viewer["token_value"] not in members[1].run(["cibadmin", "--query"]).stdout
    slipway(members[1], "api token delete look --user root")
    assert [refusal(client.version.get).status_code for client in clients] == [401] * 3


def test_a_ticket_works_on_every_member_and_can_be_renewed(members, token):
    with pytest.raises(AuthenticationError):
        connect(members[0], user="anna@pam", password="wrong")
    ticket, _ = connect(members[0], user="anna@pam", password=PASSWORD).get_tokens()
    renewed = connect(members[1], user="anna@pam", password=ticket)
    renewed.pools.post(poolid="by-ticket")
    renewed.pools("by-ticket").delete()


def test_a_lock_on_one_member_ends_tickets_and_tokens_on_all(members):
    def is_rejected(client):
        with suppress(ResourceException):
            return not client.version.get()
        return True

    for node in members:
        add_account(node, "lena", "sudo")
    members[1].run(["slipway", "reconcile", "run", "accounts"])
    by_token = connect(members[0], **create_token(members[0], "locked", "lena"))
    by_ticket = connect(members[0], user="lena@pam", password=PASSWORD)
    members[1].run(["usermod", "--lock", "lena"])
    wait_for(lambda: is_rejected(by_token) and is_rejected(by_ticket), "the withdrawal")
    members[1].run(["usermod", "--unlock", "lena"])
    slipway(members[2], "api token enable locked --user lena")
    assert not is_rejected(by_token) and is_rejected(by_ticket)


def test_root_logs_in_only_where_the_web_ui_allows_it(members):
    node = members[0]
    node.run(["chpasswd"], input=f"root:{PASSWORD}\n")
    disallowed = node.root / "etc/cockpit/disallowed-users"
    disallowed.write_text("")
    assert connect(node, user="root@pam", password=PASSWORD).version.get()["release"]
    disallowed.write_text("root\n")
    with pytest.raises(AuthenticationError):
        connect(node, user="root@pam", password=PASSWORD)


def test_an_enrolled_account_needs_its_code(members):
    node = members[0]
    add_account(node, "otto", "slipway-viewers")
    (node.root / "root/totp.toml").write_text('[sign-in]\nsecond-factor = "totp"\n')
    slipway(node, "config apply /root/totp.toml")
    secret, recovery_codes = enrol(node, "otto")
    login = {"username": "otto@pam", "password": PASSWORD}
    tickets = connect(node, user="otto@pam", password=PASSWORD, otp=code(secret)).access.ticket
    first = tickets.post(**login)
    assert first["NeedTFA"] == 1
    second = {"username": "otto@pam", "tfa-challenge": first["ticket"]}
    assert "NeedTFA" not in tickets.post(**second, password=f"recovery:{recovery_codes[0]}")
    assert refusal(tickets.post, **login, otp=recovery_codes[0]).status_code == 401
    # Later tests log in with a password alone.
    (node.root / "root/totp.toml").write_text("[sign-in]\n")
    slipway(node, "config apply /root/totp.toml")


def test_a_vm_lives_on_other_nodes(members, api):
    options = {"name": "web", "scsi0": "nas:1", "net0": "virtio,bridge=vmbr0", "tags": "a,b"}
    finish(api, api.nodes("node2").qemu.post(vmid=VM, **options, **SMALL_VM))
    assert list_guests(api)[VM] == ("node2", "stopped")
    assert "already exists" in str(refusal(api.nodes("node3").qemu.post, vmid=VM, **SMALL_VM))
    vm = api.nodes("node2").qemu(VM)
    assert vm.config.get()["tags"] == "a;b"
    assert "args" in refusal(vm.config.put, args="-S").errors
    finish(api, vm.snapshot.post(snapname="first"))
    assert [each["name"] for each in vm.snapshot.get()] == ["first", "current"]
    finish(api, vm.snapshot("first").rollback.post())
    finish(api, vm.snapshot("first").delete())
    finish(api, vm.status.start.post())
    assert running(members[1]) == ["web"]
    finish(api, vm.migrate.post(target="node3", online=1))
    assert running(members[2]) == ["web"]
    assert list_guests(api)[VM] == ("node3", "running")
    assert "does not exist" in str(refusal(vm.config.get))


def test_a_container_lives_on_other_nodes(members, api):
    (template,) = api.nodes("node2").storage("local").content.get(content="vztmpl")
    options = {"hostname": "mail", "rootfs": "nas:1", "password": "secret-of-mail"}
    network = "name=eth0,bridge=vmbr0,ip=10.0.2.90/24"
    creation = api.nodes("node2").lxc.post
    finish(api, creation(vmid=CONTAINER, ostemplate=template["volid"], net0=network, **options))
    container = api.nodes("node2").lxc(CONTAINER)
    finish(api, container.status.start.post())
    assert container.status.current.get()["status"] == "running"
    finish(api, container.snapshot.post(snapname="first"))
    finish(api, container.snapshot("first").delete())
    finish(api, container.migrate.post(target="node1", restart=1))
    assert "mail" in running(members[0])
    finish(api, api.nodes("node1").lxc(CONTAINER).status.stop.post())
    assert list_guests(api)[CONTAINER] == ("node1", "stopped")


def test_fence_pve_switches_the_guest_that_it_is_granted(members, tmp_path):
    slipway(members[0], "acl grant operator --user fence --guest web")
    script = tmp_path / "password"
    script.write_text(f"#!/bin/sh\necho '{PASSWORD}'\n")
    script.chmod(0o700)

    def fence(action):
        argv = ["fence_pve", "--ip", members[0].addresses[0], "--ssl-insecure", "--pve-node-auto"]
        argv += ["--username", "fence@pam", "--password-script", script, "--plug", str(VM)]
        argv += [f"--shell-timeout={REQUEST_SECONDS}", "--power-timeout=300", "--action", action]
        done = run(argv, check=False, timeout=TASK_SECONDS)
        return done.stdout.strip() or done.stderr

    assert fence("list") == f"{VM},web"
    assert fence("status") == "Status: ON"
    assert fence("off") == "Success: Powered OFF"
    assert running(members[2]) == []
    assert fence("on") == "Success: Powered ON"
    assert fence("reboot") == "Success: Rebooted"
    assert running(members[2]) == ["web"]


def test_a_team_manages_only_its_pool(members, api):
    first = members[0]
    slipway(first, "pool create shop")
    slipway(first, "acl grant administrator --user team --pool shop")
    team = connect(first, **create_token(first, "own", "team"))
    vms = team.nodes("node2").qemu
    assert refusal(vms.post, vmid=TEAM_VM, name="cart", **SMALL_VM).status_code == 403
    finish(team, vms.post(vmid=TEAM_VM, name="cart", pool="shop", **SMALL_VM))
    assert list_guests(team) == {TEAM_VM: ("node2", "stopped")}
    foreign = team.nodes("node3").qemu(VM)
    for request in (foreign.config.get, foreign.status.stop.post, foreign.delete):
        assert refusal(request).status_code == 403
    assert slipway(first, "vm stop web --force", user="team", check=False).status == 1
    slipway(first, "vm start cart", user="team")
    assert (running(members[1]), running(members[2])) == (["cart"], ["web"])
    finish(team, vms(TEAM_VM).status.stop.post())
    finish(team, vms(TEAM_VM).delete())
    assert TEAM_VM not in list_guests(api)


def test_the_example_of_the_manual(members):
    changes = {
        '"node1.example.org",': f'"{members[0].addresses[0]}", verify_ssl=False, timeout=60,',
        'memory=512, scsi0="local:8"': 'memory=64, kvm=0, scsi0="local:1"',
    }
    secret = {"SECRET": create_token(members[0], "script")["token_value"]}
    script = read_example("proxmoxer.md", "python", changes)
    output = run([sys.executable, "-"], input=script, env=secret, timeout=TASK_SECONDS).stdout
    assert " demo node2 running\n" in output


def test_the_audit_log_names_users_and_tokens_but_no_secrets(members, token):
    events = read_json(members[0], "events")
    changes = [(x["who"], x["what"]) for x in events if x["kind"] == "done"]
    for user, *words in (
        ("anna", "vm create", "(API token tests)"),
        ("team", "vm delete", "(API token own)"),
        ("fence", "vm stop"),
    ):
        assert any(who == user and all(x in what for x in words) for who, what in changes), words
    for node in members:
        logs = node.run(["sh", "-c", "journalctl --no-pager; slipway events --here"]).stdout
        assert not any(x in logs for x in (token["token_value"], PASSWORD, "secret-of-mail"))


def test_a_dead_node_delays_no_answer(members, token):
    first, _, third = members
    impatient = connect(first, CLIENT_SECONDS, **token)
    third.power_off()

    def is_offline():
        assert VM in list_guests(impatient)
        return {x["node"]: x["status"] for x in impatient.nodes.get()}["node3"] != "online"

    wait_for(is_offline, "node3 to be shown as offline")
    wait_online(first, {"node1", "node2"})
    assert list_guests(impatient)[VM] == ("node3", "unknown")
    assert impatient.cluster.status.get()[0]["quorate"] == 1
    assert "node3 did not confirm" in slipway(first, "api token delete own --user team").stderr


def test_a_member_without_quorum_keeps_its_tokens(members, token):
    first, second, third = members
    api = connect(second, **token)
    assert api.version.get()["release"]
    # The tie-breaker would let the first member keep quorum after two successive failures.
    for node in (third, first):
        node.power_off()
    wait_for(lambda: why_not_quorate(second), "the loss of quorum")
    assert api.version.get()["release"]
    assert connect(second, user="anna@pam", password=PASSWORD).version.get()["release"]
    assert "quorum" in slipway(second, "api token delete tests --user anna", check=False).stderr
