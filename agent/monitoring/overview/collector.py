"""Collects the sections of a node's report, so that one that fails or hangs affects only itself."""

from __future__ import annotations

import traceback
from collections.abc import Collection, Iterable, Mapping
from functools import partial

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.core.obstacle import describe_error_with_remedy
from agent.core.progress import listening
from agent.monitoring.background import Reading
from agent.monitoring.overview.model import ReportSection
from agent.monitoring.overview.sections import Section

# pcs alone can take ten seconds on an overloaded server.
SECTION_TIMEOUT = 30.0


def collect_in_parallel(
    sections: Mapping[str, Section], together: Collection[str], seconds: float = SECTION_TIMEOUT
) -> dict[str, ReportSection]:
    """Read the sections from one snapshot, and abandon those that take longer than `seconds`.

    Those in `together` are read one after another. Only short-lived processes may use this.
    """
    cluster, parts = ClusterSnapshot(), dict[str, ReportSection]()

    def read(names: Iterable[str]) -> None:
        for name in names:
            parts[name] = _read(sections[name], cluster)

    groups = ([x for x in sections if x in together], *([x] for x in sections if x not in together))
    # An operation's warnings would fill the journal, as reports are read every few seconds.
    with listening(lambda _message: None):
        for reading in [Reading(partial(read, names), seconds) for names in groups]:
            reading.wait()
    late = f"timed out after {seconds:g} seconds"
    return {
        name: parts.get(name) or ReportSection(error=f"{each.command} {late}")
        for name, each in sections.items()
    }


def collect_in_order(
    sections: Mapping[str, Section], cluster: ClusterSnapshot
) -> dict[str, ReportSection]:
    """Read the sections without a time limit, for a daemon that waits for them anyway."""
    with listening(lambda _message: None):
        return {name: _read(section, cluster) for name, section in sections.items()}


def _read(section: Section, cluster: ClusterSnapshot) -> ReportSection:
    try:
        return section.read(cluster)
    except (SlipwayError, OSError) as error:
        return ReportSection(error=str(error), obstacle=describe_error_with_remedy(error))
    except Exception:
        traceback.print_exc()
        return ReportSection(error=f"{section.command} failed; see: journalctl -b -u slipway-api")
