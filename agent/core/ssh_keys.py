"""SSH public keys, as answer files, commands and the API accept them."""

from __future__ import annotations

import base64
import binascii
import re

SSH_KEY_PATTERN = re.compile(r"(?:ssh|ecdsa|sk)-[a-z0-9@.-]+ +AAAA[A-Za-z0-9+/=]+")
# The options that may precede a key in authorized_keys, such as from="192.0.2.1",no-pty.
_OPTIONS = r'(?:[^\s"]|"(?:[^"\\]|\\.)*")++'
_LINE = re.compile(rf"(?:{_OPTIONS} +)??(?P<key>{SSH_KEY_PATTERN.pattern})(?: .*)?")
# RFC 4716, in which PuTTY saves a public key.
_BLOCK = re.compile(r"(?ms)^-{4} BEGIN SSH2 PUBLIC KEY -{4} *\n(.*?)^-{4} END SSH2 PUBLIC KEY -{4}")
MAX_LINE_CHARACTERS = 8192


def list_key_lines(text: str) -> dict[int, str]:
    """Return the entries of a file of keys by their line numbers, in OpenSSH's form."""
    lines = _BLOCK.sub(_convert_block, text).split("\n")
    return {n: x.strip() for n, x in enumerate(lines, 1) if x.strip() and x.strip()[0] != "#"}


def _convert_block(block: re.Match[str]) -> str:
    lines = block[1].replace("\\\n", "").split("\n")
    data = "".join(each.strip() for each in lines if ":" not in each)
    comment = next((x.partition(":")[2].strip(' "') for x in lines if x.startswith("Comment:")), "")
    try:
        blob = base64.b64decode(data)
    except (binascii.Error, ValueError):
        blob = b""
    kind = blob[4 : 4 + int.from_bytes(blob[:4])].decode(errors="replace")
    return f"{kind} {data} {comment}" + "\n" * block[0].count("\n")


def check_public_key(line: str) -> str:
    """Return a line of authorized_keys with plain spaces. Raises ValueError.

    No error quotes the line, because it may be a private key.
    """
    line = " ".join(line.split())
    found = len(line) <= MAX_LINE_CHARACTERS and line.isprintable() and _LINE.fullmatch(line)
    if not found:
        raise ValueError("this is not an SSH public key, such as the line in ~/.ssh/id_ed25519.pub")
    if is_truncated(found["key"]):
        raise ValueError("this SSH public key is truncated or damaged")
    return line


def is_truncated(key: str) -> bool:
    """Return whether a match of SSH_KEY_PATTERN is no complete key of its type."""
    # Importing cryptography takes as long as all other imports together.
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives.serialization import load_ssh_public_key

    try:
        load_ssh_public_key(key.encode())
    except UnsupportedAlgorithm:
        return False
    except ValueError:
        return True
    return False
