"""What the tests of the life cycle do with a guest of either kind."""

from agent.access.rights import pool_of, read_rights
from agent.backup.section import SECTION as JOBS
from agent.configuration import read_section
from agent.core.caller import Caller, Role, acting_as
from agent.core.operation import load_operations
from agent.network.firewall.section import SECTION as FIREWALL
from agent.ownership.identity import identify
from agent.ownership.keys import make_guest_key
from agent.runtime.dispatch import router

ROOT = Caller("root", Role.ADMINISTRATOR)
ANN = Caller("ann", Role.ANYONE, scoped_role=Role.ADMINISTRATOR, grantees=("user:ann",))
OPERATIONS = load_operations()
NEW = {
    "vm": {"disks": [1 << 20], "kvm": False, "hardware": {"memory_bytes": 64 << 20}},
    "container": {"template": "tiny", "disk": "64M"},
}


def call(operation, caller=ROOT, /, **values):
    found = OPERATIONS[operation]
    with acting_as(caller):
        return router.call(found, found.parse_request(values))


def create(kind, name, caller=ROOT, **values):
    call(f"{kind}.create", caller, name=name, **NEW[kind], **values)


def clone(kind, name, new, caller=ROOT, **values):
    call(
        f"{kind}.clone", caller, name=name, **{"new_name" if kind == "vm" else "new": new}, **values
    )


def delete(kind, name, caller=ROOT):
    call("vm.delete" if kind == "vm" else "container.remove", caller, name=name)


def back_up(name):
    call("backup.run", guests=[name], target="local")


def protect(name, port=22):
    """Give a guest a rule, and the schedule job-PORT."""
    rule = {"action": "accept", "protocol": "tcp", "ports": [port]}
    call("firewall.rule.add", level="guest", name=name, rule=rule)
    call("backup.schedule", name=f"job-{port}", calendar="daily", target="local", guests=[name])


def read_ports(name):
    entry = read_section(FIREWALL).guest.get(name)
    return [int(rule.ports[0]) for rule in entry.rule] if entry else []


def read_jobs(name):
    return [x for x, job in read_section(JOBS).items() if name in (job.guests or [name])]


def read_access(kind, name):
    key, viewer = make_guest_key(kind, name), Caller(
        "vic", Role.ANYONE, scoped_role=Role.VIEWER, grantees=("user:vic",)
    )
    return pool_of(key), read_rights().granted_role(viewer, key) is Role.VIEWER


def read_identity(kind, name):
    return identify(make_guest_key(kind, name)).identity


def list_backed_up():
    return {row.guest: row.age is not None for row in call("backup.status").guests}
