"""virsh takes the name `7` for the ID of another VM, so commands and hints must identify their VM.

A command line comes from `make_vm_argv`, or has a UUID or the result of `choose_vm_identifier`.
A variable or field that is called `domain` is taken to hold such a result.
"""

import ast
import re

import pytest

from tests.places import TOP
from tests.unit.virsh_calls import drop_connection

# These commands take no VM, or no ID.
UNAMBIGUOUS = re.compile(
    r"'(--pool|(pool|vol|secret|hypervisor-cpu)-[a-z-]+|(dom)?capabilities|cpu-models"
    r"|define|restore|domxml-to-native|start|domid)'"
)
IDENTIFIED = re.compile(r"(.+\.)?(domain|uuid)|.+\.identity|(identify_vm|choose_vm_identifier)\(.+")
HINT = re.compile(r"virsh (?!pool-|vol-)[a-z-]+ (--\S+ )*\{[\w.]*name\}")


def list_unidentified(source):
    """Return the lines of command lines and hints that have a VM, but no identifier."""
    lines = [number for number, line in enumerate(source.splitlines(), 1) if HINT.search(line)]
    for node in ast.walk(ast.parse(source)):
        items = node.args if isinstance(node, ast.Call) else getattr(node, "elts", ())
        program, *words = map(ast.unparse, drop_connection(items)) if items else [""]
        is_safe = any(UNAMBIGUOUS.fullmatch(word) or IDENTIFIED.fullmatch(word) for word in words)
        if program == "'virsh'" and len(words) > 1 and not is_safe:
            lines.append(node.lineno)
    return lines


@pytest.mark.parametrize(
    ("source", "found"),
    [
        ('run(["virsh", "destroy", name])', [1]),
        ('command(*VIRSH, "undefine", "--domain", vm.name)', [1]),
        ('("virsh", "--connect", uri, f"domfs{verb}", name)', [1]),
        ('("virsh", action, name)', [1]),
        ('f"run: virsh edit {vm.name}"', [1]),
        ('run(["virsh", "destroy", vm.uuid])', []),
        ('run(["virsh", "pool-start", name])', []),
    ],
)
def test_a_plain_name_is_found(source, found):
    assert list_unidentified(source) == found


def test_no_command_line_passes_a_plain_name():
    texts = {path.relative_to(TOP): path.read_text() for path in (TOP / "agent").rglob("*.py")}
    assert not [
        f"{path}:{line}"
        for path, text in texts.items()
        if "virsh" in text.lower()
        for line in list_unidentified(text)
    ]
