"""After any sequence of changes, each guest has exactly its own settings and backups."""

import random
from dataclasses import dataclass, replace
from itertools import count

import pytest

from agent.core.errors import ErrorCode, SlipwayError
from agent.guests import changes, registration
from agent.ha.model import HaResource
from agent.ownership.keys import parse_guest_key
from tests.root.agent.guests.settings import guests
from tests.root.agent.guests.settings.guests import ANN, ROOT, call

NAMES = ("a", "b", "c", "d")
STEPS = 90
ACTIONS = ("create", "clone", "rename", "restore", "replace", "delete", "equip", "equip")


@dataclass(frozen=True)
class Guest:
    """`mark` is its rule's port, and a part of the names of its schedule and its HA group."""

    kind: str
    identity: str
    pool: str
    mark: int = 0
    has_more: bool = False


@pytest.fixture
def groups(node, monkeypatch):
    """The HA group by guest name. tests/cluster/test_identities.py has a real Pacemaker."""
    found = {}

    def find(key, _cluster):
        group = found.get(parse_guest_key(key)[1])
        return registration.Registration(group and HaResource(key, group, "stopped", False, False))

    for module in (registration, changes):
        monkeypatch.setattr(module, "find_registration", find)
    monkeypatch.setattr(registration, "publish", lambda *_: None)
    monkeypatch.setattr(registration.ha, "remove_ha_guest", lambda x, _: found.pop(x.guest))
    monkeypatch.setattr(registration.ha, "add_ha_guest", lambda x: found.update({x.guest: x.group}))
    return found


class World:
    def __init__(self, groups):
        self.guests, self.groups, self.marks = {}, groups, count(1000)
        # The guest as it was at each backup, by name and time; and each deleted guest's mark.
        self.backups, self.deleted, self.seen = {}, {}, set()

    def add(self, kind, name, caller):
        identity = guests.read_identity(kind, name)
        assert identity and identity not in self.seen
        self.seen.add(identity)
        self.guests[name] = Guest(kind, identity, "shop" if caller is ANN else "")

    def create(self, choose, _name, name, caller, pool):
        guests.create(kind := choose(("vm", "container")), name, caller, pool=pool)
        self.add(kind, name, caller)

    def clone(self, _choose, name, new, caller, pool):
        guests.clone(self.guests[name].kind, name, new, caller, pool=pool)
        self.add(self.guests[name].kind, new, caller)

    def rename(self, _choose, name, new, caller, _pool):
        call(f"{self.guests[name].kind}.rename", caller, name=name, new=new)
        self.guests[new] = self.guests.pop(name)

    def delete(self, _choose, name, _new, caller, _pool):
        guests.delete(self.guests[name].kind, name, caller)
        old = self.guests.pop(name)
        self.deleted[old.identity] = old.mark

    def equip(self, _choose, name, *_):
        if not self.guests[name].mark:
            guests.protect(name, mark := next(self.marks))
            call("acl.grant", role="viewer", users=["vic"], guest=name)
            self.groups[name] = f"group-{mark}"
            self.guests[name] = replace(self.guests[name], mark=mark, has_more=True)
        guests.back_up(name)
        made = {(x.guest, x.time) for x in call("backup.list", target="local")}
        (new,) = made - self.backups.keys()
        self.backups[new] = self.guests[name]

    def restore(self, choose, _name, new, caller, pool):
        name, time = choose(sorted(self.backups))
        saved, new = self.backups[name, time], choose((name, new))
        call("backup.restore", caller, guest=name, time=time, name=new, target="local", pool=pool)
        if new != name or saved.identity not in self.deleted:
            return self.add(saved.kind, new, caller)
        self.guests[new] = Guest(
            saved.kind, saved.identity, pool or "", self.deleted.pop(saved.identity)
        )

    def replace(self, _choose, name, _new, caller, _pool):
        call("backup.replace", caller, guest=name, target="local")

    def is_possible(self, action, name):
        return (
            bool(self.backups) if action == "restore" else action == "create" or name in self.guests
        )

    def check(self):
        assert {x.name: x.kind for x in call("guest.numbers")} == {
            x: y.kind for x, y in self.guests.items()
        }
        backed_up, saved = guests.list_backed_up(), {x.identity for x in self.backups.values()}
        for name in NAMES:
            own = self.guests.get(name, Guest("vm", "", ""))
            assert guests.read_identity(own.kind, name) == own.identity
            assert guests.read_ports(name) == [own.mark] * bool(own.mark)
            assert set(guests.read_jobs(name)) == {"all", *[f"job-{own.mark}"] * bool(own.mark)}
            assert guests.read_access(own.kind, name) == (own.pool, own.has_more)
            assert self.groups.get(name) == (f"group-{own.mark}" if own.has_more else None)
            assert backed_up.get(name, False) == (own.identity in saved)


@pytest.mark.parametrize("seed", [1, 2])
def test_every_guest_has_exactly_its_own(seed, groups):
    call("backup.schedule", name="all", calendar="daily", target="local")
    world, choose, done = World(groups), random.Random(seed).choice, []
    while len(done) < STEPS:
        # Free names are more likely, or else most steps would be refused.
        free = [name for name in NAMES if name not in world.guests] * 4
        actions = ACTIONS if free else (*ACTIONS, *["delete"] * 4)
        action, name, new, caller = map(choose, (actions, NAMES, [*NAMES, *free], (ROOT, ANN)))
        if caller is ANN and name in world.guests and not world.guests[name].pool:
            caller = choose((ANN, ROOT, ROOT))
        if not world.is_possible(action, name):
            continue
        try:
            getattr(world, action)(choose, name, new, caller, "shop" if caller is ANN else None)
            done.append(action)
        except SlipwayError as error:
            assert error.code in (
                ErrorCode.CONFLICT,
                ErrorCode.FORBIDDEN,
                ErrorCode.NOT_FOUND,
            ), error
            done.append("refused")
        world.check()
    assert set(done) == {*ACTIONS, "refused"}
