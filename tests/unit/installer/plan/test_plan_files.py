"""Every file of the node: what it says, and that no value can say anything else in it."""

from __future__ import annotations

import shlex
import tomllib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from agent.core.errors import SlipwayError
from agent.node.config import ClusterConfig, NodeConfig
from installer.answers.schema import Answer
from installer.plan.files import plan_node_files
from installer.plan.keyboard import to_xkb_keyboard
from tests.credentials import HASH, SSH_KEY
from tests.unit.installer.plan.file_samples import KEY, PARAMETERS, STORAGE, answer, files
from tests.unit.installer.plan.network.machines import plan, static

PLAIN = answer()


def test_the_files_of_a_plain_node() -> None:
    made = files(answer())
    assert list(made) == sorted(
        [
            "/etc/NetworkManager/system-connections/eno1.nmconnection",
            "/etc/NetworkManager/system-connections/vmbr0.nmconnection",
            "/etc/aliases",
            "/etc/default/keyboard",
            "/etc/fstab",
            "/etc/hostname",
            "/etc/hosts",
            "/etc/locale.conf",
            "/etc/localtime",
            "/etc/resolv.conf",
            "/etc/slipway/node.toml",
            "/etc/ssh/sshd_config.d/slipway.conf",
        ]
    )
    assert made["/etc/fstab"].content.splitlines()[1:] == [
        "/dev/mapper/slipway-root / ext4 errors=remount-ro 0 1",
        "/dev/mapper/slipway-swap none swap sw 0 0",
    ]
    assert made["/etc/localtime"].link_target == "/usr/share/zoneinfo/Europe/Vienna"
    assert made["/etc/locale.conf"].content == "LANG=en_US.UTF-8\n"
    assert "\nPermitRootLogin yes\n" in made["/etc/ssh/sshd_config.d/slipway.conf"].content
    assert made["/etc/aliases"].content.splitlines()[-1] == "root: admin&root@example.com"


def test_password_is_in_no_file() -> None:
    hashed = answer(global_={"root-password-hashed": HASH, "root-password": None})
    for made in (files(answer()), files(hashed)):
        for file in made.values():
            assert "correct horse" not in file.content
            assert "$y$" not in file.content


def test_node_configuration_is_what_the_agent_reads() -> None:
    content = files(answer())["/etc/slipway/node.toml"].content
    config = NodeConfig.model_validate(tomllib.loads(content))
    assert config.fqdn == "node1.example.com"
    assert config.management_interface == "vmbr0"
    assert config.storage == STORAGE.guests
    assert config.boot.esps == ("ABCD-0123",)
    assert config.boot.kernel_parameters == PARAMETERS


@given(st.lists(st.text(st.characters(min_codepoint=0x21, max_codepoint=0x7E), min_size=1)))
def test_any_kernel_parameter_reaches_the_configuration(parameters: list[str]) -> None:
    made = plan_node_files(PLAIN, plan(static()), STORAGE, ClusterConfig(), tuple(parameters))
    content = next(file.content for file in made if file.path == "/etc/slipway/node.toml")
    assert tomllib.loads(content)["boot"]["kernel_parameters"] == parameters


def test_ssh_keys_reach_the_file_unchanged() -> None:
    made = files(
        answer(
            global_={"root-ssh-keys": [KEY, SSH_KEY]},
            users=[{"name": "ann", "ssh-keys": [KEY]}, {"name": "bob", "password": "12345678"}],
        )
    )
    root, ann = made["/root/.ssh/authorized_keys"], made["/home/ann/.ssh/authorized_keys"]
    assert root.content == f"{KEY}\n{SSH_KEY}\n"
    assert (root.mode, root.owner) == ("0600", "root")
    assert (ann.content, ann.mode, ann.owner) == (f"{KEY}\n", "0600", "ann")
    assert "/home/bob/.ssh/authorized_keys" not in made


def test_administrators_without_a_password_need_none_for_sudo() -> None:
    keys = {"ssh-keys": [KEY]}
    made = files(
        answer(
            users=[
                {"name": "ann", "groups": ["libvirt", "sudo"], **keys},
                {"name": "bob", "groups": ["sudo"], "password": "12345678", **keys},
                {"name": "cat", "groups": ["libvirt"], **keys},
                {"name": "dan", "groups": ["sudo"], "password-hashed": HASH},
            ]
        )
    )
    sudoers = made["/etc/sudoers.d/slipway"]
    assert sudoers.mode == "0440"
    assert sudoers.content.splitlines()[1:] == ["ann ALL=(ALL:ALL) NOPASSWD: ALL"]
    assert "/etc/sudoers.d/slipway" not in files(answer(users=[{"name": "cat", **keys}]))


@pytest.mark.parametrize("mailto", ["|reboot@example.com", "/etc/shadow@example.com"])
def test_mail_address_that_is_a_command(mailto: str) -> None:
    with pytest.raises(SlipwayError, match="would run a program"):
        files(answer(global_={"mailto": mailto}))


def test_time_servers() -> None:
    made = files(answer(system={"ntp-servers": ["192.0.2.5", "ntp.example.com"]}))
    lines = made["/etc/chrony/chrony.conf"].content.splitlines()
    sources = [line for line in lines if line.split()[:1] in (["server"], ["pool"])]
    assert sources == ["server 192.0.2.5 iburst", "server ntp.example.com iburst"]
    # Those of a DHCP lease are not asked either.
    assert "/run/" not in made["/etc/chrony/chrony.conf"].content


def test_proxy_cannot_end_its_string() -> None:
    made = files(answer(system={"proxy": 'http://proxy.example.com:3128/";Evil"1'}))
    content = made["/etc/apt/apt.conf.d/90slipway-proxy"].content
    assert content.splitlines() == [
        f'Acquire::{kind}::Proxy "http://proxy.example.com:3128/%22;Evil%221";'
        for kind in ("http", "https")
    ]


def test_memory_of_the_zfs_cache() -> None:
    limited = STORAGE.model_copy(update={"zfs_arc_max_bytes": 512 << 20})
    content = files(answer(), limited)["/etc/modprobe.d/zfs.conf"].content
    assert content.splitlines()[-1] == "options zfs zfs_arc_max=536870912"


def test_swiss_keyboard() -> None:
    content = files(answer())["/etc/default/keyboard"].content
    values = dict(line.split("=", 1) for line in shlex.split(content, comments=True))
    assert values == {
        "XKBMODEL": "pc105",
        "XKBLAYOUT": "ch",
        "XKBVARIANT": "fr",
        "XKBOPTIONS": "",
        "BACKSPACE": "guess",
    }


def test_every_keyboard_code_is_known_to_xkb() -> None:
    """The names are checked against the rules of xkb-data 2.42 (Debian 13)."""
    layouts = "be br ca ch de dk es fi fr gb hu is it jp lt mk nl no pl pt se si tr us".split()
    codes = Answer.model_json_schema()["$defs"]["Global"]["properties"]["keyboard"]["enum"]
    assert len(codes) == 25
    used = {name for code in codes for name in to_xkb_keyboard(code).layout.split(",")}
    assert used == set(layouts)
