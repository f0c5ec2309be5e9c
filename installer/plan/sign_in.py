"""Plan [sign-in]: the sssd configuration, sudo rules for directory groups, and PAM."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from pydantic import SecretStr

from agent.access.sign_in import plan
from agent.access.sign_in.model import SignIn
from installer.plan.model import PlannedFile, RunInTarget, WriteSecret

SSSD_UNIT_PATH = "/usr/lib/systemd/system/sssd.service"
SSSD_UNIT_LINK = "/etc/systemd/system/multi-user.target.wants/sssd.service"
BIND_SECRET = "directory bind"


def plan_sign_in_files(sign_in: SignIn) -> Iterator[PlannedFile]:
    """Yield the configuration files, except the one with the bind password."""
    if sign_in.directory:
        yield from _plan_files(plan.render_directory_files(sign_in.directory))
        yield PlannedFile(path=SSSD_UNIT_LINK, link_target=SSSD_UNIT_PATH)
    yield from _plan_files(plan.render_totp_files(sign_in))


def _plan_files(files: Mapping[str, str]) -> Iterator[PlannedFile]:
    for path, content in files.items():
        yield PlannedFile(path=path, content=content, mode=f"{plan.MODES[path]:04o}")


def build_sign_in_secrets(sign_in: SignIn) -> Mapping[str, SecretStr]:
    """Return the bind password file, under the name that its WriteSecret action uses."""
    files = plan.render_bind_file(sign_in.directory) if sign_in.directory else {}
    return {BIND_SECRET: SecretStr(content) for content in files.values()}


def plan_sign_in_secret_files(sign_in: SignIn) -> Iterator[WriteSecret]:
    """Yield the action that writes the bind password file."""
    for name in build_sign_in_secrets(sign_in):
        yield WriteSecret(path=plan.BIND_CONF_PATH, secret=name)


def plan_pam_commands(sign_in: SignIn) -> Iterator[RunInTarget]:
    """Yield the command that enables the PAM profiles for the directory and TOTP, if any."""
    profiles = plan.DIRECTORY.profiles if sign_in.directory else ()
    profiles += plan.TOTP.profiles if sign_in.second_factor == "totp" else ()
    if profiles:
        yield RunInTarget(argv=("pam-auth-update", "--enable", *profiles))
