"""Each accepted option is honoured, or is reported as having no effect."""

import ast
import inspect
import sys
import textwrap
from collections import defaultdict
from functools import cache
from types import SimpleNamespace

import pytest

from agent.api import notices, properties, volume_ids
from agent.api.errors import ApiError
from agent.api.firewall import nics
from agent.api.lxc import routes as lxc
from agent.api.lxc.options import ContainerOptions
from agent.api.parameters import list_numbered_keys
from agent.api.qemu import routes as qemu
from agent.api.qemu.options import VmOptions
from agent.api.routing import load_routes
from agent.core.caller import acting_as
from agent.network.firewall.model import FirewallConfig
from tests.unit.agent.api.client import ADMINISTRATOR

# Each key and property of a guest is tried with all of these.
VALUES = """0 1 2 64 128 4G a b on ignore none native threads writeback report stop raw qcow2 2m 4m
v1.2 v2.0 dhcp manual auto 192.0.2.1 192.0.2.2 2001:db8::1 2001:db8::2 host max q35 pc l26 win11
seabios ovmf lsi virtio-scsi-pci virtio-scsi-single socket de fr reset pause i6300esb ib700 always
never std qxl cirrus virtio disk tty console debian unmanaged amd64 x86_64 nocloud veth 1000 1500
02:00:00:00:00:01 02:00:00:00:00:02 0x5000c50015ea71ac 0x5000c50015ea71ad 0660 0600 /a /b +aes -aes
local:snippets/a local:snippets/b 5a1f0c9e-3b7d-4e62-9c48-0d2f6b8a7e13 scsi0 ide2 none,media=cdrom
5a1f0c9e-3b7d-4e62-9c48-0d2f6b8a7e14 local:iso/a.iso 192.0.2.7/24 2001:db8::7/64""".split()
SSH_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
# A guest with a valid text for each key that has properties, or that needs a special text.
VM = {
    "memory": "4096",
    "cores": "2",
    "cpu": "host",
    "machine": "q35",
    "bios": "ovmf",
    "efidisk0": "local:2",
    "tpmstate0": "local:3",
    "smbios1": "serial=abcd",
    "agent": "enabled=1",
    "vga": "std",
    "rng0": "/dev/urandom",
    "watchdog": "i6300esb",
    "boot": "cd",
    "startup": "order=5",
    # The other buses have the same parser.
    "scsi0": "local:1",
    "net0": "virtio,bridge=vmbr0",
    "ipconfig0": "ip=192.0.2.5/24,ip6=2001:db8::5/64",
    "cicustom": "user=local:snippets/c",
    "sshkeys": SSH_KEY,
    "hostpci0": "01:00",
    "usb0": "host=1-2",
    "virtiofs0": "data",
}
CONTAINER = {
    "rootfs": "local:1",
    "mp0": "local:1,mp=/srv",
    "mp1": "/mnt,mp=/mnt",
    "dev0": "/dev/net/tun",
    "net0": "name=eth0,ip=192.0.2.5/24,ip6=2001:db8::5/64",
    "features": "nesting=1",
    "startup": "order=5",
}
# The keys without which others are refused, or do nothing.
NEEDED = ("ostemplate", "memory", "cores", "scsi0", "net0")
# The options whose values do the same to a new guest, and why that is right.
SAME = {
    "agent.fstrim_cloned_disks": "its recorded text decides after a migration or a disk move",
    **dict.fromkeys(("efidisk0", "tpmstate0"), "the volume's name is a label"),
    "efidisk0.format": "the variables are in no volume",
    "efidisk0.size": "clients repeat what they have read",
    "tpmstate0.format": "the state is in no volume",
    "tpmstate0.size": "clients repeat what they have read",
    "ostype": "a container's recorded text decides whether it gets network files",
    "shares": "all VMs keep all of their RAM",
}


@pytest.fixture
def allowed(monkeypatch):
    """Plans guests without a node. Gives the properties that parsers permit, by their text."""
    seen, parse = defaultdict(set), properties.parse_properties

    def record(name, text, **arguments):
        seen[text] |= set(arguments.get("allowed") or ())
        return parse(name, text, **arguments)

    for name, module in list(sys.modules.items()):
        if name.startswith("agent.api") and getattr(module, "parse_properties", None) is parse:
            monkeypatch.setattr(module, "parse_properties", record)
    for module in (qemu, lxc):
        monkeypatch.setattr(module, "start_task", lambda _kind, _vmid, _node, steps: steps)
    monkeypatch.setattr("agent.api.labels.require_free", lambda _vmid: None)
    firewall = SimpleNamespace(settings=FirewallConfig(enabled=True, pool={"shop": {}}))
    monkeypatch.setattr(nics, "call_as_reader", lambda *_: firewall)
    monkeypatch.setattr(nics, "can_have_exceptions", lambda _config: True)
    monkeypatch.setattr(volume_ids, "read_texts", lambda _subject: {})
    with acting_as(ADMINISTRATOR):
        yield seen


def plan(create, values):
    """Return what a creation does apart from recording texts, and what it says has no effect."""
    parameters = inspect.get_annotations(create, eval_str=True)["params"]
    params = parameters.parse({"node": "node1", "vmid": "100", "pool": "shop", **values})
    with notices.collecting(params) as warnings:
        steps = create(params)
    requests = [request.model_dump_json(exclude={"spellings"}) for _, request in steps]
    return tuple(requests), [each for each in warnings if "has no effect" in each]


def is_dropped(create, base, key, texts):
    """An option is dropped if several values are accepted in silence, and all do the same."""
    effects, accepted = [], 0
    for text in texts:
        try:
            requests, warnings = plan(create, base | {key: text})
        except (ApiError, ValueError):
            continue
        accepted += 1
        effects += [] if warnings else [requests]
        if len(set(effects)) > 1 or accepted > 7:
            break
    return len(set(effects)) == 1 and len(effects) > 1, accepted


def list_variants(base, options, allowed):
    """Yield the name of each key and property, its key, and the texts to try."""
    numbered = list_numbered_keys(options)
    names = (field.alias or name for name, field in options.model_fields.items())
    for key in {*base, *(f"{name}0" if name in numbered else name for name in names)}:
        text = base.get(key, "")
        yield key, key, [x for x in dict.fromkeys((text, *VALUES)) if x not in ("", "on")]
        for name in sorted(allowed[text]) if text else ():
            others = [part for part in text.split(",") if not part.startswith(f"{name}=")]
            values = [x for x in VALUES if "," not in x and (x != "on" or name == "discard")]
            yield f"{key}.{name}", key, [",".join((*others, f"{name}={x}")) for x in values]


@pytest.mark.parametrize(
    ("create", "options", "base"),
    [
        (qemu.create_vm, VmOptions, VM),
        (lxc.create_container, ContainerOptions, CONTAINER | {"ostemplate": "local:vztmpl/a.tar"}),
    ],
    ids=["VM", "container"],
)
def test_the_keys_and_properties_of_a_guest(allowed, create, options, base):
    assert plan(create, base)[1] == []
    permitted, dropped, tried = defaultdict(set, {x: set(y) for x, y in allowed.items()}), [], 0
    needed = {key: base[key] for key in NEEDED if key in base}
    for name, key, texts in list_variants(base, options, permitted):
        is_same, accepted = is_dropped(create, needed, key, texts)
        dropped += [name] if is_same else []
        tried += bool(accepted)
    assert sorted(set(dropped) - SAME.keys()) == [] and tried > 50


@cache
def parse_source(function):
    return ast.parse(textwrap.dedent(inspect.getsource(function)))


def resolve(node, function, parameters):
    """Return what a part of a function names: a string, a table, a function, or None."""
    match node:
        case ast.Constant(value):
            return value
        case ast.Name(name):
            return function.__globals__.get(name)
        case ast.Attribute(ast.Name("params" | "self" | "options" | "place"), name):
            member = getattr(parameters, name, None)
            return name, getattr(member, "fget", member)
        case ast.Attribute(ast.Name(owner), name):
            return getattr(function.__globals__.get(owner), name, None)
    return None


def list_mentions(target, parameters, seen):
    """Yield the parameters and strings in a function, and in the API's code and tables it uses."""
    if isinstance(target, str):
        yield target
    elif isinstance(target, dict | tuple | list):
        for each in target.items() if isinstance(target, dict) else target:
            yield from list_mentions(each, parameters, seen)
    elif target is VmOptions or target is ContainerOptions:
        # The other test tries these.
        yield from target.model_fields
    elif inspect.isfunction(target) and target.__module__.startswith("agent.api"):
        if (function := inspect.unwrap(target)) not in seen and function.__name__ != "<lambda>":
            seen.add(function)
            for node in ast.walk(parse_source(function)):
                yield from list_mentions(resolve(node, function, parameters), parameters, seen)


def has_one_value(parameters, name):
    """Such a parameter is refused unless it asks for what Slipway does."""
    field = parameters.model_fields[name]
    schema = parameters.model_json_schema()["properties"][field.alias or name]
    choices = [each for each in schema.get("anyOf", [schema]) if each.get("type") != "null"]
    is_checked = any(type(each).__name__ == "AfterValidator" for each in field.metadata)
    return (len(choices) == 1 and "const" in choices[0]) or (
        is_checked and field.annotation is bool
    )


def test_each_parameter_of_a_route_is_read_or_marked():
    unread = set()
    # The routes below /slipway pass all of their parameters to an operation.
    for route in (each for each in load_routes() if not each.path.startswith("/slipway/")):
        mentions = set(list_mentions(route.function, route.parameters, set()))
        for name, field in route.parameters.model_fields.items():
            is_in_path = name in route.fixed or f"{{{name}" in route.path
            is_marked = any(isinstance(each, notices.NoEffect) for each in field.metadata)
            if not (is_in_path or is_marked or mentions & {name, field.alias}):
                if not has_one_value(route.parameters, name):
                    unread.add(f"{route.method} {route.path}: {name}")
    assert sorted(unread) == []
