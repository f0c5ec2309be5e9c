"""Reads the site file's BMCs, and checks that each controls a server that its table matches."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from urllib.parse import urlsplit

from pydantic import SecretStr

from agent.bmc.model import Bmc, Identity, WrongServerError
from agent.commands.input_files import read_password_file
from agent.core.errors import SlipwayError
from agent.core.key_positions import KeyPath
from image.serve.facts import MachineFacts
from image.serve.load_site import LoadedSite, convert_to_site_error
from image.serve.match import WILDCARD, evaluate_match
from image.serve.netboot_scripts import WORD
from image.serve.site import Match, Scope, SiteBmc
from installer.answers.problems import KeyValidationProblem


@dataclass(frozen=True)
class Target:
    """A BMC of the site file. `name` is that of its [[machines]] table, or else its host.

    Attributes:
        has_own_serial: Its table names a serial number, which no other table does.
    """

    name: str
    bmc: Bmc
    settings: SiteBmc
    match: Match
    has_own_serial: bool = False

    def get_exact(self, kind: str) -> str:
        """Return the table's "mac", "serial" or "uuid", unless it has a wildcard."""
        pattern = getattr(self.match, kind) or ""
        return "" if WILDCARD.search(pattern) else pattern

    @property
    def mac(self) -> str:
        """The MAC address that the table names, or ""."""
        return self.get_exact("mac").lower().replace("-", ":")

    def check(self, found: Identity) -> None:
        """Raise WrongServerError unless what the BMC reports satisfies the table's `match`."""
        kinds = [x for x in ("serial", "uuid") if getattr(self.match, x) and getattr(found, x)]
        # A BMC may not list the NICs of added cards.
        is_named = (self.get_exact("uuid") and found.uuid) or (self.has_own_serial and found.serial)
        if self.match.mac and found.macs and not is_named:
            kinds.append("mac")
        known = {kind: getattr(self.match, kind) for kind in kinds}
        facts = MachineFacts(found.macs, found.serial, found.uuid)
        if not (known and evaluate_match(Match(**known), facts)):
            wanted = self.match.model_dump(exclude_defaults=True).items()
            error = WrongServerError(self.bmc, found, ", ".join(f"{x} {y}" for x, y in wanted))
            advice = "Check the BMC's address, and the spelling of `match`."
            error.hint = advice if known else "Add a value that the BMC reports to `match`."
            raise error


def read_targets(loaded: LoadedSite) -> list[Target]:
    """Return the site's BMCs with their passwords. Raises SiteError."""
    targets, problems, urls = [], [], set[str]()
    passwords: dict[object, SecretStr] = {}
    defaults = loaded.site.bmc.model_dump(exclude_unset=True)
    for path, name, scope, given in _list_tables(loaded):
        settings = SiteBmc(**defaults | given.model_dump(exclude_unset=True))
        reasons = list(_list_mistakes(settings, scope.match))
        reasons += ["names the same BMC as another table"] if settings.url in urls else []
        urls.add(settings.url)
        if (file := settings.password_file) and file not in passwords:
            try:
                passwords[file] = SecretStr(read_password_file(loaded.resolve(file)))
            except SlipwayError as error:
                reasons.append(f"cannot use its password file {file}: {error.message}")
        password = passwords.get(file)
        if password is not None and not (password and password.get_secret_value().isprintable()):
            reasons.append(f"needs exactly one line in its password file {file}")
        problems += [KeyValidationProblem(path, reason) for reason in reasons]
        if not reasons:
            values = settings.model_dump(include={"url", "fingerprint", "username"})
            targets.append(Target(name, Bmc(**values, password=password), settings, scope.match))
    if problems:
        raise convert_to_site_error(loaded.document.error(problems), loaded.path)
    serials = Counter(each.get_exact("serial") for each in targets)
    own = {serial for serial, count in serials.items() if serial and count == 1}
    return [replace(x, has_own_serial=x.get_exact("serial") in own) for x in targets]


def _list_tables(loaded: LoadedSite) -> Iterator[tuple[KeyPath, str, Scope, SiteBmc]]:
    for number, machine in enumerate(loaded.site.machines):
        if machine.bmc:
            yield ("machines", number, "bmc"), machine.name, machine, machine.bmc
    for number, group in enumerate(loaded.site.groups):
        for place, bmc in enumerate(group.bmcs):
            parts = urlsplit(bmc.url)
            name = parts.netloc + parts.path.removeprefix("/redfish/v1/Systems")
            yield ("groups", number, "bmcs", place), name, group, bmc


def _list_mistakes(settings: SiteBmc, match: Match) -> Iterator[str]:
    if not (settings.username and settings.password_file):
        yield "needs username and password-file, here or in the site's [bmc] table"
    if not (match.serial or match.uuid or (match.mac and not settings.is_ipmi)):
        keys = "serial or uuid" if settings.is_ipmi else "serial, uuid or mac"
        yield f"cannot be verified, because its table's match has no {keys}"
    if settings.is_ipmi and settings.boot == "media":
        yield "uses IPMI, which has no virtual media"
    for word in settings.kernel_parameters:
        if not WORD.fullmatch(word):
            yield f'has the kernel parameter "{word}", with a space or another special character'
