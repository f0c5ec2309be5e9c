"""Detached OpenPGP signatures, checked with sqv."""

from __future__ import annotations

from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.guests.templates.catalogue import TemplateError


def verify_signature(data: bytes, signature: bytes, keyring: str, where: str) -> None:
    """Raise TemplateError unless a key in the ASCII-armored keyring signed the data.

    `where` names the data in the error message.
    """
    with TemporaryDirectory(prefix="slipway-") as folder:
        paths = [Path(folder, name) for name in ("keyring.asc", "signature", "data")]
        for path, content in zip(paths, (keyring.encode(), signature, data), strict=True):
            path.write_bytes(content)
        try:
            run(["sqv", "--keyring", *paths])
        except CommandFailed as error:
            raise TemplateError(
                f"signature verification failed: {error.output}",
                where=where,
                hint="the signing key is not in the source's keyring, or the index was modified",
            ) from error
