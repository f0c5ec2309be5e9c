"""The PAM profile that rejects accounts without a TOTP secret, with Debian's own tools."""

import json
import os
import shutil

import pytest

from agent.access.sign_in.plan import ENROLLED_ONLY
from agent.api.authentication import pam
from agent.core.process import run
from agent.core.template import TEMPLATES

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
(PROFILE,) = ENROLLED_ONLY.profiles
COPIED = ("/etc", "/var/lib/pam", "/var/cache/debconf", "/usr/share/pam-configs")


def test_only_the_console_accepts_a_password_without_a_secret(tmp_path):
    def inside(*argv, **options):
        mounts = "".join(f"mount -n --bind {tmp_path}{x} {x}; " for x in ("/var/lib", *COPIED))
        return run(["unshare", "--mount", "sh", "-ec", f'{mounts}exec "$@"', "-", *argv], **options)

    def accepts(service):
        (tmp_path / "etc/pam.d" / service).write_text("@include common-auth\n" + account)
        request = {"service": service, "user": "root", "address": "", "answers": ["secret"]}
        return inside(*pam.PROGRAM, input=json.dumps(request), check=False).status == 0

    account = "account required pam_permit.so\n"
    for path in COPIED:
        shutil.copytree(path, f"{tmp_path}{path}", symlinks=True)
    profiles = "usr/share/pam-configs"
    shutil.copy(TEMPLATES / "package" / profiles / PROFILE, tmp_path / profiles)
    inside("chpasswd", input="root:secret\n")
    inside("pam-auth-update", "--enable", PROFILE)
    common = tmp_path / "etc/pam.d/common-auth"
    assert ENROLLED_ONLY.pam_text in common.read_text()
    assert [accepts(x) for x in ("login", "sshd", "cockpit")] == [True, False, False]
    (secrets := tmp_path / "var/lib/slipway/second-factor").mkdir(parents=True)
    (secrets / "root").touch()
    assert accepts("sshd") and accepts("cockpit")
    # After a rollback, the profile is gone, and the next change of PAM drops its lines.
    (tmp_path / profiles / PROFILE).unlink()
    inside("pam-auth-update", "--enable", "unix")
    assert ENROLLED_ONLY.pam_text not in common.read_text()
