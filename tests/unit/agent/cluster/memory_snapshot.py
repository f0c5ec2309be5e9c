"""A snapshot of a cluster whose records are in memory."""

from functools import cached_property
from xml.etree.ElementTree import Element, SubElement

from agent.cluster.pacemaker import guard
from agent.cluster.snapshot import ClusterSnapshot
from agent.ownership.keys import definition_copy_path


class MemorySnapshot(ClusterSnapshot):
    """managed: the HA-managed guests' keys; ring: the last write's; root: the CIB's attributes."""

    def __init__(self, store, managed=(), ring=None, root=None):
        super().__init__()
        self.store, self.managed, self.ring, self.root = store, managed, ring, root or {}

    @cached_property
    def configuration(self):
        self._records = self.store.texts()
        root = Element("cib", self.root)
        sections = SubElement(root, "configuration")
        if self.ring is not None:
            guard.add_property(
                SubElement(sections, "crm_config"), guard.RING_PROPERTY, f"{self.ring}"
            )
        resources = SubElement(sections, "resources")
        for key in self.managed:
            values = SubElement(SubElement(resources, "primitive", id=key), "instance_attributes")
            SubElement(values, "nvpair", name="config", value=str(definition_copy_path(key)))
        return root

    def texts(self):
        assert self.configuration is not None
        return self._records

    def commit(self, changes, conditions=()):
        self.refresh()
        return self.store.commit(changes, conditions)
