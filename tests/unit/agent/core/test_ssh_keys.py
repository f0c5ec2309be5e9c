"""Commands, requests and answer files accept the same SSH keys as ssh-keygen."""

import pytest
from pydantic import TypeAdapter, ValidationError

from agent.commands.guest_options import read_ssh_keys
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guests.networking import SshKeys


@pytest.fixture(params=["ed25519", "ecdsa", "rsa"])
def key(request, tmp_path):
    run(["ssh-keygen", "-q", "-t", request.param, "-N", "", "-C", "a b", "-f", tmp_path / "key"])
    return tmp_path / "key.pub"


def test_a_key_is_read_however_it_was_saved(key):
    line = key.read_text().strip()
    putty = run(["ssh-keygen", "-e", "-f", key]).stdout
    for text, encoding in (
        (f"# mine\r\n{line}\r\n", "utf-8-sig"),
        (line, "utf-16"),
        (putty, "ascii"),
    ):
        key.write_bytes(text.encode(encoding))
        (found,) = read_ssh_keys([str(key)])
        assert found.split()[:2] == line.split()[:2]
    assert read_ssh_keys([limited := f'from="192.0.2.1, a",no-pty {line}']) == [limited]


def test_a_truncated_or_private_key_is_refused_and_not_quoted(key):
    cut, private = key.read_text()[:68], key.with_suffix("")
    with pytest.raises(ValidationError, match="truncated"):
        TypeAdapter(SshKeys).validate_python([cut])
    key.write_text(f"# mine\n{cut}\n")
    with pytest.raises(SlipwayError, match="line 2: this SSH public key is truncated"):
        read_ssh_keys([str(key)])
    for value in (str(private), private.read_text()):
        with pytest.raises(SlipwayError, match="not an SSH public key") as refused:
            read_ssh_keys([value])
        assert private.read_text().splitlines()[1] not in str(refused.value)
