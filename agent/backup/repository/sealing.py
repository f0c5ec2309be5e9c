"""Keeps a repository's password in the repository, encrypted for the backup certificate.

restic's key files are the only files that every server accepts and that can be read without the
password. A sealed password is the field `hostname` of an additional key file, in Base64.
"""

from __future__ import annotations

import base64
import hashlib
import json
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import quote

from pydantic import SecretStr

from agent.backup import disaster_recovery
from agent.backup.files import read_text
from agent.backup.keys import decrypt_with_key
from agent.backup.repository.access import write_runtime_file, write_ssh_config
from agent.backup.repository.model import Repository
from agent.backup.repository.restic import QUERY_SECONDS, WRONG_PASSWORD, Restic, ResticError
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.process import run

USER_PREFIX = "slipway-sealed-"
AMAZON_HOST = re.compile(r"s3(-fips)?(\.dualstack)?[.-](?P<region>[a-z-]+\d+)\.amazonaws\.com.*")


def seal_password(restic: Restic) -> bool:
    """Seal the password for the current certificate, unless that is done. Raises SlipwayError.

    Returns False if there is no certificate, or if the repository cannot be written.
    """
    certificate = disaster_recovery.CERTIFICATE
    if not certificate.exists():
        return False
    user = USER_PREFIX + hashlib.sha256(certificate.read_bytes()).hexdigest()[:16]
    if not any(each["userName"] == user for each in restic.query("key", "list")):
        if restic.choose_reading_options():
            return False
        password = restic.settings.password.get_secret_value()
        encrypt = ["openssl", "cms", "-encrypt", "-binary", "-aes-256-gcm", "-outform", "PEM"]
        sealed = "".join(run([*encrypt, certificate], input=password).stdout.splitlines()[1:-1])
        labels = (f"--user={user}", f"--host={sealed}")
        restic.run("key", "add", *labels, "--new-password-file=/dev/stdin", input=password)
    return True


def unseal_password(restic: Restic, key: str) -> str:
    """Return the password that the private key decrypts. Raises SlipwayError."""
    for text in _read_key_files(restic):
        with suppress(ValueError, LookupError, TypeError, CommandFailed):
            found = decrypt_with_key(base64.b64decode(json.loads(text)["hostname"]), key).decode()
            if _is_password(restic, found):
                return found
    raise SlipwayError(
        "the location has no repository whose password is encrypted for this key",
        where=f"repository {restic.name}",
        hint="Check the location and the key, or give the password with --password-file.",
        code=ErrorCode.NOT_FOUND,
    )


def _is_password(restic: Restic, candidate: str) -> bool:
    """Anyone who has the certificate and can add a file can seal a wrong password."""
    settings = restic.settings.model_copy(update={"password": SecretStr(candidate)})
    try:
        replace(restic, settings=settings).check_access()
    except ResticError as error:
        if error.status != WRONG_PASSWORD:
            raise
        return False
    return True


def _read_key_files(restic: Restic) -> Iterator[str]:
    settings, url = restic.settings, restic.settings.url
    if settings.kind == "sftp":
        with TemporaryDirectory() as folder:
            login = ("-F", write_ssh_config(settings), "-P", str(url.port or 22))
            host = url.netloc.removesuffix(f":{url.port}")
            fetch = f"get {url.path[1:]}/keys/* {folder}"
            run(["sftp", *login, "-b", "-", host], input=fetch, timeout=QUERY_SECONDS)
            yield from map(read_text, Path(folder).iterdir())
    elif settings.server:
        if url.netloc == "s3.amazonaws.com" and settings.region:
            # That host only answers for the buckets of one region.
            url = url._replace(netloc=f"s3.{settings.region}.amazonaws.com")
        listing = f"{url.geturl()}/keys/"
        if settings.kind == "s3":
            bucket, _, prefix = f"{url.path[1:]}/keys/".partition("/")
            query = f"list-type=2&prefix={quote(prefix, safe='')}"
            listing = f"{url.scheme}://{url.netloc}/{bucket}?{query}"
        for name in re.findall(r'["/]([0-9a-f]{64})["<]', _download(settings, listing)):
            yield _download(settings, f"{url.geturl()}/keys/{name}")
    else:
        yield from map(read_text, Path(restic.address).glob("keys/*"))


def _download(settings: Repository, url: str) -> str:
    argv = ["curl", "--silent", "--show-error", "--fail", "--globoff", "--max-filesize", "1M"]
    if settings.kind == "s3":
        # restic finds the region itself, so a repository works without the setting.
        found = AMAZON_HOST.fullmatch(settings.url.netloc)
        region = settings.region or (found["region"] if found else "us-east-1")
        argv += ["--aws-sigv4", f"aws:amz:{region}:s3"]
    if settings.ca_certificate:
        argv += ["--cacert", str(write_runtime_file(settings.ca_certificate))]
    login = ""
    if settings.secret is not None:
        account = f"{settings.username}:{settings.secret.get_secret_value()}"
        login = f"user = {json.dumps(account, ensure_ascii=False)}"
    return run([*argv, "--config", "-", url], input=f"{login}\n", timeout=QUERY_SECONDS).stdout
