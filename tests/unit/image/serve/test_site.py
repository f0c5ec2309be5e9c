"""The site file: every error has its line, and nearly right words are corrected."""

from __future__ import annotations

from pathlib import Path

import pytest

from image.serve import daemons
from image.serve.load_site import SiteError, json_schema, load_site
from image.serve.preview import preview_answer
from image.serve.server import netboot_folder
from image.serve.site_check import find_site_problems
from installer.answers.reference import render_reference_tables
from tests.places import TOP
from tests.unit.image.serve.site import site

DOCUMENT = TOP / "docs/netboot.md"
REFERENCE = TOP / "docs/site-reference.md"


EVERYWHERE = ("*", "[::]") if daemons.IPV6.exists() else ("*",)
DHCP = '[dhcp]\ninterface = "e"\nnetwork = "192.0.2.0/24"\n'
FULL = 'mode = "full"\nrange = ["192.0.2.9", "192.0.2.99"]\n'
GROUP = '[[groups]]\nname = "g"\nmatch.mac = "*"\n'


def error(folder: Path, more: str = "", **options: str) -> str:
    with pytest.raises(SiteError) as raised:
        site(folder, more, **options)
    return str(raised.value)


def test_a_valid_site(tmp_path: Path) -> None:
    loaded = site(tmp_path, '[[machines]]\nname = "db"\nmatch.serial = "S"\n')
    assert loaded.site.machines[0].name == "db"


@pytest.mark.parametrize(
    ("more", "words"),
    [
        ('[dhpc]\ninterface = "x"', 'did you mean "dhcp"?'),
        ('[[groups]]\nname = "g"\nmatch = {}', "match needs at least one"),
        ('[[groups]]\nname = "g"\nmatch.mca = "x"', 'did you mean "mac"?'),
        ('[[groups]]\nname = "g"\nmatch.identity = {"dmi" = "x"}', "JSON pointer"),
        ('[[groups]]\nname = "g"\nmatch.mac = "*"\ncluster = "lab"', "belong together"),
        ('[[groups]]\nname = "g"\nmatch.mac = "*"\nanswer.globl = {}', 'did you mean "global"?'),
        ('[[groups]]\nname = "g"\nmatch.mac = "*"\nanswer.webhook = {}', "by the server itself"),
        (
            '[[machines]]\nname = "m"\nmatch.mac = "*"\nanswer.global.fqdn = "{{ x"',
            "not a valid template",
        ),
        ('[dhcp]\ninterface = "e"\nnetwork = "192.0.2.0/24"\nmode = "full"', "needs range"),
        ('[dhcp]\ninterface = "e"\nnetwork = "192.0.2.7/24"', "network"),
        (f'{DHCP}mode = "proxy"\nrouter = "192.0.2.1"', "belong to mode full"),
        (f'{DHCP}{FULL}router = "192.0.3.1"', "192.0.3.1 is not in the network"),
        (f'{DHCP}mode = "full"\nrange = ["192.0.2.9", "192.0.3.1"]', "192.0.3.1 is not in"),
        (f"{GROUP}answer.users = [{{nme = 1}}]", 'did you mean "name"?'),
        (f'{GROUP}answer.users = [{{name = "{{% x"}}]', "not a valid template"),
        (f'{GROUP}cluster = "lab"\nnodes = {{a = "10.0.0"}}', "an address, or an empty string"),
        ('[[groups]]\nname = "g"\nmatch.mac = "1"\n' * 2, "the same name"),
    ],
)
def test_errors_have_lines(tmp_path: Path, more: str, words: str) -> None:
    said = error(tmp_path, more)
    assert words in said
    assert "site.toml:" in said


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("answer-timeout = 0", "seconds from 1 to 604800"),
        ("answer-timeout = 604801", "seconds from 1 to 604800"),
        ('certificate = "c.pem"', "certificate and key belong together"),
        ('key = "k.pem"', "certificate and key belong together"),
        ("http-port = 65536", "http-port"),
    ],
)
def test_errors_of_the_server_itself(tmp_path: Path, line: str, words: str) -> None:
    path = tmp_path / "site.toml"
    path.write_text(f'[server]\naddress = "192.0.2.1"\n{line}\n')
    with pytest.raises(SiteError, match=words):
        load_site(path)


def test_values_that_can_only_mean_one_thing(tmp_path: Path) -> None:
    path = tmp_path / "site.toml"
    text = '[server]\naddress = "192.0.2.1"\napprove = "On_Sight"\nhttp-port = "8080"\n'
    path.write_bytes(text.encode("utf-16"))
    server = load_site(path).site.server
    assert (server.approve, server.http_port) == ("on-sight", 8080)


def test_a_site_with_dhcp_and_limits(tmp_path: Path) -> None:
    loaded = site(tmp_path, f'{DHCP}{FULL}router = "192.0.2.1"\n').site
    assert loaded.dhcp and str(loaded.dhcp.router) == "192.0.2.1"
    for seconds in (1, 604800):
        path = tmp_path / "site.toml"
        path.write_text(f'[server]\naddress = "192.0.2.1"\nanswer-timeout = {seconds}\n')
        assert load_site(path).site.server.answer_timeout == seconds


@pytest.mark.parametrize("address", ["2001:db8::1", "server.example.org"])
def test_firmware_needs_an_ipv4_address(tmp_path: Path, address: str) -> None:
    path = tmp_path / "site.toml"
    path.write_text(f'[server]\naddress = "{address}"\n')
    assert load_site(path).site.server.address == address
    path.write_text(path.read_text() + '[dhcp]\ninterface = "e"\nnetwork = "192.0.2.0/24"\n')
    with pytest.raises(SiteError) as raised:
        load_site(path)
    assert "an IPv4 address" in str(raised.value)


def test_several_errors_at_once(tmp_path: Path) -> None:
    said = error(tmp_path, "[dhcp]\ninterface = 1\n", approve="on-side")
    assert 'did you mean "on-sight"?' in said
    assert "dhcp.network: is missing" in said
    assert "site.toml:3:" in said


def test_no_toml_and_no_file(tmp_path: Path) -> None:
    assert "not valid TOML" in error(tmp_path, "[")
    with pytest.raises(SiteError, match="cannot be read"):
        load_site(tmp_path / "none.toml")


def test_netboot_files_are_those_of_the_last_build(tmp_path: Path) -> None:
    assert netboot_folder(site(tmp_path)) == TOP / "out/netboot"


def test_the_example_of_the_documentation(tmp_path: Path) -> None:
    example = DOCUMENT.read_text().partition("```toml\n")[2].partition("```")[0]
    (tmp_path / "site.toml").write_text(example)
    loaded = load_site(tmp_path / "site.toml")
    rendered, _ = preview_answer(loaded, tmp_path / "none", "db1")
    assert rendered.answer.global_.fqdn == "db1.example.org"


def test_remarks_about_single_machines(tmp_path: Path) -> None:
    more = '[[machines]]\nname = "m"\nmatch.serial = "1"\nanswer.wipe = "{{ nothing }}"\n'
    (problem,) = find_site_problems(site(tmp_path, more))
    assert "'nothing' is undefined" in problem.message
    assert not find_site_problems(site(tmp_path))


def test_the_reference_is_up_to_date() -> None:
    assert REFERENCE.read_text().endswith(f"\n\n{render_reference_tables(json_schema())}\n")


@pytest.mark.parametrize(
    ("address", "places"),
    [
        ("127.0.0.1", ("127.0.0.1",)),
        # A name, and an address that a router passes on to this computer.
        ("localhost", EVERYWHERE),
        ("198.51.100.7", EVERYWHERE),
    ],
)
def test_where_the_server_listens(address: str, places: tuple[str, ...]) -> None:
    assert daemons.select_listen_addresses(address) == places


@pytest.mark.parametrize("kind", ["groups", "machines"])
def test_two_tables_with_one_name(tmp_path: Path, kind: str) -> None:
    with pytest.raises(
        SiteError, match=f"(?s)has 1 error\\n.*two {kind} tables have the same name"
    ):
        site(tmp_path, f'[[{kind}]]\nname = "a"\nmatch.mac = "*"\n' * 2)
