"""Members change their networks under systemd and NetworkManager, across reboots."""

import json

import pytest

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.cluster import api
from tests.cluster.api import CLIENT_WARNINGS, slipway
from tests.cluster.cockpit import browsing
from tests.cluster.forms import has, lacks, on, submit, use
from tests.cluster.laboratory import configuration, wait_online
from tests.cluster.network_manager import install_network_manager
from tests.cluster.person import cable, open_page
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix, CLIENT_WARNINGS]
NEW = "10.99.0.77"


@pytest.fixture(scope="module")
def members(lab):
    made = [lab.blank(number) for number in (1, 2)]
    for node in made:
        install_network_manager(node)
        node.boot()
    wait_for_reply(*made)
    lab.form(made, lab.kit(lab.nodes))
    return made


def reaches(node, address):
    return node.run(["ping", "-c1", "-w1", address], check=False).status == 0


def wait_for_reply(first, second):
    wait_until(lambda: reaches(first, second.addresses[0]) or None, 25, "a reply", where="node1")


def read(node):
    return json.loads(slipway(node, "node network list --json").stdout)


def cut_off(first, second, seconds):
    slipway(second, "node network set vmbr0 --ports none")
    said = slipway(second, f"node network apply --timeout {seconds}").stdout
    assert '- ports = ["eth0"]' in said and not reaches(first, second.addresses[0])


def reboot(node):
    node.power_off()
    # A namespace would keep its interfaces.
    for name in ("vmbr0", "vmbr1"):
        run(["ip", "-n", node.namespace, "link", "delete", name])
    node.boot()


def test_a_change_that_cuts_a_node_off_is_reverted_in_time(members):
    first, second = members
    cut_off(first, second, 15)
    refusal = slipway(second, "node network confirm", check=False).stderr
    assert f"no longer reaches {first.addresses[0]}" in refusal
    wait_for_reply(first, second)
    assert "no network change" in slipway(second, "node network confirm", check=False).stderr
    failed = slipway(second, "node network apply --unattended --timeout 5", check=False)
    assert "cut the node off" in failed.stderr
    wait_for_reply(first, second)
    slipway(second, "node network revert")


def test_a_reboot_keeps_only_what_was_confirmed(members):
    first, second = members
    for line in ("create vmbr1 --address 203.0.113.2/24", "apply", "confirm"):
        slipway(first, f"node network {line} --node node2")
    before = read(second)
    cut_off(first, second, 3600)
    reboot(second)
    wait_for_reply(first, second)
    assert read(second) == before and reaches(second, "203.0.113.2")
    wait_online(first, {"node1", "node2"})


def test_a_client_of_the_api_creates_and_deletes_a_bridge(lab, members):
    first, second = members
    with cable(lab.switch):
        slipway(first, "api enable")
        wait_until(lambda: api.is_serving(first) or None, 300, "the API", where="node1")
        client = api.connect(first, **api.create_token(first, "network"))
        network = client.nodes("node2").network
        wanted = {"type": "bridge", "cidr": "198.51.100.2/24", "comments": "lab", "autostart": 1}
        network.post(iface="vmbr2", **wanted)
        assert wanted.items() <= network("vmbr2").get().items()
        assert not reaches(second, "198.51.100.2") and "mtu" not in network("vmbr2").get()
        api.finish(client, network.put())
        assert reaches(second, "198.51.100.2") and not read(second)["changed"]
        network("vmbr2").delete()
        api.finish(client, network.put())
        assert "vmbr2" not in [each["iface"] for each in network.get()]


def test_one_command_changes_the_address_of_a_link(members):
    first, second = members
    old = second.addresses[0]
    slipway(second, f"node network set vmbr0 --address {NEW}/24")
    assert "cluster links move" in slipway(second, "node network apply", check=False).stderr
    slipway(second, "node network revert")
    slipway(first, f"cluster links move node2 {old} {NEW}")
    wait_online(first, {"node1", "node2"})
    assert read(second)["interfaces"]["vmbr0"]["addresses"] == [f"{NEW}/24"]
    assert reaches(first, NEW) and not reaches(first, old) and NEW in configuration(first)
    assert second.run(["getent", "hosts", "node2.example.org"]).stdout.split()[0] == NEW


def test_the_web_ui_changes_another_nodes_network(lab, members):
    first, second = members
    listed, address = "slipway node network list", "198.51.100.9"
    pending = 'changed": \\[\\]'
    submissions = on(
        "nodes/node2/network",
        use("interfaces-add", has(listed, "vmbr3"), name="vmbr3"),
        use("interface-vmbr3 edit", has(listed, address), addresses=f"{address}/24"),
        use("network-apply", has("ip address", address)),
        use("network-confirm", has(f"{listed} --json", pending)),
        use("interface-vmbr3 delete", lacks(f"{listed} --json", pending)),
        use("network-revert", has(f"{listed} --json", pending)),
    )
    open_page(first)
    with cable(lab.switch), browsing(first.addresses[0], TOP / "out/web-forms") as page:
        page.sign_in()
        page.limit = 120
        for submission in submissions:
            submit(page, second, submission)
