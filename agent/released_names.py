"""The import hook that keeps the module and function names of released versions working.

agent/released/aliases.py says where each has moved. A function whose signature has changed has a
new name, and its old name points to an adapter in the program's `released` package.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Sequence
from functools import partialmethod
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType

from agent.released.aliases import MODULES, NAMES

# A module's class, and the adapter that has the methods which its instances have lost.
METHODS = {
    "agent.definitions.lxc.volumes": {
        "ContainerVolumes": "agent.released.container_volumes.VolumeBackend",
    },
}


def successor(name: str) -> str:
    """Return the replacement of an old module, or "" if the name is not an old one."""
    package, rest = name, ""
    while package:
        if package in MODULES:
            return MODULES[package] + rest
        package, dot, last = package.rpartition(".")
        rest = f"{dot}{last}{rest}"
    return ""


class _Finder(MetaPathFinder):
    """Runs before Python's own finders, which would load an old package's modules twice."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if now := successor(fullname):
            return ModuleSpec(fullname, _Successor(now))
        if fullname not in NAMES:
            return None
        spec = PathFinder.find_spec(fullname, path, target)
        if spec and spec.loader:
            spec.loader = _WithOldNames(spec.loader)
        return spec


class _Successor(Loader):
    """Returns the current module object itself, so that both names share its state.

    An old package gets an object of its own, because its modules may have gone to different places.
    """

    def __init__(self, now: str) -> None:
        self.now = now

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = importlib.import_module(self.now)
        if hasattr(module, "__path__") or any(x.startswith(f"{spec.name}.") for x in MODULES):
            module = _make_old_package(spec, module)
        self._own_spec = module.__spec__
        return module

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self._own_spec


def _make_old_package(spec: ModuleSpec, current: ModuleType) -> ModuleType:
    def resolve(name: str) -> object:
        old = f"{spec.name}.{name}"
        is_module = old in MODULES or f"{current.__name__}.{name}" in sys.modules
        return importlib.import_module(old) if is_module else getattr(current, name)

    package, spec.submodule_search_locations = ModuleType(spec.name, current.__doc__), []
    public = [name for name in vars(current) if not name.startswith("_")]
    vars(package).update(__spec__=spec, __path__=[], __all__=public, __getattr__=resolve)
    return package


class _WithOldNames(Loader):
    """Loads a module with its usual loader, then adds the aliases for its old names."""

    def __init__(self, own: Loader) -> None:
        self.own = own

    def create_module(self, spec: ModuleSpec) -> ModuleType | None:
        return self.own.create_module(spec)

    def exec_module(self, module: ModuleType) -> None:
        self.own.exec_module(module)
        _add_old_names(module)

    def __getattr__(self, name: str) -> object:
        """Delegate the rest of the loader's interface, such as get_code for `python3 -m`."""
        return getattr(self.own, name)


def _add_old_names(module: ModuleType) -> None:
    aliases = NAMES[module.__name__]

    def resolve(name: str) -> object:
        if name not in aliases:
            raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")
        return _load(aliases[name], module.__name__)

    module.__dict__["__getattr__"] = resolve
    for name, adapter in METHODS.get(module.__name__, {}).items():
        getattr(module, name).__getattr__ = partialmethod(_bind_old_method, adapter)


def _bind_old_method(instance: object, adapter: str, name: str) -> object:
    if name.startswith("_") or name not in (methods := vars(_load(adapter))):
        raise AttributeError(f"{type(instance).__name__!r} object has no attribute {name!r}")
    return methods[name].__get__(instance)


def _load(target: str, default_module: str = "") -> object:
    module, _, name = target.rpartition(".")
    return getattr(importlib.import_module(module or default_module), name)


def install() -> None:
    """Enable the old names in this process."""
    if not any(isinstance(finder, _Finder) for finder in sys.meta_path):
        sys.meta_path.insert(0, _Finder())
