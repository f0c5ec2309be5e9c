"""Users who make random changes through random members, and remember what was acknowledged."""

import re
from collections import Counter, defaultdict
from itertools import count

from proxmoxer import ResourceException
from requests import RequestException

from tests.cluster.api import connect, create_token, slipway
from tests.cluster.members import read_json
from tests.cluster.soak.site import SECONDS, WRITERS, log

MAX_OBJECTS = 2
# No fault explains these errors.
NEVER = "Traceback|/dev/net/tun|unexpected error|^(403|501) "


class UnconfirmedError(Exception):
    """An operation was refused, has failed, or has an unknown outcome."""


def read_facts(node):
    """Return the value of everything that users change, as one member sees it."""
    facts = {("pool", x["name"]): x["comment"] for x in read_json(node, "pool", "list")["pools"]}
    for name in (each["name"] for each in read_json(node, "guest", "list", "--cluster")["guests"]):
        facts["vm", name] = read_json(node, "vm", "show", name)["metadata"]["description"]
    return facts


class User:
    """`possible` has the values that each of the user's objects may have; None if it is absent."""

    def __init__(self, site, name, chance):
        self.site, self.name, self.chance = site, name, chance
        self.possible, self.confirmed = defaultdict(lambda: {None}), Counter()
        self.words = (f"{name}{number}" for number in count())

    def work(self, ended):
        while not ended.wait(self.chance.uniform(1, 4)):
            self.act()

    def choose_node(self):
        return self.chance.choice(self.site.members)

    def attempt(self, action, *arguments):
        node = self.choose_node()
        try:
            action(node, *arguments)
        except UnconfirmedError as error:
            log(self.name, node.name, action.__name__, *arguments, "FAILED:", *str(error).split())
            assert not re.search(NEVER, str(error)), error
            return False
        log(self.name, node.name, action.__name__, *arguments)
        self.confirmed[action.__name__] += 1
        return True

    def command(self, node, line):
        try:
            done = slipway(node, line, user=self.name, check=False, timeout=SECONDS)
        except (AssertionError, IndexError, OSError) as error:
            raise UnconfirmedError(f"{node.name} is off") from error
        assert done.status != 2, done
        if done.status:
            raise UnconfirmedError(done.stderr)

    def check(self, facts):
        for key, values in self.possible.items():
            assert facts.get(key) in values, f"an acknowledged change of {key} is lost"
            values &= {facts.get(key)}


class Operator(User):
    def act(self):
        self.attempt(self.migrate, self.chance.choice(WRITERS), self.choose_node().name)

    def migrate(self, node, name, target):
        self.command(node, f"migrate {name} {target}")


class Administrator(User):
    """Creates, changes and deletes pools and VMs, and changes one of the VMs that write."""

    def __init__(self, site, name, chance, writer):
        super().__init__(site, name, chance)
        self.writer = writer
        self.possible["vm", writer] = {""}

    def list_own(self, kind):
        known = (key for key, values in self.possible.items() if values != {None})
        return [name for each, name in known if each == kind and name != self.writer]

    def act(self):
        kind, text = self.chance.choice(("pool", "vm", "vm")), next(self.words)
        own = self.list_own(kind)
        steps = [("create", text, text)] * 2 * (MAX_OBJECTS - len(own))
        steps += [("delete", name, None) for name in own]
        steps += [("set", name, text) for name in own + [self.writer] * (kind == "vm")]
        if kind == "vm" and own and self.chance.random() < 0.4:
            action = self.chance.choice((self.snapshot_vm, self.cycle_vm, self.move_vm))
            self.attempt(action, self.chance.choice(own))
        else:
            self.change(kind, *self.chance.choice(steps))

    def change(self, kind, verb, name, value):
        self.possible[kind, name].add(value)
        if self.attempt(getattr(self, f"{verb}_{kind}"), *filter(None, (name, value))):
            self.possible[kind, name] = {value}

    def delete_all(self):
        for kind in ("vm", "pool"):
            for name in self.list_own(kind):
                self.change(kind, "delete", name, None)


class ShellUser(Administrator):
    def create_pool(self, node, name, text):
        self.command(node, f"pool create {name} --comment {text}")

    def set_pool(self, node, name, text):
        self.command(node, f"pool set {name} --comment {text}")

    def delete_pool(self, node, name):
        self.command(node, f"pool delete {name}")

    def create_vm(self, node, name, text):
        small = "--memory=64M --disk=8M --storage=nas --no-start --no-kvm"
        self.command(node, f"vm create {name} {small} --description {text}")

    def set_vm(self, node, name, text):
        self.command(node, f"vm set {name} --description {text}")

    def delete_vm(self, node, name):
        self.command(node, f"vm stop {name} --force")
        self.command(node, f"vm delete {name} --yes")

    def snapshot_vm(self, node, name):
        self.command(node, f"vm snapshot {name} {next(self.words)}")

    def cycle_vm(self, node, name):
        self.command(node, f"vm start {name}")
        self.command(node, f"vm stop {name} --force")

    def move_vm(self, node, name):
        self.command(node, f"vm migrate {name} {self.choose_node().name}")


class ApiUser(Administrator):
    def __init__(self, site, name, chance, writer):
        super().__init__(site, name, chance, writer)
        self.token, self.vmids = create_token(site.members[0], "soak", name), count(10000)

    def request(self, node, method, path, **values):
        """Return the answer, once the task that it names has succeeded."""
        try:
            answer = getattr(connect(node, **self.token)(path), method)(**values)
        except (ResourceException, RequestException) as error:
            raise UnconfirmedError(error) from error
        if isinstance(answer, str) and answer.startswith("UPID:"):
            path = f"nodes/{answer.split(':')[1]}/tasks/{answer}/status"
            self.site.wait(lambda: "exitstatus" in self.request(node, "get", path), answer)
            if (status := self.request(node, "get", path)["exitstatus"]) != "OK":
                raise UnconfirmedError(status)
        return answer

    def request_vm(self, node, name, method, path="", **values):
        for vm in self.request(node, "get", "cluster/resources", type="vm"):
            if vm.get("name") == name:
                return self.request(node, method, f"nodes/{vm['node']}/{vm['id']}{path}", **values)
        raise UnconfirmedError(f"{name} is not listed")

    def create_pool(self, node, name, text):
        self.request(node, "post", "pools", poolid=name, comment=text)

    def set_pool(self, node, name, text):
        self.request(node, "put", f"pools/{name}", comment=text)

    def delete_pool(self, node, name):
        self.request(node, "delete", f"pools/{name}")

    def create_vm(self, node, name, text):
        small = {"vmid": next(self.vmids), "memory": 64, "kvm": 0, "scsi0": "nas:1"}
        path = f"nodes/{self.choose_node().name}/qemu"
        self.request(node, "post", path, name=name, description=text, **small)

    def set_vm(self, node, name, text):
        self.request_vm(node, name, "put", "/config", description=text)

    def delete_vm(self, node, name):
        self.request_vm(node, name, "post", "/status/stop")
        self.request_vm(node, name, "delete")

    def snapshot_vm(self, node, name):
        self.request_vm(node, name, "post", "/snapshot", snapname=next(self.words))

    def cycle_vm(self, node, name):
        for action in ("start", "stop"):
            self.request_vm(node, name, "post", f"/status/{action}")

    def move_vm(self, node, name):
        self.request_vm(node, name, "post", "/migrate", target=self.choose_node().name)
