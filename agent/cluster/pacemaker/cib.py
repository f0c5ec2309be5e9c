"""Slipway's records in Pacemaker's cluster information base (CIB).

The CIB is replicated to every member and applies one change at a time. Each record is a property
set of its own. A write's condition is part of its XPath, so test and change are one atomic step.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from xml.etree import ElementTree

from agent.cluster.pacemaker import guard
from agent.cluster.pacemaker.query import SECONDS, run_query
from agent.cluster.store.backend import Condition
from agent.core import schema_version
from agent.core.errors import SlipwayError
from agent.core.process import run

PREFIX = "slipway-"
SAVED = Path("/var/lib/pacemaker/cib/cib.xml")
CRM_CONFIG = f"{guard.QUORATE_CIB}/configuration/crm_config"
# `cibadmin --modify` cannot remove elements. A transaction therefore deletes a record by giving its
# property this name, which no release reads. The reconciler `records` purges it later.
TOMBSTONE = "deleted-slipway-record"
# The conditions are one argument of cibadmin, which Linux limits to 128 KiB, and each of them is a
# search through all records.
MAX_CONDITIONS, MAX_CONDITION_BYTES = 250, 120_000
# Pacemaker keeps a copy of the CIB for each of its last 4000 scheduler runs, and without limit for
# runs with errors. With guest definitions, each copy can take a megabyte.
SCHEDULER_INPUT_LIMITS = {
    "pe-input-series-max": "400",
    "pe-warn-series-max": "200",
    "pe-error-series-max": "200",
}
# By default, a daemon that is 500 messages behind is disconnected, and its node may be fenced. Each
# of at most 8000 probes causes two messages.
LIMITS = SCHEDULER_INPUT_LIMITS | {"cluster-ipc-limit": "20000"}
# Without a delay, a newly elected controller reads the whole CIB once for each entry in a member's
# history. The delay is short, because the controller calls itself idle meanwhile, and because each
# write restarts it.
LIMITS["transition-delay"] = "10ms"


def parse_nvpairs(element: ElementTree.Element, kind: str) -> dict[str, str]:
    """Return an element's nvpairs by name. `kind` is their set, such as "instance_attributes"."""
    pairs = element.iterfind(f"{kind}/nvpair")
    return {pair.get("name", ""): pair.get("value", "") for pair in pairs}


def read_configuration(known: ElementTree.Element | None = None) -> ElementTree.Element:
    """Read the CIB without its status section, which is most of its size. Raises CommandFailed.

    A large configuration is slow to query. If an earlier result, `known`, or the file that
    Pacemaker saves has the live CIB's version, the configuration is therefore taken from there.
    """
    whole = read_root()
    version = parse_version(whole)
    if known is None or parse_version(known) != version:
        known = read_saved(SAVED)
    if known is not None and parse_version(known) == version:
        whole.extend(known.iterfind("configuration"))
    else:
        whole.append(read_section("configuration"))
    return whole


def read_root() -> ElementTree.Element:
    """Read the CIB's root element with its version, but without children. Raises CommandFailed."""
    output = run_query("cibadmin", "--query", "--xpath", "/cib", "--no-children")
    return ElementTree.Element("cib", ElementTree.fromstring(output).attrib)


def read_saved(path: Path) -> ElementTree.Element | None:
    """Read the CIB that Pacemaker has saved on this node's disk, which may be out of date."""
    with suppress(FileNotFoundError, PermissionError, ElementTree.ParseError):
        return ElementTree.parse(path).getroot()
    return None


def parse_version(root: ElementTree.Element) -> tuple[int, int]:
    """Return the version of a CIB's configuration, which grows with each change."""
    return int(root.get("admin_epoch", "0")), int(root.get("epoch", "0"))


def read_section(name: str) -> ElementTree.Element:
    """Read a section of the configuration, such as "resources". Raises CommandFailed."""
    return ElementTree.fromstring(run_query("cibadmin", "--query", "--scope", name))


def read_properties() -> dict[str, str]:
    """Read the cluster properties that are set, by name. Raises CommandFailed."""
    return parse_nvpairs(read_section("crm_config"), "cluster_property_set")


def read_saved_properties(path: Path = SAVED) -> dict[str, str]:
    """Read the cluster properties that Pacemaker has saved on this node's disk, if any."""
    saved = read_saved(path)
    sets = "configuration/crm_config/cluster_property_set"
    return {} if saved is None else parse_nvpairs(saved, sets)


def read_saved_records() -> dict[str, str]:
    """Read the records that Pacemaker has saved on this node's disk. Raises SlipwayError."""
    return extract_records(read_saved_properties())


def limit_scheduler_inputs() -> None:
    """Set the limits that the administrator has not set. Raises SlipwayError."""
    set_missing_properties(LIMITS)


def set_missing_properties(values: Mapping[str, str]) -> None:
    """Set those of these cluster properties that are not set. Raises SlipwayError."""
    missing = sorted(values.keys() - read_properties().keys())
    if not missing:
        return
    update = ElementTree.Element("crm_config")
    options = ElementTree.SubElement(update, "cluster_property_set", id="cib-bootstrap-options")
    for name in missing:
        pair = {"id": f"cib-bootstrap-options-{name}", "name": name}
        ElementTree.SubElement(options, "nvpair", pair, value=values[name])
    guard.run_with_quorum_check(lambda: guard.modify_cib(CRM_CONFIG, update))


def extract_records(properties: Mapping[str, str]) -> dict[str, str]:
    """Extract Slipway's records from all cluster properties. Raises SlipwayError."""
    found = properties.items()
    own = {name.removeprefix(PREFIX): value for name, value in found if name.startswith(PREFIX)}
    own.pop(guard.RING_PROPERTY.removeprefix(PREFIX), None)
    return schema_version.strip_schema_version(own, "the cluster's records")


class Cib:
    """The live CIB. An operation uses it through its `ClusterSnapshot`.

    Every method raises CommandFailed if the CIB is unreachable. Writes pass through the quorum
    guard, and raise its NoQuorumError and OutcomeUnknownError.
    """

    def texts(self) -> dict[str, str]:
        """Return all of Slipway's records by name."""
        return extract_records(read_properties())

    def commit(
        self, changes: Mapping[str, str | None], conditions: Sequence[Condition] = ()
    ) -> bool:
        """Make all changes in one write; None deletes a record.

        Returns False, and changes nothing, unless all conditions are met. Raises SlipwayError if
        the conditions exceed MAX_CONDITIONS or MAX_CONDITION_BYTES.
        """
        xpath, update = _build_conditional_xpath(conditions), ElementTree.Element("crm_config")
        for name, text in changes.items():
            pair = guard.add_property(update, PREFIX + name, text or "")
            if text is None:
                pair.set("name", TOMBSTONE)

        def is_committed() -> bool:
            current = Cib().texts()
            return all(current.get(name) == text for name, text in changes.items())

        return guard.run_with_quorum_check(
            lambda: guard.modify_cib(xpath, update, check=not conditions),
            is_committed,
            self.get_prepared_ring(),
        )

    def create(self, name: str, text: str) -> bool:
        """Create a record. Returns False, and changes nothing, if the name exists.

        If several members create the same name at once, exactly one of them succeeds.
        """
        return self.compare_and_swap(name, None, text)

    def compare_and_swap(self, name: str, expected: str | None, text: str) -> bool:
        """Write a record only if its text is `expected`; None means that it must not exist."""
        return self.commit({name: text}, [Condition(name, expected)])

    def replace(self, name: str, text: str) -> None:
        """Write a record, whether or not it exists."""
        self.commit({name: text})

    def delete(self, name: str, text: str | None = None) -> None:
        """Delete a record if it exists and, where `text` is given, still has that text."""
        xpath = f"{CRM_CONFIG}/{_build_record_xpath(Condition(name, text))}"

        def is_deleted() -> bool:
            current = Cib().texts().get(name)
            return current is None or text not in (None, current)

        argv = ["cibadmin", "--delete", "--xpath", xpath]
        guard.run_with_quorum_check(
            lambda: run(argv, env=guard.UTF8_ARGUMENTS, timeout=SECONDS),
            is_deleted,
            self.get_prepared_ring(),
        )

    def get_prepared_ring(self) -> int | None:
        """Return the membership that the quorum guard has prepared; None if it must ask the CIB."""
        return None


def purge_tombstones() -> None:
    """Remove what transactions have left of deleted records. A failure is ignored."""
    xpath = f"{CRM_CONFIG}/cluster_property_set[nvpair/@name='{TOMBSTONE}']"
    argv = ["cibadmin", "--delete-all", "--force", "--xpath", xpath]
    with suppress(SlipwayError):
        guard.run_with_quorum_check(lambda: run(argv, timeout=SECONDS))


def _build_conditional_xpath(conditions: Sequence[Condition]) -> str:
    xpath = CRM_CONFIG
    for condition in conditions:
        record = _build_record_xpath(condition)
        xpath += f"[not({record})]" if condition.text is None else f"[{record}]"
    if len(conditions) > MAX_CONDITIONS or len(xpath.encode()) > MAX_CONDITION_BYTES:
        raise SlipwayError(
            f"the change was refused because it depends on more than {MAX_CONDITIONS} records "
            f"or {MAX_CONDITION_BYTES} bytes"
        )
    return xpath


def _build_record_xpath(condition: Condition) -> str:
    """Select the record, if it has the condition's text. Without a text, select it in any case."""
    name = _xpath_literal(PREFIX + condition.name)
    test = f"@name={name}"
    if condition.text is not None:
        text = _xpath_literal(condition.text)
        test += f" and starts-with(@value,{text})" if condition.is_prefix else f" and @value={text}"
    return f"cluster_property_set[@id={name}][nvpair[{test}]]"


def _xpath_literal(text: str) -> str:
    """Quote a string for XPath 1.0, which has no escape sequences."""
    if "'" not in text:
        return f"'{text}'"
    return "concat('" + text.replace("'", "',\"'\",'") + "')"
