"""Asks all members for their load, and combines it with what Pacemaker knows."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace

from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import read_section
from agent.core.caller import Role, acting_as, current_caller
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.guest_model import mappings
from agent.guests.placement.load import GuestLoad, NodeLoad, read_node_load
from agent.guests.vm.migration.cpu_model import can_provide_cpu
from agent.ha.placement.planner import Host, Layout, Tenant
from agent.ha.placement.section import read_rules
from agent.ha.placement.state import Placement, read_state
from agent.network.guest_networks.needs import check_network_needs
from agent.runtime.dispatch import router

SILENT = "it does not report its load"
CpuTest = Callable[[str, str], bool]


@dataclass(frozen=True)
class Survey:
    """The layout with the size of every active guest, and the reports of the members."""

    layout: Layout
    reports: Mapping[str, NodeLoad]


def survey_cluster(cluster: ClusterSnapshot) -> Survey:
    """Read the cluster. The caller decides what its user may see of it. Raises SlipwayError."""
    state, caller, reports = read_state(read_rules(cluster), cluster), current_caller(), {}
    with acting_as(replace(caller, role=max(caller.role, Role.VIEWER))):
        answers = router.call_in_parallel(read_node_load, Request(), state.layout.hosts)
    for node, answer in answers.items():
        with suppress(SlipwayError, OSError):
            reports[node] = answer.result()
    verdicts: dict[tuple[str, str], bool] = {}

    def has_cpu(node: str, cpu: str) -> bool:
        if (question := (reports[node].processor, cpu)) not in verdicts:
            verdicts[question] = can_provide_cpu(node, cpu)
        return verdicts[question]

    return Survey(
        build_layout(state, reports, read_section(mappings.SECTION, cluster), has_cpu), reports
    )


def build_layout(
    state: Placement, reports: Mapping[str, NodeLoad], mapped: mappings.Mappings, has_cpu: CpuTest
) -> Layout:
    """Combine the reports. `has_cpu(node, cpu)` is asked only about nodes with other CPUs."""

    def find_obstacles(key: str, needs: GuestLoad, own: NodeLoad, node: str) -> Iterator[str]:
        there = reports[node]
        yield from (f"it lacks the storage {x}" for x in needs.storages if x not in there.storages)
        try:
            check_network_needs(key, needs.networks, "it", there.networks)
        except SlipwayError as error:
            yield error.message
        for name in (x for x in needs.mappings if x not in mapped or node not in mapped[x].nodes):
            yield f"it has no device for the mapping {name}"
        if needs.cpu and there.processor != own.processor and not has_cpu(node, needs.cpu):
            yield "it cannot provide the VM's CPU model"

    known = state.layout
    guests = {key: replace(x, memory=0, fixed="it is stopped") for key, x in known.guests.items()}
    for source, report in reports.items():
        for key, needs in report.guests.items():
            old, others = guests.get(key) or Tenant(key), reports.keys() - {source}
            found = {x: next(find_obstacles(key, needs, report, x), "") for x in others}
            barred = {**{node: why for node, why in found.items() if why}, **old.barred}
            fixed = needs.fixed or _find_ha_tie(state, key)
            sizes = needs.memory, needs.busy_cores
            guests[key] = Tenant(key, source, *sizes, barred, old.priorities, fixed)
    hosts = (
        (
            Host(name, reports[name].memory, reports[name].cores, closed=host.closed)
            if name in reports
            else Host(name, closed=host.closed or SILENT)
        )
        for name, host in known.hosts.items()
    )
    return Layout(hosts, guests.values(), known.rules)


def _find_ha_tie(state: Placement, key: str) -> str:
    if key in state.failing_back:
        return "its HA group decides where it runs"
    return "Pacemaker would move other guests with it" if state.list_followers(key) else ""
