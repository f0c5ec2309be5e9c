"""The packages form layers, and each imports only those below it."""

import ast
import re
from graphlib import TopologicalSorter

import pytest

from tests.places import TOP

# The lowest comes first. A module belongs to the layer with the longest matching name.
LAYERS = """
agent agent.core agent.node agent.cluster agent.runtime agent.configuration agent.bmc agent.storage
agent.guest_model agent.ownership agent.access agent.network agent.ha agent.guests agent.backup
agent.importing agent.monitoring agent.lifecycle agent.service agent.api agent.commands
agent.__main__ installer.inventory installer.core installer.answers installer.plan installer.report
installer.execute installer.rescue installer.session installer.ui installer agent.scripting
image.serve image.core image.packaging image.rootfs image.media image.tryout image.admin
image.pipeline image
""".split()
PROGRAMS = ("agent", "installer", "image")


def list_modules(*folders):
    paths = (path for folder in folders for path in sorted((TOP / folder).rglob("*.py")))
    return {
        ".".join(x.relative_to(TOP).with_suffix("").parts).removesuffix(".__init__"): x
        for x in paths
    }


def list_imports(modules):
    """Yield each module with one that it imports anywhere. A program's version is free."""
    for module, path in modules.items():
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Import):
                found = {each.name for each in node.names}
            elif isinstance(node, ast.ImportFrom):
                names = (f"{node.module}.{each.name}" for each in node.names)
                found = {name if name in modules else node.module for name in names}
            else:
                continue
            yield from ((module, x) for x in found if x in modules and x not in PROGRAMS)


def find_layer(module):
    return LAYERS.index(max((x for x in LAYERS if f"{module}.".startswith(f"{x}.")), key=len))


@pytest.fixture(scope="module")
def imports():
    return list(list_imports(list_modules(*PROGRAMS)))


def test_no_module_imports_a_higher_layer(imports):
    assert [(x, y) for x, y in imports if find_layer(y) > find_layer(x)] == []


def test_every_package_is_a_layer():
    found = [x.parent for name in PROGRAMS for x in (TOP / name).glob("*/__init__.py")]
    names = {f"{x.parent.name}.{x.name}" for x in found}
    assert names - set(LAYERS) == set()


def test_the_guide_lists_the_agents_layers_in_order():
    page = (TOP / "docs/architecture.md").read_text()
    packages = [x.removeprefix("agent.") for x in LAYERS[1 : LAYERS.index("agent.__main__")]]
    assert re.findall(r"(?m)^\| \[?`(\w+)`", page) == packages


def test_the_thin_client_imports_nothing_of_slipway(imports):
    assert [(x, y) for x, y in imports if x.startswith("agent.service.launcher")] == []


def test_there_are_no_import_cycles(imports):
    """Imports that only the type checker sees count too."""
    graph = TopologicalSorter()
    for module, imported in imports:
        graph.add(module, imported)
    # This raises CycleError, which names the modules.
    assert list(graph.static_order())


def test_no_test_module_is_imported():
    pairs = list_imports(list_modules("tests"))
    assert [(x, y) for x, y in pairs if y.rpartition(".")[2].startswith("test_")] == []
