"""Render the files of the login settings, for the installer and the agent, and parse them."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from pydantic import ValidationError

from agent.access.sign_in.model import ClusterSignIn, Directory, SignIn
from agent.core.template import render

SSSD_CONF_PATH = "/etc/sssd/sssd.conf"
# AppArmor lets sssd read this directory. sssd includes only the files that end in .conf.
BIND_CONF_PATH = "/etc/sssd/conf.d/bind.conf"
CA_PATH = "/etc/sssd/conf.d/directory-ca.pem"
SUDOERS_PATH = "/etc/sudoers.d/slipway-directory"
SSHD_CONF_PATH = "/etc/ssh/sshd_config.d/slipway-second-factor.conf"
MODES = {
    SSSD_CONF_PATH: 0o600,
    BIND_CONF_PATH: 0o600,
    CA_PATH: 0o644,
    SUDOERS_PATH: 0o440,
    SSHD_CONF_PATH: 0o644,
}
KINDS = {"rfc2307": "ldap", "rfc2307bis": "ldap-rfc2307bis", "ad": "ad"}
# The last word of each role's sudo rule.
RULE_ENDINGS = {"viewers": "SLIPWAY_LOOK", "operators": "SLIPWAY_OPERATE", "administrators": "ALL"}
# In sudoers, "#include" and "#1000" are not comments.
COMMENT = re.compile(r"^[ \t]*#( .*)?$", re.MULTILINE)
CACHE_TIMEOUT = re.compile(r"^entry_cache_user_timeout = .*$", re.MULTILINE)


@dataclass(frozen=True)
class Feature:
    """A part of the login settings that is enabled or disabled as a whole.

    Attributes:
        paths: Its files. The first is one that no other software would create.
        profiles: Its profiles for pam-auth-update.
        pam_text: A text that PAM's common-auth has while the profiles are enabled.
    """

    name: str
    paths: tuple[str, ...]
    profiles: tuple[str, ...]
    pam_text: str


DIRECTORY = Feature(
    "directory",
    (SUDOERS_PATH, CA_PATH, BIND_CONF_PATH, SSSD_CONF_PATH),
    ("sss", "mkhomedir"),
    "pam_sss.so",
)
TOTP = Feature(
    "second-factor", (SSHD_CONF_PATH,), ("slipway-second-factor",), "/slipway/second-factor/"
)
# Rejects the local accounts that TOTP alone lets in with a password, because they have no secret.
ENROLLED_ONLY = Feature("second-factor", (), ("slipway-enrolled-only",), "/second-factor/$PAM_USER")


def render_directory_files(directory: Directory) -> dict[str, str]:
    """Render the directory's files, except the one with the bind password."""
    files = {SSSD_CONF_PATH: render(f"agent{SSSD_CONF_PATH}", directory=directory, ca=CA_PATH)}
    if directory.ca:
        files[CA_PATH] = directory.ca
    return files | {SUDOERS_PATH: render(f"agent{SUDOERS_PATH}", directory=directory)}


def render_bind_file(directory: Directory) -> dict[str, str]:
    """Render the file with the bind password, if there is one. Raises SlipwayError."""
    if directory.bind_password is None:
        return {}
    password = directory.bind_password.get_secret_value()
    return {BIND_CONF_PATH: render(f"agent{BIND_CONF_PATH}", password=password)}


def render_totp_files(sign_in: SignIn) -> dict[str, str]:
    """Render the files of two-factor authentication, if it is enabled."""
    is_enabled = sign_in.second_factor == "totp"
    return {SSHD_CONF_PATH: render(f"agent{SSHD_CONF_PATH}")} if is_enabled else {}


def digest_files(files: Mapping[str, str]) -> dict[str, str]:
    """Return a digest of each file that ignores comments, which differ between releases."""
    lines = {path: filter(None, COMMENT.sub("", x).splitlines()) for path, x in files.items()}
    return {path: hashlib.sha256(repr(list(x)).encode()).hexdigest() for path, x in lines.items()}


def digest_without_cache_timeout(files: Mapping[str, str]) -> dict[str, str]:
    """Return the digests of rendered files in the format without SSSD's cache timeout."""
    return digest_files({path: CACHE_TIMEOUT.sub("", text) for path, text in files.items()})


def parse_directory_files(files: Mapping[str, str]) -> Directory | None:
    """Return the settings that render to these files, or None if no settings do."""
    text = f"{files.get(SSSD_CONF_PATH, '')}\n{files.get(BIND_CONF_PATH, '')}"
    options = dict(re.findall(r"^(\w+) = (.*)$", text, re.MULTILINE))
    rules = re.findall(r'^"%(.*)" .* (\S+)$', files.get(SUDOERS_PATH, ""), re.MULTILINE)
    table = {
        "kind": KINDS.get(options.get("ldap_schema", "")),
        "uri": options.get("ldap_uri", "").split(", "),
        "base": options.get("ldap_search_base"),
        "bind-dn": options.get("ldap_default_bind_dn"),
        "bind-password": options.get("ldap_default_authtok"),
        "ca": files.get(CA_PATH),
        **{role: [x for x, end in rules if end == word] for role, word in RULE_ENDINGS.items()},
    }
    try:
        directory = Directory.model_validate(table)
    except ValidationError:
        return None
    rendered = render_directory_files(directory) | render_bind_file(directory)
    known = (digest_files(rendered), digest_without_cache_timeout(rendered))
    return directory if digest_files(files) in known else None


def merge_settings(
    value: ClusterSignIn, node: str, own: SignIn, members: Collection[str]
) -> ClusterSignIn:
    """Add a node's own settings without changing those of another member.

    They become the common settings only when every member has brought the same ones.
    """
    if own in (SignIn(), value.for_node(node)):
        return value
    nodes = value.nodes | {node: own}
    if all(nodes.get(each) == own for each in members):
        return ClusterSignIn(second_factor=own.second_factor, directory=own.directory)
    return value.model_copy(update={"nodes": nodes})
