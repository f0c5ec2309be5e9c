"""The same for Prometheus: a file that its node exporter reads, where that is installed."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from agent.core.files import write_atomically
from agent.overview.model import Answer, Overview
from agent.overview.problems import value

# Debian's prometheus-node-exporter reads what ends with .prom there.
PATH = Path("/var/lib/prometheus/node-exporter/slipway.prom")


def write(found: Overview, path: Path = PATH) -> None:
    """Replace the file. Raises OSError."""
    if path.parent.is_dir():
        write_atomically(path, text(found))


def remove(path: Path = PATH) -> None:
    """Another member speaks: each figure is told once. Raises OSError."""
    path.unlink(missing_ok=True)


def text(found: Overview) -> str:
    """In Prometheus' text format."""
    lines = []
    for problem in found.problems:
        about = {"name": problem.name, "node": problem.node, "level": problem.level}
        lines.append(_line("problem", 1, **about))
    if state := value(found.cluster, "cluster"):
        lines.append(_line("quorate", state["quorum"]["quorate"]))
        lines.append(_line("nodes_that_may_fail", state["quorum"]["may_fail"]))
    for node, answer in found.nodes.items():
        lines.append(_line("up", not answer.error, node=node))
        lines += _of_node(node, answer)
    return "".join(f"{line}\n" for line in dict.fromkeys(lines))


def _of_node(node: str, answer: Answer) -> Iterator[str]:
    if answer.error:
        return
    for storage in (value(answer, "storages") or {}).get("storages", ()):
        about = {"node": node, "storage": storage["name"]}
        yield _line("storage_used_bytes", storage["used_bytes"], **about)
        yield _line("storage_capacity_bytes", storage["capacity_bytes"], **about)
    for guest in (value(answer, "guests") or {}).get("guests", ()):
        about = {"node": node, "guest": guest["name"], "kind": guest["kind"]}
        yield _line("guest_running", guest["state"] == "running", **about)


def _line(name: str, number: Any, /, **labels: str) -> str:
    pairs = ",".join(f'{key}="{_escaped(text)}"' for key, text in labels.items())
    return f"slipway_{name}{{{pairs}}} {int(number)}"


def _escaped(text: str) -> str:
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
