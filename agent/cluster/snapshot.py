"""The cluster's state, as one operation or one run of a reconciler sees it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cached_property
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

from agent.cluster.pacemaker import cib, crm_mon, guard
from agent.cluster.pacemaker.crm_mon import PacemakerView
from agent.cluster.store.backend import Condition
from agent.core.errors import CommandFailed, CommandTimeout, ErrorCode, SlipwayError


class ClusterSnapshot(cib.Cib):
    """Reads each part of the cluster's state once, when it is first needed.

    It is also a record store, whose records include its own writes. After a write that was refused
    or has failed, it reads again. Any other change needs `refresh`: call it after taking a lock,
    after a wait, and after changing the cluster in another way. Callers must not modify its parts.

    Reading raises CommandFailed if Pacemaker does not run, and CommandTimeout.
    """

    def __init__(self) -> None:
        self._known: Element | None = None

    @cached_property
    def configuration(self) -> Element:
        """The CIB without its status section."""
        self._known = cib.read_configuration(self._known)
        return self._known

    @cached_property
    def properties(self) -> Mapping[str, str]:
        """The cluster properties that are set, by name. Use `texts` for Slipway's records."""
        return cib.parse_nvpairs(self.get_section("crm_config"), "cluster_property_set")

    @cached_property
    def status(self) -> Element:
        """crm_mon's report, with stopped resources. It costs a run of Pacemaker's scheduler."""
        return ElementTree.fromstring(crm_mon.read_status_xml())

    @cached_property
    def view(self) -> PacemakerView | None:
        """The summary of `status`; None if Pacemaker does not answer."""
        try:
            return crm_mon.parse_view(self.status)
        except (CommandFailed, CommandTimeout):
            return None

    @cached_property
    def _records(self) -> dict[str, str]:
        return cib.extract_records(self.properties)

    @property
    def is_read(self) -> bool:
        """Whether the configuration has been read since the last `refresh`."""
        return "configuration" in vars(self)

    def get_section(self, name: str) -> Element:
        """Return a section of the configuration, such as "resources"."""
        found = self.configuration.find(f"configuration/{name}")
        return Element(name) if found is None else found

    def require_quorum(self) -> None:
        """Raise SlipwayError unless both Corosync and Pacemaker report quorum."""
        try:
            # Without a dc-uuid, this is still the CIB from before a restart, with its old owners.
            root = self.configuration
            has_flag = bool(root.get("dc-uuid")) and root.get("have-quorum") != "0"
            membership = guard.read_membership()
        except (CommandFailed, CommandTimeout):
            has_flag, membership = False, None
        if not (membership and membership.quorate and has_flag):
            unknown = "Pacemaker does not answer on this node, so the quorum is unknown"
            raise SlipwayError(
                "this node is in no cluster with quorum" if membership else unknown,
                hint="slipway cluster status",
                code=ErrorCode.NO_QUORUM,
            )

    def is_of_this_membership(self) -> bool:
        """Return whether the CIB was written in the current membership, which has quorum.

        This node has then joined. False proves nothing; `view` decides that at a higher cost.
        """
        try:
            root = self.configuration
            # After a restart, Pacemaker loads the saved CIB without its dc-uuid.
            ring = guard.parse_prepared_ring(root) if root.get("dc-uuid") else None
            return ring is not None and guard.read_membership() == guard.Membership(ring, True)
        except (CommandFailed, CommandTimeout):
            return False

    def refresh(self) -> None:
        """Read each part again when it is next needed."""
        for name in ("configuration", "properties", "status", "view", "_records"):
            vars(self).pop(name, None)

    def texts(self) -> dict[str, str]:
        """Return all of Slipway's records by name."""
        return self._records

    def commit(
        self, changes: Mapping[str, str | None], conditions: Sequence[Condition] = ()
    ) -> bool:
        """Make all changes in one write; see `Cib.commit`."""
        before, committed = vars(self).get("_records"), False
        try:
            committed = super().commit(changes, conditions)
        finally:
            if not committed:
                self.refresh()
        if committed and before is not None:
            merged = {**before, **changes}.items()
            self._records = {name: text for name, text in merged if text is not None}
        elif committed:
            self.refresh()
        return committed

    def delete(self, name: str, text: str | None = None) -> None:
        """Delete a record; see `Cib.delete`. Only a new reading shows whether its text matched."""
        try:
            super().delete(name, text)
        finally:
            self.refresh()

    def get_prepared_ring(self) -> int | None:
        """Return the membership that the quorum guard has prepared, if that was read already."""
        return None if self._known is None else guard.parse_prepared_ring(self._known)
