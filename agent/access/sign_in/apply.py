"""Make this node's sssd, sudo, sshd and PAM match the login settings.

No setting can lock out root on the console: PAM tries local accounts first and asks for no code
there, and a profile is enabled only if its module is installed.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from agent.access.sign_in import enrolment, owned_files, plan, query
from agent.access.sign_in.model import SignIn
from agent.access.sign_in.plan import DIRECTORY, ENROLLED_ONLY, TOTP, Feature
from agent.core.errors import SlipwayError, TransientError
from agent.core.lock import file_lock
from agent.core.process import run
from agent.node import stack

SSSD_STATE_PATH = "/var/lib/sss"
PAM_LOCK_PATH = "/run/slipway/pam.lock"
SECONDS = 120


def apply_settings(settings: SignIn) -> list[str]:
    """Apply the settings, and return the problems. Raises SlipwayError or OSError."""
    installed = stack.load_installed()
    if installed and not installed.has_role(stack.SIGN_IN):
        return [] if settings == SignIn() else [f"this node's stack lacks the role {stack.SIGN_IN}"]
    # Directory users must never be let in without a code that the settings require.
    is_totp_first = settings.second_factor == "totp"
    problems = []
    for step in (_apply_totp, _apply_directory)[:: 1 if is_totp_first else -1]:
        try:
            with file_lock(query.locate(PAM_LOCK_PATH)):
                step(settings)
        except SlipwayError as error:
            problems.append(" ".join(str(error).split()))
            if is_totp_first and settings.directory and not query.is_enabled_in_pam(TOTP):
                break
    return problems


def require_enrolment() -> None:
    """With TOTP, make PAM reject the passwords of accounts without a secret.

    That stays until TOTP is disabled. Raises TransientError while it would lock out all
    administrators, and other SlipwayErrors or OSError.
    """
    with file_lock(query.locate(PAM_LOCK_PATH)):
        is_slipways = query.locate(TOTP.paths[0]).exists() and query.is_enabled_in_pam(TOTP)
        if not is_slipways or query.is_enabled_in_pam(ENROLLED_ONLY):
            return
        if enrolment.has_remote_administrator():
            _switch_pam(ENROLLED_ONLY, enable=True)
        elif users := enrolment.list_unenrolled():
            raise TransientError(
                f"{', '.join(users)} can log in without a TOTP code until an administrator is "
                "enrolled or has an SSH key",
                hint="Run: slipway sign-in enrol USER",
            )


def _apply_totp(settings: SignIn) -> None:
    def change_files(wanted: Mapping[str, str]) -> None:
        owned_files.replace_files(TOTP, wanted)
        run(["systemctl", "try-reload-or-restart", "ssh.service"], timeout=SECONDS)

    _apply_feature(TOTP, plan.render_totp_files(settings), change_files)


def _apply_directory(settings: SignIn) -> None:
    def change_files(wanted: Mapping[str, str]) -> None:
        owned_files.replace_files(DIRECTORY, wanted)
        run(["systemctl", "stop", "sssd.service"], timeout=SECONDS)
        # The caches hold the previous directory's accounts. The database cannot change its ID
        # mapping, and programs read the files in mc for five minutes even if sssd is stopped.
        state = query.locate(SSSD_STATE_PATH)
        for cache in (*state.glob("db/*_directory.ldb"), *state.glob("mc/*")):
            cache.unlink()
        run(["systemctl", "reset-failed", "sssd.service"], check=False, timeout=SECONDS)
        action = "enable" if wanted else "disable"
        run(["systemctl", action, "--now", "sssd.service"], timeout=SECONDS)

    files: dict[str, str] = {}
    if settings.directory:
        files = plan.render_directory_files(settings.directory)
        files |= plan.render_bind_file(settings.directory)
    _apply_feature(DIRECTORY, files, change_files)


def _apply_feature(
    feature: Feature, wanted: Mapping[str, str], change_files: Callable[[Mapping[str, str]], None]
) -> None:
    """PAM uses a feature only while its files and its service are in place."""
    is_slipways = owned_files.read_ownership(feature).digests
    if not (wanted or is_slipways or query.locate(feature.paths[0]).exists()):
        # An adopted Debian may have its own sssd.
        return
    with owned_files.claim_files(feature, wanted) as must_change:
        if not wanted:
            for each in (ENROLLED_ONLY, TOTP) if feature is TOTP else (feature,):
                _switch_pam(each, enable=False)
        if must_change:
            change_files(wanted)
        if wanted:
            _switch_pam(feature, enable=True)


def _switch_pam(feature: Feature, *, enable: bool) -> None:
    if query.is_enabled_in_pam(feature) == enable:
        return
    argv = ["pam-auth-update", "--enable" if enable else "--disable", *feature.profiles]
    run(argv, timeout=SECONDS)
    # pam-auth-update also succeeds if it leaves manually changed files alone.
    if query.is_enabled_in_pam(feature) != enable:
        raise SlipwayError(
            f"the setting {feature.name} is not applied, because /etc/pam.d/common-* has manual "
            "changes",
            hint=f"To discard them, run: {' '.join(argv)} --force",
        )
