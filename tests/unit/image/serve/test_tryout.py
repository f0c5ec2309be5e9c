"""The answers of `try --nodes 3`, from the netboot server or a kit, through the real planner."""

from __future__ import annotations

import json
from contextlib import closing

from agent.cluster.forming.member_files import render_corosync_conf
from agent.cluster.kit import ClusterKit
from agent.node import config
from image.serve.load_site import load_site
from image.serve.site_check import find_site_problems
from image.tryout import fleet, netboot_cluster
from installer.answers.load import load_answer
from installer.plan.model import WriteSecret
from installer.plan.planner import collect_secrets, make_plan
from tests.unit.image.serve.server import Server
from tests.unit.installer.plan.cluster_samples import node_config
from tests.unit.installer.plan.network.machines import nic
from tests.unit.installer.plan.storage.machines import disk, machine

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"


def install(content, spec):
    """Plan an emulated server. Return its name, its network profiles, and its kit."""
    nics = tuple(nic(index, mac=card.mac) for index, card in enumerate(spec.nics))
    disks = (disk(each.name) for each in spec.disks)
    answer = load_answer(json.dumps(content).encode(), spec.name, "json").answer
    plan = make_plan(answer, machine(*disks).model_copy(update={"interfaces": nics}))
    node = node_config(plan)
    assert node.cluster.mode == "form"
    names = {x.path: x.secret for x in plan.actions if isinstance(x, WriteSecret)}
    word = collect_secrets(answer)[names[str(config.FORMING_KIT)]].get_secret_value()
    profiles = "".join(x.content for x in plan.files if x.path.endswith(".nmconnection"))
    return node.name, profiles, ClusterKit.decode(word)


def check_one_cluster(nodes, links):
    kit = nodes[0][2]
    assert kit.ha and sorted(name for name, _, _ in nodes) == list(kit.nodes)
    (corosync,) = {render_corosync_conf(own)[0] for _, _, own in nodes}
    for name, profiles, own in nodes:
        assert f"name: {name}\n" in corosync
        assert all(f"_addr: {address}\n" in corosync for address in kit.nodes[name])
        assert own == kit and len(kit.nodes[name]) == links
        assert all(f"={address}/24" in profiles for address in kit.nodes[name])


def test_the_netboot_server_gives_three_servers_one_kit(tmp_path):
    (tmp_path / "site.toml").write_text(netboot_cluster.make_site_file(3, KEY))
    server = Server(load_site(tmp_path / "site.toml"), tmp_path)
    specs = netboot_cluster.make_netboot_specs(3, "uefi")
    with closing(server.store):
        assert find_site_problems(server.loaded) == ()
        nodes = [install(server.install(number), specs[number - 1]) for number in (3, 1, 2)]
    check_one_cluster(nodes, links=1)
    assert nodes[0][2].nodes["node1"] == (netboot_cluster.make_node_address(0),)


def test_the_fleet_has_one_kit_with_both_links():
    answers, specs = fleet.make_fleet_answers(3, KEY), fleet.make_fleet_specs(3, "uefi")
    check_one_cluster(list(map(install, answers, specs)), links=2)
