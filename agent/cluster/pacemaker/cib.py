"""Slipway's records in Pacemaker's cluster information base (CIB).

The CIB is replicated to every member and applies one change at a time. Each record is a property
set of its own. A write's condition is part of its XPath, so test and change are one atomic step.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from xml.etree import ElementTree

from agent.cluster.pacemaker import guard
from agent.cluster.pacemaker.query import SECONDS, is_caching, run_query
from agent.core import schema_version
from agent.core.process import run

PREFIX = "slipway-"
CRM_CONFIG = f"{guard.QUORATE_CIB}/configuration/crm_config"


def parse_nvpairs(element: ElementTree.Element, kind: str) -> dict[str, str]:
    """Return an element's nvpairs by name. `kind` is their set, such as "instance_attributes"."""
    pairs = element.iterfind(f"{kind}/nvpair")
    return {pair.get("name", ""): pair.get("value", "") for pair in pairs}


def read_configuration() -> ElementTree.Element:
    """Read the CIB without its status section, which is most of its size. Raises CommandFailed."""
    whole = ElementTree.Element("cib")
    output = run_query("cibadmin", "--query", "--scope", "configuration")
    whole.append(ElementTree.fromstring(output))
    return whole


def read_section(name: str) -> ElementTree.Element:
    """Read a section of the configuration, such as "resources". Raises CommandFailed."""
    if is_caching():
        found = read_configuration().find(f"configuration/{name}")
        return ElementTree.Element(name) if found is None else found
    return ElementTree.fromstring(run_query("cibadmin", "--query", "--scope", name))


def read_properties() -> dict[str, str]:
    """Read the cluster properties that are set, by name. Raises CommandFailed."""
    return parse_nvpairs(read_section("crm_config"), "cluster_property_set")


def extract_records(properties: Mapping[str, str]) -> dict[str, str]:
    """Extract Slipway's records from all cluster properties. Raises SlipwayError."""
    found = properties.items()
    own = {name.removeprefix(PREFIX): value for name, value in found if name.startswith(PREFIX)}
    own.pop(guard.RING_PROPERTY.removeprefix(PREFIX), None)
    return schema_version.strip_schema_version(own, "the cluster's records")


@dataclass(frozen=True)
class Cib:
    """The live CIB.

    Every method raises CommandFailed if the CIB is unreachable. Writes pass through the quorum
    guard, and raise its NoQuorumError and OutcomeUnknownError.
    """

    def texts(self) -> dict[str, str]:
        """Return all of Slipway's records by name."""
        return extract_records(read_properties())

    def create(self, name: str, text: str) -> bool:
        """Create a record. Returns False, and changes nothing, if the name exists.

        If several members create the same name at once, exactly one of them succeeds.
        """
        return self.compare_and_swap(name, None, text)

    def compare_and_swap(self, name: str, expected: str | None, text: str) -> bool:
        """Write a record only if its text is `expected`; None means that it must not exist.

        The texts themselves are compared, because nodes of 0.2.0 maintain no revision numbers.
        """
        record = _record_xpath(name, expected)
        condition = f"not({record})" if expected is None else record
        return self._write(f"{CRM_CONFIG}[{condition}]", name, text)

    def replace(self, name: str, text: str) -> None:
        """Write a record, whether or not it exists."""
        self._write(CRM_CONFIG, name, text, check=True)

    def delete(self, name: str, text: str | None = None) -> None:
        """Delete a record if it exists and, where `text` is given, still has that text."""
        xpath = f"{CRM_CONFIG}/{_record_xpath(name, text)}"

        def is_deleted() -> bool:
            current = self.texts().get(name)
            return current is None or text not in (None, current)

        argv = ["cibadmin", "--delete", "--xpath", xpath]
        guard.write_cib_with_quorum_check(
            lambda: run(argv, env=guard.UTF8_ARGUMENTS, timeout=SECONDS), is_deleted
        )

    def _write(self, xpath: str, name: str, text: str, *, check: bool = False) -> bool:
        update = ElementTree.Element("crm_config")
        guard.add_property(update, PREFIX + name, text)
        return guard.write_cib_with_quorum_check(
            lambda: guard.modify_cib(xpath, update, check=check),
            lambda: self.texts().get(name) == text,
        )


def _record_xpath(name: str, text: str | None = None) -> str:
    xpath = f"cluster_property_set[@id={_xpath_literal(PREFIX + name)}]"
    return xpath if text is None else f"{xpath}[nvpair/@value={_xpath_literal(text)}]"


def _xpath_literal(text: str) -> str:
    """Quote a string for XPath 1.0, which has no escape sequences."""
    if "'" not in text:
        return f"'{text}'"
    return "concat('" + text.replace("'", "',\"'\",'") + "')"
