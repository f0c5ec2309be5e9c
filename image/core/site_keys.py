"""The site's signing keys for packages and kernel modules, which all of its nodes trust.

The first build creates them. Nodes accept only releases that are signed with them; docs/upgrade.md
has the procedure for replacing them.
"""

from __future__ import annotations

import secrets
import shutil
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from agent.core.lock import file_lock
from agent.core.process import run

# With this extended key usage, shim accepts the certificate only for kernel modules.
MODULE_SIGNING_KEY_USAGE = "codeSigning,1.3.6.1.4.1.2312.16.1.2"
VALIDITY_DAYS = 36500
LOCK_FILE = ".busy"


@dataclass(frozen=True)
class SiteKeys:
    """The directory of the site's keys, which only root can access.

    Attributes:
        packages: The public OpenPGP key that signs the package repository.
        certificate: The certificate for kernel modules, in PEM.
        key: The private key of that certificate, in PEM.
    """

    folder: Path

    @property
    def packages(self) -> Path:
        return self.folder / "packages.asc"

    @property
    def certificate(self) -> Path:
        return self.folder / "modules.pem"

    @property
    def key(self) -> Path:
        return self.folder / "modules.key"

    def make(self) -> list[Path]:
        """Create the keys that are missing, and return their public files. Safe to repeat."""
        with file_lock(self.folder / LOCK_FILE):
            missing = [path for path in (self.certificate, self.packages) if not path.exists()]
            # The random part distinguishes two sites' keys in a server's list of enrolled keys.
            name = f"Slipway site {secrets.token_hex(4)}"
            if not self.certificate.exists():
                self._make_certificate(name)
            if not self.packages.exists():
                self._make_packages_key(name)
        return missing

    def read_certificate_date(self) -> int:
        """Return when the certificate for modules was created, in seconds since 1970."""
        output_options = ["-noout", "-startdate", "-dateopt", "iso_8601"]
        line = run(["openssl", "x509", "-in", self.certificate, *output_options]).stdout
        return int(datetime.fromisoformat(line.strip().partition("=")[2]).timestamp())

    def read_date(self) -> int:
        """Return when the newer of the two keys was created, in seconds since 1970."""
        lines = self._gpg("--show-keys", "--with-colons", str(self.packages)).splitlines()
        created = (int(line.split(":")[5]) for line in lines if line.startswith("pub:"))
        return max(self.read_certificate_date(), *created)

    def sign(self, file: Path, date: int = 0) -> str:
        """Return the file's text with an OpenPGP cleartext signature.

        Args:
            date: Makes the signature reproducible. It must not be earlier than `read_date`.
        """
        clock = ["--faked-system-time", f"{date}!"] if date else []
        return self._gpg(*clock, "--clearsign", "--output", "-", str(file))

    def _make_certificate(self, name: str) -> None:
        new = self.certificate.with_suffix(".new")
        subject = ["-subj", f"/CN={name}", "-days", str(VALIDITY_DAYS)]
        purpose = ["-addext", f"extendedKeyUsage={MODULE_SIGNING_KEY_USAGE}"]
        key_options = ["-newkey", "rsa:2048", "-noenc", "-keyout", str(self.key), "-out", str(new)]
        run(["openssl", "req", "-new", "-x509", *subject, *purpose, *key_options])
        new.rename(self.certificate)

    def _make_packages_key(self, name: str) -> None:
        home = self.folder / "gnupg"
        shutil.rmtree(home, ignore_errors=True)
        home.mkdir(mode=0o700)
        self._gpg("--quick-generate-key", name, "ed25519", "sign", "never")
        new = self.packages.with_suffix(".new")
        new.write_text(self._gpg("--export", "--armor"))
        new.rename(self.packages)

    def _gpg(self, *words: str) -> str:
        home = ["--homedir", str(self.folder / "gnupg")]
        # Another build must not stop the agent while this one uses it.
        with file_lock(self.folder / "gnupg" / LOCK_FILE):
            try:
                return run(["gpg", *home, "--batch", "--passphrase", "", *words]).stdout
            finally:
                # gpg-agent would otherwise keep running after the build.
                run(["gpgconf", *home, "--kill", "gpg-agent"])
