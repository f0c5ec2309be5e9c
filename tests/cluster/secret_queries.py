"""All that an account can ask without changing anything, derived from the registries."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import product
from typing import Any, Literal, get_args, get_origin
from urllib.parse import quote, urlencode

from agent.api.routing import PREFIX, Route, load_routes
from agent.core.caller import Role
from agent.core.errors import SlipwayError
from agent.core.operation import ChangeRequest, Operation, load_operations
from tests.cluster.roles import LOOK
from tests.cluster.secret_uses import CLOSED, CONTAINER, CTID, VM, VMID
from tests.unit import manual
from tests.unit.agent.commands.samples import walk

Samples = Mapping[str, Sequence[Any]]
# The values to try, by the name of a field, a parameter or an argument. Any other gets UNKNOWN.
UNKNOWN = "1"
SAMPLES: Samples = {
    "name": (VM, CONTAINER, "node2"),
    "guest": (VM, CONTAINER, {"number": VMID, "key": f"vm-{VM}", "node": "node1"}),
    "node": ("node1",),
    "nodes": (["node1"],),
    "storage": ("local", "smb", "rbd"),
    "target": ("vault", "/srv/backups"),
    "volume": ("local:snippets/vendor.yaml",),
    "poolid": ("shop",),
    "userid": ("root@pam",),
    "tokenid": ("tests",),
    "url": (f"http://127.0.0.1:{CLOSED}/",),
    "end": (1_800_000_000,),
    "words": (["status"],),
}
READING_WORDS = "list show status overview problems events usage export history".split()
LIBVIRT = "virsh --connect qemu:///system"
# These must hold no secret, whoever reads them.
RECORDS = ("journalctl --all --output export", "systemctl show --all '*'", "cibadmin --query")
TOOLS = (
    *RECORDS,
    "corosync-cmapctl",
    *(
        f"for vm in {VM} moved; do {virsh} dumpxml $vm; {virsh} snapshot-dumpxml $vm first; done"
        for virsh in (LIBVIRT, f"{LIBVIRT} --readonly")
    ),
    f"for x in $({LIBVIRT} -rq secret-list | cut -c-37); do {LIBVIRT} -r secret-get-value $x; done",
)


def is_harmless(operation: Operation[Any, Any]) -> bool:
    """Whether it is a query, or an operator can ask for its plan."""
    has_plan = issubclass(operation.request_type, ChangeRequest)
    return not operation.changes or (has_plan and operation.role <= Role.OPERATOR)


def combine(names: Sequence[str], samples: Samples) -> Iterator[dict[str, Any]]:
    for values in product(*(samples.get(name, [UNKNOWN]) for name in names)):
        yield dict(zip(names, values, strict=True))


def make_requests(operation: Operation[Any, Any], samples: Samples) -> list[dict[str, Any]]:
    """Return the valid requests that the samples give."""
    fields = {k: x for k, x in operation.request_type.model_fields.items() if x.is_required()}
    choices = {
        name: get_args(field.annotation)[:2]
        for name, field in fields.items()
        if get_origin(field.annotation) is Literal
    }
    requests = []
    for request in combine(list(fields), {**samples, **choices}):
        request |= {"dry_run": True} if operation.changes else {}
        with suppress(SlipwayError):
            operation.parse_request(request)
            requests.append(request)
    return requests


def list_calls(tasks: Sequence[str]) -> list[tuple[str, dict[str, Any]]]:
    """Return operations with requests. tasks: the IDs of the cluster's tasks."""
    return [
        (name, request)
        for name, operation in sorted(load_operations().items())
        if is_harmless(operation)
        for request in make_requests(operation, {**SAMPLES, "id": tasks})
    ]


def make_paths(route: Route, samples: Samples) -> Iterator[str]:
    path = route.path.replace(":path}", "}")
    required = (x.alias or k for k, x in route.parameters.model_fields.items() if x.is_required())
    words = re.findall(r"\{(\w+)\}", path)
    others = [name for name in required if name not in (*words, *route.fixed)]
    for values in combine(
        [*words, *others], {**samples, "vmid": [CTID if "/lxc" in path else VMID]}
    ):
        query = urlencode({name: values[name] for name in others})
        filled = path.format(**{name: quote(str(values[name])) for name in words})
        yield f"{PREFIX}{filled}?{query}".removesuffix("?")


def list_paths(upids: Sequence[str]) -> list[str]:
    """Return the paths of all GET routes. upids: the API's names of the cluster's tasks."""
    routes = (each for each in load_routes() if each.method == "GET")
    return [path for each in routes for path in make_paths(each, {**SAMPLES, "upid": upids})]


def list_commands() -> list[str]:
    """Return the commands that show something. With --json, they print an operation's result."""
    lines = [f"sudo --non-interactive slipway {line}" for line in LOOK]
    for parser, is_listed in walk(manual.PARSERS["agent"]):
        words = parser.prog.split()
        if is_listed and words[-1] in READING_WORDS:
            needed = (x for x in parser._get_positional_actions() if x.required)
            names = (CONTAINER if "container" in words else VM for _ in needed)
            lines.append(" ".join((*words, *names)))
    return lines
