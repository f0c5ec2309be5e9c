"""Parse crm_mon's view of the cluster: nodes, controller, resources and fencing history."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from xml.etree import ElementTree

from agent.cluster.pacemaker.query import run_query
from agent.core.errors import CommandFailed, CommandTimeout

# Pacemaker starts right after Corosync.
START_SECONDS = 120.0


@dataclass(frozen=True)
class NodeState:
    """A node as the designated controller sees it. An `unclean` node must be fenced."""

    name: str
    online: bool
    unclean: bool
    standby: bool
    pending: bool

    @property
    def has_joined(self) -> bool:
        """Pacemaker runs on it. crm_mon calls a node online as soon as Corosync does."""
        return self.online and not (self.pending or self.unclean)


@dataclass(frozen=True)
class FencingEvent:
    """A fencing event. `status` is "success", "failed" or "pending"."""

    target: str
    action: str
    status: str
    completed: str


@dataclass(frozen=True)
class ResourceState:
    """A Pacemaker resource. `state` is its role, its pending action, or "failed".

    `node` is empty if the resource runs nowhere.
    """

    id: str
    active: bool
    state: str
    node: str


@dataclass(frozen=True)
class PacemakerView:
    """A snapshot of the cluster.

    `controller` is empty while no designated controller is elected. `resources` has the active
    ones, except fence devices, which have no state to lose.
    """

    quorate: bool
    controller: str
    nodes: tuple[NodeState, ...]
    resources: tuple[str, ...]
    fenced: tuple[FencingEvent, ...]

    @property
    def online(self) -> tuple[str, ...]:
        """The names of the nodes that have fully joined."""
        return tuple(node.name for node in self.nodes if node.has_joined)


def read_pacemaker() -> PacemakerView | None:
    """Return Pacemaker's view of the cluster, or None if Pacemaker is not running here."""
    try:
        return parse_status(read_status_xml())
    except (CommandFailed, CommandTimeout):
        return None


def mark_corosync_only_nodes_offline(view: PacemakerView, now: float) -> PacemakerView:
    """Mark nodes that run Corosync but not Pacemaker as offline.

    crm_mon reports them as pending indefinitely. `now` is seconds since 1970. Raises CommandFailed.
    """
    if not any(node.pending for node in view.nodes):
        return view
    gone = find_nodes_without_pacemaker(
        run_query("cibadmin", "--query", "--xpath", "//node_state", "--no-children"), now
    )
    nodes = (
        replace(node, online=False, pending=False) if node.pending and node.name in gone else node
        for node in view.nodes
    )
    return replace(view, nodes=tuple(nodes))


def find_nodes_without_pacemaker(states: str, now: float) -> frozenset[str]:
    """Return the nodes whose Pacemaker has had time to start but has not.

    `states` is the XML of the CIB's node_state elements, which record since when Corosync and
    Pacemaker have seen each node.
    """
    return frozenset(
        node.get("uname", "")
        for node in ElementTree.fromstring(states).iter("node_state")
        if node.get("crmd") == "0" and 0 < int(node.get("in_ccm", "0")) < now - START_SECONDS
    )


def find_recently_fenced(view: PacemakerView, now: datetime) -> tuple[str, ...]:
    """Return the nodes that were fenced in the last 24 hours."""
    done = (event for event in view.fenced if event.status == "success" and event.completed)
    since = now - timedelta(days=1)
    return tuple(
        sorted({event.target for event in done if datetime.fromisoformat(event.completed) > since})
    )


def is_being_fenced(node: str) -> bool:
    """Return whether a fencing action for this node is pending."""
    view = read_pacemaker()
    events = view.fenced if view else ()
    return any(event.target == node and event.status == "pending" for event in events)


def read_status_xml() -> str:
    """crm_mon's XML, stopped resources included. Raises CommandFailed, CommandTimeout."""
    return run_query("crm_mon", "--one-shot", "--output-as=xml", "--inactive")


def parse_status(xml: str) -> PacemakerView:
    """Parse crm_mon's XML."""
    return parse_view(ElementTree.fromstring(xml))


def parse_view(root: ElementTree.Element) -> PacemakerView:
    """Summarize crm_mon's report."""
    controller = root.find("summary/current_dc")
    devices = {
        x.get("id") for x in root.iter("resource") if "stonith:" in x.get("resource_agent", "")
    }
    leads = controller is not None and controller.get("present") == "true"
    return PacemakerView(
        quorate=leads and controller is not None and controller.get("with_quorum") == "true",
        controller=controller.get("name", "") if leads and controller is not None else "",
        nodes=parse_nodes(root),
        resources=tuple(
            each.id for each in parse_resources(root) if each.active and each.id not in devices
        ),
        fenced=tuple(_fenced(event) for event in root.iterfind("fence_history/fence_event")),
    )


def parse_nodes(root: ElementTree.Element) -> tuple[NodeState, ...]:
    """The nodes in crm_mon's XML."""
    return tuple(map(_node, root.iterfind("nodes/node")))


def parse_resources(root: ElementTree.Element) -> tuple[ResourceState, ...]:
    """The resources in crm_mon's XML."""
    return tuple(map(_resource, root.iter("resource")))


def parse_failed_starts(root: ElementTree.Element) -> set[str]:
    """The resources that run nowhere, and whose failures have barred them from a node."""
    barred = (
        each
        for each in root.iterfind("node_history/node/resource_history[@fail-count]")
        if 0 < int(each.get("migration-threshold", "0")) <= int(each.attrib["fail-count"])
    )
    active = root.iterfind(".//resource[@active='true']")
    return {each.get("id", "") for each in barred} - {each.get("id", "") for each in active}


def _resource(resource: ElementTree.Element) -> ResourceState:
    node = resource.find("node")
    failed = "true" in (resource.get("failed"), resource.get("blocked"))
    # The first check after each start or migration is pending too, but changes nothing.
    pending = resource.get("pending", "").removeprefix("Monitoring")
    doing = pending or resource.get("role") or "unknown"
    return ResourceState(
        id=resource.get("id", ""),
        active=resource.get("active") == "true",
        state="failed" if failed else doing.lower(),
        node="" if node is None else node.get("name", ""),
    )


def _node(node: ElementTree.Element) -> NodeState:
    return NodeState(
        name=node.get("name", ""),
        online=node.get("online") == "true",
        unclean=node.get("unclean") == "true",
        standby=node.get("standby") == "true",
        pending=node.get("pending") == "true",
    )


def _fenced(event: ElementTree.Element) -> FencingEvent:
    return FencingEvent(
        target=event.get("target", ""),
        action=event.get("action", ""),
        status=event.get("status", ""),
        completed=event.get("completed", ""),
    )
