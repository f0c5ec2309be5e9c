"""Nothing but the guest model parses domain XML or LXC configuration."""

import ast
import re

from tests.places import TOP

# The modules that parse XML, with the documents that they read. None of them is a domain.
XML_READERS = {
    "Pacemaker's configuration and status": {
        "storage/ceph/blocklist.py",
        "cluster/floating_ip.py",
        "backup/local_guests.py",
        "ha/placement/enforcement.py",
        "cluster/snapshot.py",
        "backup/disaster_recovery.py",
    },
    "pools and volumes": {"node/hypervisor.py"},
    "a libvirt network": {"network/baseline/site.py"},
    "a backup job": {"backup/transfer/running.py"},
    "a CPU baseline": {"guests/vm/migration/cpu_model.py"},
    "an OVF descriptor": {"importing/ovf.py"},
}
PARSERS = {"fromstring", "XML", "iterparse", "XMLParser", "ParserCreate", "parseString"}
# An XPath into a domain, a regular expression over its XML, or one over a line of LXC's.
# `devices/global_filter` is a setting of LVM.
PATTERN = re.compile(
    r"^(\.//)?(devices/(?!global_filter)|os/|disk(/\w|\[(?!\d-\d)))"
    r"|<(uuid|name|source|disk|nvram)\b.*\(|lxc\\?\..*\\s\*="
)
MODEL = TOP / "agent/guest_model"
MODULES = {
    str(path.relative_to(TOP / "agent")): ast.parse(path.read_text())
    for path in (TOP / "agent").rglob("*.py")
    if path.parent != MODEL
}


def parses_xml(tree):
    called = (ast.unparse(node.func) for node in ast.walk(tree) if isinstance(node, ast.Call))
    return any(name.rpartition(".")[2] in PARSERS or name == "ElementTree.parse" for name in called)


def test_every_other_xml_parser_reads_a_known_document():
    found = {name for name, tree in MODULES.items() if parses_xml(tree)}
    outside_pacemaker = {name for name in found if not name.startswith("cluster/pacemaker/")}
    assert outside_pacemaker == set().union(*XML_READERS.values())


def test_no_other_module_looks_into_a_definition():
    found = [
        (name, node.value)
        for name, tree in MODULES.items()
        for node in ast.walk(tree)
        if isinstance(node, ast.Constant) and PATTERN.search(str(node.value))
    ]
    assert found == []
