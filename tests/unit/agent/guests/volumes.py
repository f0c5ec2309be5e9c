"""Volumes of ZFS in memory, as far as the product uses them. What a volume says is a number."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from itertools import count

GUIDS = count(1)


@dataclass
class Volume:
    """snapshots: GUID and text of each by its name, oldest first; origin: of a clone."""

    text: int
    snapshots: dict[str, tuple[str, int]] = field(default_factory=dict)
    origin: tuple[str, str] = ("", "")

    def texts(self) -> set[int]:
        """All that can be read from it."""
        return {self.text, *(text for _, text in self.snapshots.values())}

    def up_to(self, guid: str) -> dict[str, tuple[str, int]]:
        """The snapshots up to this one."""
        names = [name for name, found in self.snapshots.items() if found[0] == guid]
        last = [*self.snapshots].index(names[0])
        return dict([*self.snapshots.items()][: last + 1])


class Pool(dict[str, Volume]):
    """The volumes of a node by their names."""

    def zfs(self, *argv: str) -> str:
        """What zfs(8) prints. Raises KeyError without the volume."""
        match argv:
            case "get", "-H", "-p", "-o", "value", "type,written", name:
                newest = [text for _, text in self[name].snapshots.values()][-1:]
                return f"volume\n{int(newest != [self[name].text])}\n"
            case "get", *_, "-s", "local", "-o", "property,value", "all", _:
                return ""
            case "get", "-Hpd", "1", "-t", "snapshot", "guid,creation", name:
                rows = self[name].snapshots.items()
                return "".join(f"{name}@{label}\tguid\t{guid}\t-\n" for label, (guid, _) in rows)
            case "list", *_, "-t", "snapshot", "-S", "createtxg", "-o", "name,guid", name:
                newest_first = reversed(self[name].snapshots.items())
                return "".join(f"{name}@{label}\t{guid}\n" for label, (guid, _) in newest_first)
            case "snapshot", name:
                dataset, _, label = name.partition("@")
                self[dataset].snapshots[label] = (str(next(GUIDS)), self[dataset].text)
            case "rename", old, new:
                assert new not in self
                self[new] = self.pop(old)
            case "clone", *_, snapshot, name:
                assert name not in self
                source, _, label = snapshot.partition("@")
                self[name] = Volume(self[source].snapshots[label][1], origin=(source, label))
            case "promote", name:
                source, label = self[name].origin
                older = self[source].up_to(self[source].snapshots[label][0])
                self[name].snapshots = older | self[name].snapshots
                for each in older:
                    del self[source].snapshots[each]
            case "get", *_, "refquota", _:
                return "-"
            case "receive", "-A", _:
                pass
            case "destroy", *_, name:
                dataset, _, label = name.partition("@")
                del (self[dataset].snapshots if label else self)[label or dataset]
            case _:
                raise AssertionError(f"the model has no: zfs {' '.join(argv)}")
        return ""


def syncoid(source: Pool, target: Pool, name: str) -> bool:
    """As `syncoid --no-sync-snap`: the target becomes as the source's newest snapshot, and what it
    has beyond the newest common snapshot is gone. False without a common one.
    """
    sent = source[name]
    _, text = [*sent.snapshots.values()][-1]
    if name in target:
        known = {guid for guid, _ in target[name].snapshots.values()}
        common = [guid for guid, _ in sent.snapshots.values() if guid in known]
        if not common:
            return False
        kept = target[name].up_to(common[-1])
        after = {each: found for each, found in sent.snapshots.items() if found[0] not in known}
        target[name] = replace(target[name], text=text, snapshots=kept | after)
    else:
        target[name] = Volume(text, dict(sent.snapshots))
    return True
