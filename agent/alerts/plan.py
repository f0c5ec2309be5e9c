"""What people are told now. Pure, from what is wrong, what they know, and the time."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from agent.alerts.model import Known, Memory, Message
from agent.overview.model import Level, Overview, Problem
from agent.overview.problems import UNEVALUATED

DAY = 86400.0
# Notes are for those who look.
BADNESS: Mapping[Level, int] = {"info": 0, "warning": 1, "danger": 2}


def plan(
    found: Iterable[Problem], unheard: Collection[str], before: Memory, now: float
) -> tuple[Message, Memory]:
    """The message, empty when there is nothing new, and what is known after it.

    unheard: nodes that did not say everything; "" for the cluster. What they told lasts until they
    say otherwise.
    """
    silences = {name: end for name, end in before.silences.items() if end > now}
    wrong = {problem.name: problem for problem in found if BADNESS[problem.level]}
    kept, ended = _of_known(before, wrong, unheard)
    told = {name: problem for name, problem in wrong.items() if not silenced(name, silences)}
    begun = [name for name in told if name not in kept or kept[name].told is None]
    worse = [
        name
        for name in told
        if name not in begun and BADNESS[told[name].level] > BADNESS[kept[name].level]
    ]
    # All that lasts is told again together, once a day.
    heard = [each.told for name, each in kept.items() if name in told and each.told is not None]
    due = bool(heard) and now - min(heard) >= DAY
    again = [name for name in told if due and name not in begun and name not in worse]
    for name, problem in wrong.items():
        since = kept[name].since if name in kept else now
        if name in begun or name in worse or name in again:
            kept[name] = _known(problem, since, now)
        elif name not in kept:
            kept[name] = _known(problem, since, None)
    message = Message(
        begun=tuple(told[name] for name in begun),
        worse=tuple(told[name] for name in worse),
        lasting=tuple(told[name] for name in again),
        ended=tuple(each for name, each in ended.items() if not silenced(name, silences)),
    )
    return message, Memory(known=kept, silences=silences)


def _of_known(
    before: Memory, wrong: Mapping[str, Problem], unheard: Collection[str]
) -> tuple[dict[str, Known], dict[str, Known]]:
    """What lasts of what was known, and what has ended and people had heard of."""
    gone = {
        name: each
        for name, each in before.known.items()
        if name not in wrong and "" not in unheard and each.node not in unheard
    }
    kept = {name: each for name, each in before.known.items() if name not in gone}
    return kept, {name: each for name, each in gone.items() if each.told is not None}


def _known(problem: Problem, since: float, told: float | None) -> Known:
    return Known(level=problem.level, what=problem.what, node=problem.node, since=since, told=told)


def silenced(name: str, silences: Iterable[str]) -> bool:
    """Whether nobody wants to hear of it. A silence of "node1" is one of all that node1 has."""
    return any(f"{name}/".startswith(f"{silence}/") for silence in silences)


def unheard(found: Overview) -> frozenset[str]:
    """Nodes that did not say everything; "" when this is so of the cluster."""
    silent = {
        name
        for name, answer in found.nodes.items()
        if answer.error or any(part.error for part in answer.parts.values())
    }
    silent |= {each.node for each in found.problems if each.name.endswith(UNEVALUATED)}
    parts = found.cluster.parts.values()
    if found.cluster.error or not found.alone and any(part.error for part in parts):
        silent.add("")
    return frozenset(silent)
