"""Does once what each of the service's processes would otherwise do for itself."""

from __future__ import annotations

import gc
import importlib
from collections.abc import Iterator
from contextlib import suppress

from pydantic import BaseModel

from agent.configuration.model import load_sections
from agent.core.operation import load_operations
from agent.core.template import compile_templates
from agent.guests.driver import load_driver
from agent.ownership.handler import load_handlers
from agent.ownership.keys import SUFFIXES

# Commands import these only when they need them. A node without a hypervisor has no libvirt.
LIBRARIES = ("argcomplete", "encodings.ascii", "libvirt", "pydbus")
# Other validators are built when they are used, which saves memory.
EVERYDAY_OPERATIONS = (
    *("guest.", "vm.", "container.", "cluster.status", "ha.", "task."),
    *("migrate", "firewall.rule.add", "firewall.filter"),
)
EVERYDAY_TEMPLATES = ("agent/container", "agent/firewall")
EVERYDAY_MODELS = tuple(
    f"agent.{name}"
    for name in (
        "node.stack",
        "node.config",
        "cluster",
        "runtime",
        "core",
        "guest_model",
        "guests.vm.model",
        "guests.container.dns",
        "ownership",
        "configuration.model",
        "network.firewall.model",
        "network.baseline",
        "api.steps",
    )
)


def preload() -> None:
    """Import the operations, and build the validators and templates of everyday work."""
    for name in LIBRARIES:
        with suppress(ImportError):
            importlib.import_module(name)
    for operation in load_operations().values():
        if operation.name.startswith(EVERYDAY_OPERATIONS):
            operation.prepare()
    compile_templates(*EVERYDAY_TEMPLATES)
    load_sections()
    load_handlers()
    for kind in SUFFIXES:
        load_driver(kind)
    for model in _list_subclasses(BaseModel):
        if model.__module__.startswith(EVERYDAY_MODELS):
            model.model_rebuild()
    gc.collect()


def _list_subclasses(kind: type[BaseModel]) -> Iterator[type[BaseModel]]:
    for each in kind.__subclasses__():
        yield each
        yield from _list_subclasses(each)
