"""Whether the kernel takes what the site has signed."""

from __future__ import annotations

from pathlib import Path

from agent.core.process import run
from agent.node.secure_boot import is_module_signing_key_trusted
from image.core.site_keys import SiteKeys

# As Linux 6.12 lists it, with the name and the key's digest of each certificate.
KEYS = """\
3b8b0b33 I--- 1 perm 1f030000 0 0 asymmetri Microsoft UEFI CA 2011: 13adbf4309bd8270: X509.rsa []
0d1c2f11 I--- 2 perm 1f0b0000 0 0 keyring   .platform: 6
"""


def test_the_sites_key_is_among_the_kernels(tmp_path: Path) -> None:
    keys = SiteKeys(tmp_path)
    keys.make()
    certificate = tmp_path / "modules.der"
    run(["openssl", "x509", "-in", keys.certificate, "-outform", "DER", "-out", certificate])
    (tmp_path / "keys").write_text(KEYS)
    assert not is_module_signing_key_trusted(tmp_path, certificate)
    name = run(["openssl", "x509", "-in", keys.certificate, "-noout", "-subject"]).stdout
    own = KEYS.replace("Microsoft UEFI CA 2011", name.rpartition("=")[2].strip())
    (tmp_path / "keys").write_text(own)
    assert is_module_signing_key_trusted(tmp_path, certificate)
