"""Files and standard input give the same result however an editor or a shell has saved them."""

import io
import ssl
import textwrap

import pytest

from agent.commands import join
from agent.commands.guest_options import read_password
from agent.commands.input_files import read_input_line, read_pem_file
from agent.core.errors import SlipwayError
from agent.core.text_encoding import find_certificates
from agent.guests.templates import sha256sums
from agent.node import config
from agent.storage import registry
from image.serve import certificate

ENCODINGS = pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-32"])


@pytest.fixture
def pipe(monkeypatch):
    return lambda data: monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(data)))


@ENCODINGS
@pytest.mark.parametrize("text", ["grün", "grün \r\n", "\ngrün\n", "grün\nmore\n"])
def test_a_secret_on_standard_input(pipe, encoding, text):
    pipe(text.encode(encoding))
    assert read_input_line() == "grün"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_a_character_that_contains_the_byte_of_a_line_break(pipe, encoding):
    pipe("\ufeff\u4e2d\u4e0a!\r\nmore\r\n".encode(encoding))
    assert read_input_line() == "\u4e2d\u4e0a!"


def test_a_password_in_a_code_page_is_not_guessed(pipe, tmp_path):
    content = "grün\n".encode("cp1252")
    (tmp_path / "nas.secret").write_bytes(content)
    readers = read_input_line, lambda: read_password("-")
    for read in (*readers, lambda: registry.read_secret("nas", tmp_path)):
        pipe(content)
        with pytest.raises(SlipwayError, match="Save it as UTF-8"):
            read()


@ENCODINGS
def test_a_password_loses_blank_lines_but_no_spaces(pipe, encoding):
    pipe("\r\n two words\r\n  \r\n".encode(encoding))
    assert read_password("-") == " two words"


@ENCODINGS
def test_indented_pem(pipe, encoding):
    pipe("  -----BEGIN X----- \r  AAAA\r".encode(encoding))
    assert read_pem_file("-") == "-----BEGIN X-----\nAAAA\n"


def test_digests_from_windows():
    assert sha256sums.parse(f"\n{'AB' * 32}  a.tar.xz \n\n", "") == {"a.tar.xz": "ab" * 32}


def test_a_node_configuration_in_a_code_page(tmp_path):
    path = tmp_path / "node.toml"
    path.write_bytes("# grün".encode("cp1252"))
    with pytest.raises(SlipwayError, match="Save it as UTF-8"):
        config.load(path)


@ENCODINGS
def test_the_netboot_server_gets_a_certificate_that_openssl_reads(tmp_path, encoding):
    made = certificate.load_self_signed(tmp_path, "192.0.2.1")
    for path in (made.certificate, made.key):
        path.write_text(path.read_text(), encoding=encoding, newline="\r")
    loaded = certificate.load_given(made.certificate, made.key, tmp_path)
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(loaded.certificate, loaded.key)
    assert loaded.fingerprint == made.fingerprint
    assert loaded.key.stat().st_mode & 0o077 == 0


def test_a_guest_password_is_what_a_keyboard_types(pipe, capsys):
    pipe("gru\u0308n \n".encode())
    assert read_password("-") == "gr\u00fcn "
    assert "ends with a space" in capsys.readouterr().err


@ENCODINGS
def test_a_storage_secret_that_was_edited(tmp_path, encoding):
    (tmp_path / "nas.secret").write_text("\r\ngrün\r\n \r\n", encoding=encoding)
    assert registry.read_secret("nas", tmp_path) == "grün"


@pytest.mark.parametrize("parse", [config.parse, registry.parse_file])
@pytest.mark.parametrize(("text", "cause"), [("```\n", "code fence"), ("a =\xa01", "NO-BREAK")])
def test_a_syntax_error_names_its_cause(parse, text, cause):
    with pytest.raises(SlipwayError, match=cause):
        parse(text)


def test_a_wrapped_join_token(pipe):
    token = "eyJ" + "A" * 300
    pipe(textwrap.fill(token, 76).encode())
    assert join._read_token(needed=True) == token


def test_certificates_from_a_pkcs12_file():
    block = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
    key = block.replace("CERTIFICATE", "PRIVATE KEY")
    assert find_certificates(f"Bag Attributes\nsubject=CN=a-b\n{block}{key}" * 2) == [block] * 2
