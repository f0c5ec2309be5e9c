"""What iPXE and GRUB are told: the right files, nothing that they would take for a command."""

from __future__ import annotations

import hashlib
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.core.template import render
from image.serve import netboot_scripts as scripts
from image.serve.netboot_scripts import NetbootTree

TREE = NetbootTree("http://192.0.2.1:8080/netboot", "ab" * 32)
ANSWER = "slipway.answer=https://192.0.2.1:8443/answer?id=7&x=[::1]"


def line(text: str, start: str) -> str:
    """The only line that starts with these words."""
    found = [line for line in text.splitlines() if line.strip().startswith(start)]
    assert len(found) == 1, text
    return found[0].strip()


def test_ipxe_installs_from_the_tree() -> None:
    script = scripts.render_ipxe_install_script(TREE, [ANSWER])
    assert script.startswith("#!ipxe\n")
    words = line(script, "kernel ").split()
    assert words[:3] == ["kernel", f"{TREE.url}/live/vmlinuz", "initrd=initrd.img"]
    assert {"boot=live", f"slipway.medium={TREE.url}", ANSWER} < set(words)
    assert f"slipway.medium-sha256={TREE.sums_sha256}" in words
    assert "BOOTIF=01-${netX/mac:hexhyp}" in words
    assert line(script, "initrd ").split()[1] == f"{TREE.url}/live/initrd.img"


def test_grub_installs_from_the_tree() -> None:
    script = scripts.render_grub_install_script(TREE, [ANSWER])
    linux = line(script, "if linux ")
    assert linux.startswith("if linux '(http,192.0.2.1:8080)/netboot/live/vmlinuz' 'boot=live' ")
    # Unquoted, GRUB would take what follows an ampersand for another command.
    assert f"'{ANSWER}'" in linux
    assert linux.endswith('"BOOTIF=01-${net_default_mac}"; then')
    assert "'(http,192.0.2.1:8080)/netboot/live/initrd.img'" in line(script, "if initrd ")


def test_grub_asks_with_all_that_it_knows() -> None:
    asked = line(scripts.render_grub_bootstrap_config("http://192.0.2.1:8080"), "source ")
    assert asked == (
        'source "(http,192.0.2.1:8080)/boot/grub' '?mac=${net_default_mac}&uuid=${uuid}"'
    )


def test_a_machine_waits_and_asks_the_same_again() -> None:
    again = "http://192.0.2.1/boot/ipxe?mac=52:54:00:00:00:01&serial=A%20B"
    script = scripts.render_ipxe_wait_script(again, 7)
    assert again in line(script, "chain ").split()
    assert line(script, "sleep ") == "sleep 7"
    with pytest.raises(SlipwayError):
        scripts.render_ipxe_wait_script(f"{again} || shell")
    assert "boot" not in scripts.render_grub_wait_script().splitlines()


def test_from_disk() -> None:
    assert "sanboot --no-describe --drive 0x80" in scripts.render_ipxe_disk_boot_script()
    assert scripts.render_ipxe_disk_boot_script().splitlines()[-1] == "exit"
    assert scripts.render_grub_disk_boot_script().splitlines()[-1] == "exit"


@pytest.mark.parametrize("word", ["a b", "a'b", "a\nboot", "${net0/ip}", "a|b", 'a"b', "a`b", ""])
def test_what_a_boot_loader_would_misread_is_refused(word: str) -> None:
    for install in (scripts.render_ipxe_install_script, scripts.render_grub_install_script):
        with pytest.raises(SlipwayError, match="boot loader"):
            install(TREE, [word])


def test_a_refused_parameter_is_not_shown_with_its_secret() -> None:
    with pytest.raises(SlipwayError) as caught:
        scripts.render_ipxe_install_script(TREE, ["slipway.answer-token=pass word"])
    assert "pass word" not in str(caught.value)
    assert "slipway.answer-token" in str(caught.value)


@pytest.mark.parametrize("url", ["https://192.0.2.1", "192.0.2.1", "http:///x", "http://a b/"])
def test_only_plain_http_starts_a_machine(url: str, tmp_path: Path) -> None:
    with pytest.raises(SlipwayError, match="http://"):
        scripts.render_grub_bootstrap_config(url)
    with pytest.raises(SlipwayError, match="http://"):
        scripts.read_netboot_tree(tmp_path, url)


def test_the_tree_of_a_folder(tmp_path: Path) -> None:
    (tmp_path / "live").mkdir()
    (tmp_path / scripts.LIVE_SUMS).write_bytes(b"digests\n")
    tree = scripts.read_netboot_tree(tmp_path, "http://192.0.2.1/netboot/")
    assert tree == NetbootTree("http://192.0.2.1/netboot", hashlib.sha256(b"digests\n").hexdigest())


def test_linux_gets_one_serial_line() -> None:
    """It speaks on the first, whatever comes after that."""
    tree = NetbootTree("http://192.0.2.1", "0" * 64)
    for wanted, line in (((), "ttyS0"), (("console=ttyS1,57600",), "ttyS1")):
        serial = [word for word in tree.with_parameters(wanted) if "=ttyS" in word]
        assert [word.partition(",")[0] for word in serial] == [f"console={line}"]
    menu = render(
        "iso/boot/grub/grub.cfg",
        version="1",
        mark="2",
        marker="3",
        parameters=scripts.KERNEL_PARAMETERS,
        serial=scripts.SERIAL_LINES,
    )
    entries = [line for line in menu.splitlines() if line.strip().startswith("linux ")]
    assert {entry.count("=ttyS") for entry in entries} == {1}
    assert sum("=ttyS1" in entry for entry in entries) == 1


def test_a_slash_at_the_end_of_an_address_means_nothing() -> None:
    assert ")/here/boot/grub?" in scripts.render_grub_bootstrap_config("http://192.0.2.1/here/")


def test_the_screen_is_the_main_console_unless_a_serial_one_is_chosen() -> None:
    def main_console(line: str) -> str:
        return [word for word in line.split() if word.startswith("console=")][-1]

    tree = NetbootTree("http://192.0.2.1", "0" * 64)
    assert main_console(" ".join(tree.parameters)) == "console=tty0"
    assert main_console(" ".join(tree.with_parameters(["console=ttyS0"]))) == "console=ttyS0"
    live = {"parameters": scripts.KERNEL_PARAMETERS, "serial": scripts.SERIAL_LINES}
    menu = render("iso/boot/grub/grub.cfg", version="1", mark="2", marker="3", **live)
    entries = {entry[0]: entry for entry in menu.split("--hotkey=")[1:]}
    assert {key: main_console(entry) for key, entry in entries.items()} == {
        **dict.fromkeys("ismrh", "console=tty0"),
        "1": "console=ttyS0,115200",
        "2": "console=ttyS1,115200",
    }
    assert [key for key, entry in entries.items() if " nomodeset " in entry] == ["s"]
