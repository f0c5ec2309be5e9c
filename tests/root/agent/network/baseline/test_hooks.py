"""The start hooks call Slipway for every port that needs it, and for no ordinary guest."""

import pytest

from agent.core.process import run
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import nics as lxc
from agent.guest_model.lxc.model import ContainerNetwork
from agent.guest_model.metadata import GuestMetadata, with_metadata
from agent.guest_model.nics import NicChange, with_nic
from agent.guest_model.port_policy import PortPolicy, without_exceptions
from agent.guest_model.vm import Vm
from agent.network.baseline import enforcement
from tests.baseline_guests import PLAIN, UPLINK, check_older_vm
from tests.places import TOP
from tests.root.agent.guests.vm.real_node import node, vm  # noqa: F401
from tests.unit.agent.own_node import MACHINE

DECOY = GuestMetadata(
    description='urn:slipway:ports">{"closed": true}<\n# slipway-ports: {"closed": true}\n'
)
POLICIES = [{}, {"guard": "off"}, {"guard": "router"}, {"trunks": "any"}, {"trunks": "20"}]


def calls_slipway(path, definition="", **env):
    enforcement.PORTS.mkdir(parents=True, exist_ok=True)
    script = (
        (TOP / "config-templates/package" / path)
        .read_text()
        .replace("/usr/bin/slipway", "echo called")
    )
    argv = ["sh", "-c", script, "hook", "web", "start", "begin"]
    return "called" in run(argv, env=env, input=definition).stdout


def test_an_older_vm_stays_a_trunk_until_it_is_closed(vm):  # noqa: F811
    run(["sh", "-ec", f"{UPLINK}\n{PLAIN}"])
    check_older_vm(lambda line: vm(*line.split()[1:]), is_on_ovs=False)


@pytest.mark.parametrize("policy", POLICIES)
def test_libvirts_hook_recognizes_the_record_as_libvirt_writes_it(vm, policy):  # noqa: F811
    new = without_exceptions(Vm(MACHINE.format(name="web", devices="", firmware="")))
    new = with_nic(new, "net0", NicChange(mac="52:54:00:00:00:01", bridge="vmbr0", **policy))
    run(["virsh", "define", "/dev/stdin"], input=with_metadata(new, DECOY).xml)
    definition = run(["virsh", "dumpxml", "web"]).stdout
    assert calls_slipway("etc/libvirt/hooks/qemu.d/slipway", definition) == bool(policy)


@pytest.mark.usefixtures("node")
@pytest.mark.parametrize("policy", POLICIES)
def test_lxcs_hook_recognizes_the_record(tmp_path, policy):
    nic = ContainerNetwork("vmbr0", "02:00:00:00:00:01", policy=PortPolicy(**policy))
    config = lxc.with_nic(without_exceptions(ContainerConfig("")), nic)
    (path := tmp_path / "config").write_text(with_metadata(config, DECOY).text)
    env = {"LXC_NAME": "web", "LXC_CONFIG_FILE": str(path)}
    assert calls_slipway("usr/lib/slipway/lxc-firewall-hook", **env) == bool(policy)
