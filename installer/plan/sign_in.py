"""Plan [sign-in]: the sssd configuration, sudo rules for directory groups, and PAM."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from pydantic import SecretStr

from agent.core.template import render
from installer.answers.sign_in import Directory, SignIn
from installer.plan.model import PlannedFile, RunInTarget, WriteSecret

SSSD_CONF_PATH = "/etc/sssd/sssd.conf"
# AppArmor lets sssd read this directory. sssd includes only the files that end in .conf.
BIND_CONF_PATH = "/etc/sssd/conf.d/bind.conf"
CA_PATH = "/etc/sssd/conf.d/directory-ca.pem"
SUDOERS_PATH = "/etc/sudoers.d/slipway-directory"
SSHD_CONF_PATH = "/etc/ssh/sshd_config.d/slipway-second-factor.conf"
SSSD_UNIT_PATH = "/usr/lib/systemd/system/sssd.service"
SSSD_UNIT_LINK = "/etc/systemd/system/multi-user.target.wants/sssd.service"
BIND_SECRET = "directory bind"


def plan_sign_in_files(sign_in: SignIn) -> Iterator[PlannedFile]:
    """Yield the configuration files, except the one with the bind password."""
    if sign_in.directory:
        yield from _directory_files(sign_in.directory)
    if sign_in.second_factor == "totp":
        yield PlannedFile(path=SSHD_CONF_PATH, content=render(f"node{SSHD_CONF_PATH}"))


def _directory_files(directory: Directory) -> Iterator[PlannedFile]:
    content = render(f"node{SSSD_CONF_PATH}", directory=directory, ca=CA_PATH)
    yield PlannedFile(path=SSSD_CONF_PATH, content=content, mode="0600")
    if directory.ca:
        yield PlannedFile(path=CA_PATH, content=directory.ca)
    content = render(f"node{SUDOERS_PATH}", directory=directory)
    yield PlannedFile(path=SUDOERS_PATH, content=content, mode="0440")
    yield PlannedFile(path=SSSD_UNIT_LINK, link_target=SSSD_UNIT_PATH)


def build_sign_in_secrets(sign_in: SignIn) -> Mapping[str, SecretStr]:
    """Return the bind password file, under the name that its WriteSecret action uses."""
    if sign_in.directory is None or sign_in.directory.bind_password is None:
        return {}
    password = sign_in.directory.bind_password.get_secret_value()
    return {BIND_SECRET: SecretStr(render(f"node{BIND_CONF_PATH}", password=password))}


def plan_sign_in_secret_files(sign_in: SignIn) -> Iterator[WriteSecret]:
    """Yield the action that writes the bind password file."""
    for name in build_sign_in_secrets(sign_in):
        yield WriteSecret(path=BIND_CONF_PATH, secret=name)


def plan_pam_commands(sign_in: SignIn) -> Iterator[RunInTarget]:
    """Yield the command that enables the PAM profiles for the directory and TOTP, if any."""
    profiles = ["sss", "mkhomedir"] if sign_in.directory else []
    profiles += ["slipway-second-factor"] if sign_in.second_factor == "totp" else []
    if profiles:
        yield RunInTarget(argv=("pam-auth-update", "--enable", *profiles))
