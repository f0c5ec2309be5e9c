"""Placement by memory, with Pacemaker's own scheduler on a file."""

import re
from xml.etree import ElementTree

import pytest

from agent.cluster.pacemaker.guard import NO_MATCH
from agent.core.process import run
from agent.ha.memory import AUTOSET_OPTIONS, STRATEGY, plan_memory_update
from agent.ownership.keys import definition_copy_path

GIB = 1 << 30
CIB = """<cib validate-with="pacemaker-3.9" epoch="1" admin_epoch="0"
num_updates="0" have-quorum="1">
<configuration><crm_config><cluster_property_set id="options">
<nvpair id="fencing" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes>{nodes}</nodes><resources>{resources}</resources><constraints/>
</configuration><status>{states}</status></cib>"""
STANDBY = """<node id="3"><instance_attributes id="nodes-3">
<nvpair id="nodes-3-standby" name="standby" value="on"/></instance_attributes></node>"""


def get_agent(key):
    return "VirtualDomain" if key.startswith("vm-") else "lxc"


def describe_guest(key, stickiness=1000, autoset="0"):
    options = {"config": definition_copy_path(key)} | dict.fromkeys(AUTOSET_OPTIONS, autoset)
    pairs = "".join(f'<nvpair id="{key}-{x}" name="{x}" value="{y}"/>' for x, y in options.items())
    return f"""<primitive id="{key}" class="ocf" provider="slipway" type="{get_agent(key)}">
<instance_attributes id="{key}-options">{pairs}</instance_attributes>
<meta_attributes id="{key}-meta">
<nvpair id="{key}-sticky" name="resource-stickiness" value="{stickiness}"/>
</meta_attributes></primitive>"""


def describe_node(name, running):
    history = "".join(
        f"""<lrm_resource id="{key}" class="ocf" provider="slipway" type="{get_agent(key)}">
<lrm_rsc_op id="{key}_last_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0"
transition-key="1:1:0:00000000-0000-0000-0000-000000000000"
op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" crm_feature_set="3.20.0"/></lrm_resource>"""
        for key in running
    )
    return f"""<node_state id="{name[-1]}" uname="{name}" in_ccm="true" crmd="online" join="member"
expected="member"><lrm><lrm_resources>{history}</lrm_resources></lrm></node_state>"""


class Cluster:
    """Three nodes with `ram` GiB, and running guests: their node and GiB by key."""

    def __init__(self, folder, ram, guests, **settings):
        self.path, self.guests = folder / "cib.xml", guests
        self.ram = {f"node{n}": size for n, size in enumerate(ram, 1)}
        nodes = "".join(f'<node id="{name[-1]}" uname="{name}"/>' for name in self.ram)
        resources = "".join(describe_guest(key, **settings) for key in guests)
        states = "".join(
            describe_node(name, [key for key in guests if guests[key][0] == name])
            for name in self.ram
        )
        self.path.write_text(CIB.format(nodes=nodes, resources=resources, states=states))

    def plan(self, node):
        own = {key: size * GIB for key, (place, size) in self.guests.items() if place == node}
        cib = ElementTree.parse(self.path).getroot()
        return plan_memory_update(cib, node, self.ram[node] * GIB, own)

    def cibadmin(self, *words, **options):
        return run(["cibadmin", *words], env={"CIB_file": str(self.path)}, **options)

    def apply(self, change, check=True):
        words = ("--modify", "--xml-pipe", "--xpath", change[0])
        return self.cibadmin(*words, input=ElementTree.tostring(change[1]), check=check).status

    def upgrade(self):
        """Upgrade one node after the other. No guest may stop or move meanwhile."""
        for node in self.ram:
            self.apply(self.plan(node))
            assert self.actions() == {} and self.plan(node) is None

    def actions(self, *events):
        # The recorded start has no parameters, so those of the resource would count as changed.
        plain = self.path.with_name("plain.xml")
        options = r"(?s)<instance_attributes.*?</instance_attributes>"
        plain.write_text(re.sub(options, "", self.path.read_text()))
        said = run(["crm_simulate", "-x", plain, "--run", *events]).stdout
        found = re.findall(r"\* (?:Start|Stop|Move|Recover|Restart) +(\S+) +\(.*?(\S+) +\)", said)
        return dict(found)


def test_failover_goes_to_the_node_with_the_most_free_memory(tmp_path):
    guests = {"vm-lost": ("node1", 8), "vm-big": ("node2", 28)}
    guests |= {f"container-small{n}": ("node3", 1) for n in range(3)}
    cluster = Cluster(tmp_path, (32, 32, 32), guests)
    assert cluster.actions() == {}
    assert cluster.actions("--node-fail=node1") == {"vm-lost": "node2"}
    cluster.upgrade()
    assert cluster.actions("--node-fail=node1") == {"vm-lost": "node3"}


def test_overcommitted_guests_keep_running_and_fail_over(tmp_path):
    guests = {f"vm-big{n}": ("node1", 64) for n in range(3)}
    cluster = Cluster(tmp_path, (4, 16, 128), guests)
    cluster.upgrade()
    assert STRATEGY in cluster.path.read_text()
    assert sorted(cluster.actions("--node-fail=node1").values()) == ["node2", "node3", "node3"]


@pytest.mark.parametrize("settings", [{"stickiness": 0}, {"autoset": "true"}])
def test_the_strategy_is_not_set_where_it_could_move_or_stop_a_guest(tmp_path, settings):
    cluster = Cluster(tmp_path, (4, 16, 128), {"vm-web": ("node1", 2)}, **settings)
    cluster.upgrade()
    assert STRATEGY not in cluster.path.read_text()


@pytest.mark.parametrize(
    ("scope", "xml", "is_set"),
    [
        ("resources", '<primitive id="own" class="ocf" provider="pacemaker" type="Dummy"/>', False),
        ("resources", '<primitive id="ipmi" class="stonith" type="fence_ipmilan"/>', True),
        ("nodes", STANDBY, False),
    ],
)
def test_other_resources_and_standby_nodes_defer_the_strategy(tmp_path, scope, xml, is_set):
    cluster = Cluster(tmp_path, (4, 16, 128), {"vm-web": ("node1", 2)})
    cluster.cibadmin("--modify", "--xml-text", f"<{scope}>{xml}</{scope}>")
    for node in cluster.ram:
        cluster.apply(cluster.plan(node))
    assert (STRATEGY in cluster.path.read_text()) == is_set


def test_a_deleted_resource_is_not_created_again(tmp_path):
    cluster = Cluster(tmp_path, (4, 4, 4), {"vm-web": ("node1", 2)})
    change = cluster.plan("node1")
    cluster.cibadmin("--delete", "--xpath", "//primitive[@id='vm-web']")
    assert cluster.apply(change, check=False) == NO_MATCH
