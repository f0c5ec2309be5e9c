"""Metadata, cloud-init, the start order and the requests' limits, without a hypervisor."""

from __future__ import annotations

import json

import pytest

from agent.core.errors import SlipwayError
from agent.guest_model.cloud_init import (
    CloudInit,
    read_cloud_init,
    render_seed,
    with_cloud_init,
)
from agent.guest_model.container import ContainerConfig
from agent.guest_model.hardware import read_hardware
from agent.guest_model.hardware_change import HardwareChange, with_hardware
from agent.guest_model.metadata import GuestMetadata, read_metadata, with_metadata
from agent.guest_model.spellings import read_spellings
from agent.guest_model.vm import Vm, get_seed_path
from agent.guests import start_order
from agent.guests.metadata import MetadataRequest
from agent.guests.vm import cloud_init
from agent.guests.vm.model import CloudInitChange, CreateRequest, NicSettings
from tests.places import DATA

ONE, TWO = (f"6f1c2a34-5b6d-4e7f-8a90-00000000000{number}" for number in (1, 2))
WEB = Vm(
    f"<domain><name>web</name><uuid>{ONE}</uuid><memory unit='GiB'>1</memory><devices>"
    "<interface type='bridge'><mac address='52:54:00:00:00:01'/></interface></devices></domain>"
)
CLOUD = cloud_init.with_values(WEB, {"user": "ann"})
REALISTIC = sorted((DATA / "guests").rglob("*.xml"))


@pytest.mark.parametrize("definition", [WEB, ContainerConfig("lxc.uts.name = web\n")])
def test_metadata_survives_any_text_and_can_be_removed(definition):
    text = "</description>\nlxc.hook.pre-start = /bin/sh \\1 ü"
    changed = MetadataRequest(description=text, tags=["b", "a", "b"]).apply_metadata(definition)
    changed = MetadataRequest(protected=True).apply_metadata(changed)
    expected = GuestMetadata(description=text, tags=("a", "b"), protected=True)
    assert read_metadata(changed) == expected and changed.parts == definition.parts
    assert "slipway" not in repr(vars(with_metadata(changed, GuestMetadata())))


def test_metadata_of_a_later_release_is_kept():
    changed = MetadataRequest(tags=[]).apply_metadata(
        ContainerConfig('# slipway-guest: {"tags": ["a"], "colour": "red"}\n')
    )
    assert changed.text.strip() == '# slipway-guest: {"colour": "red"}'


@pytest.mark.parametrize("path", REALISTIC, ids=lambda path: path.stem)
def test_a_change_keeps_every_part_and_is_idempotent(path):
    before, change = Vm(path.read_text()), HardwareChange(memory_bytes=64 << 30, cores=16)
    after = with_hardware(before, change)
    assert list(map(str, after.parts)) == list(map(str, before.parts))
    assert (read_hardware(after).cores, read_hardware(after).memory_bytes) == (16, 64 << 30)
    assert with_hardware(after, change) == after


def test_the_seed_is_no_part_and_follows_a_clone():
    clone = CLOUD.as_clone("copy", TWO)
    assert len(CLOUD.parts) == len(WEB.parts) == len(clone.parts)
    assert str(get_seed_path(TWO)) in clone.xml and ONE not in clone.xml
    # A definition that names another VM's seed has a file of this node.
    assert len(Vm(CLOUD.xml.replace(f"<uuid>{ONE}", f"<uuid>{TWO}")).parts) == len(WEB.parts) + 1


def test_only_a_change_or_a_clone_is_a_new_instance():
    def read_id(vm):
        return json.loads(render_seed(vm, read_cloud_init(vm))["meta-data"])["instance-id"]

    assert read_id(CLOUD) == read_id(Vm(CLOUD.xml.replace(">web<", ">shop<")))
    others = (cloud_init.with_values(CLOUD, {"user": "bob"}), Vm(CLOUD.xml.replace(ONE, TWO)))
    assert read_id(CLOUD) not in map(read_id, others)


def test_own_user_data_is_unchanged_hidden_and_limited():
    vm = cloud_init.with_values(CLOUD, {"user_data": "#!/bin/sh\necho '<secret>'\n"})
    files = render_seed(vm, read_cloud_init(vm))
    assert files["user-data"] == "#!/bin/sh\necho '<secret>'\n" and "ann" in files["vendor-data"]
    assert "secret" not in files["vendor-data"] and "secret" not in vm.without_secrets().xml
    with pytest.raises(SlipwayError, match="exceed 16 KiB"):
        with_cloud_init(vm, CloudInit(user_data="#" * 16384))
    with pytest.raises(SlipwayError, match="must begin with"):
        cloud_init.prepare_values(CloudInitChange(user_data="packages: [vim]"))


def test_a_gateway_stays_while_an_address_reaches_it():
    def change(vm, **values):
        return cloud_init.with_addresses(vm, "net0", NicSettings(**values))

    vm = change(CLOUD, addresses=["192.0.2.7/24"], gateways=["192.0.2.1"])
    for address, gateways in (("192.0.2.8/24", ("192.0.2.1",)), ("dhcp", ())):
        assert (
            read_cloud_init(change(vm, addresses=[address])).networks["net0"].gateways == gateways
        )
    for values in ({"gateways": ["2001:db8::1"]}, {"addresses": ["192.0.2.7"]}):
        with pytest.raises(SlipwayError):
            change(vm, **values)


@pytest.mark.parametrize(
    "values",
    [
        {"name": "a,b"},
        {"tags": ["a b"]},
        {"description": "\x1b[2J"},
        {"nic": {"bridge": "vmbr0,model=x"}},
        {"nic": {"mac": "01:00:00:00:00:01"}},
        {"nic": {"rate": float("nan")}},
        {"hardware": {"pinning": "0;1"}},
        {"os": "win11,require=off"},
    ],
)
def test_invalid_values_are_refused(values):
    with pytest.raises(SlipwayError):
        CreateRequest(**{"name": "web"} | values)


def test_later_guests_wait_for_an_earlier_one_but_not_forever(monkeypatch):
    orders = {"vm-db": GuestMetadata(start_order=1, start_delay=30), "vm-app": GuestMetadata()}
    monkeypatch.setattr(start_order, "read_start_metadata", orders.get)
    monkeypatch.setattr(start_order, "_may_start_guests", lambda: True)
    events, now = [], [0]
    sequence = start_order.StartSequence(sleep=events.append, monotonic=lambda: now[0])

    def start(key):
        events.append(key)
        return "no storage" if key == "vm-db" else ""

    assert sequence.start(orders, start).keys() == orders.keys() and events == ["vm-db"]
    now[0] = start_order.PATIENCE_SECONDS
    assert sequence.start(orders, start) == {"vm-db": "no storage"}
    events.clear()
    assert sequence.start(orders, events.append) == {} and events == ["vm-db", 30, "vm-app"]


def test_a_uuid_does_not_pass_off_a_file_of_the_node_as_the_seed():
    drive = "<disk type='block' device='cdrom'><source dev='/srv/x.iso'/><target dev='sda'/></disk>"
    vm = Vm(f"<domain><uuid>/srv/x</uuid><devices>{drive}</devices></domain>")
    assert [str(part.source) for part in vm.parts] == ["/srv/x.iso"]


@pytest.mark.parametrize("definition", [Vm("<domain/>"), ContainerConfig("lxc.uts.name = web\n")])
def test_spellings_are_merged_and_stay_text(definition):
    text = "</metadata>\nlxc.hook.start = /bin/true\x00"
    changed = MetadataRequest(spellings={"a": text, "b": "1"}).apply_metadata(definition)
    changed = MetadataRequest(spellings={"b": None, "c": ""}).apply_metadata(changed)
    assert read_spellings(changed) == {"a": text, "c": ""}
    assert read_metadata(changed) == read_metadata(definition)


MIME = 'Content-Type: multipart/mixed; boundary="B"\n\n--B\nContent-Type: text/cloud-config\n\n'


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("#cloud-config\npackages:\n\t- secret\n", "not valid YAML: see line 3"),
        ("#cloud-config\npackages: [secret\n", "not valid YAML"),
        ("#cloud-config\nsecret\n", "keys with values"),
        ("#cloud-config\nusers:\n\u00a0 - secret\n", "no-break space on line 3"),
        (f"{MIME}a: [secret\n--B--\n", "part 1 of the user-data is not valid YAML"),
    ],
)
def test_user_data_that_cloud_init_would_discard_is_refused(text, reason):
    with pytest.raises(SlipwayError, match=reason) as refused:
        cloud_init.prepare_values(CloudInitChange(user_data=text))
    assert "secret" not in str(refused.value)


@pytest.mark.parametrize(
    "text",
    ["#cloud-config\n", "## template: jinja\n#cloud-config\na: {{ b }}", f"{MIME}a: b\n--B--"],
)
def test_valid_user_data_is_kept(text):
    assert cloud_init.prepare_values(CloudInitChange(user_data=text))["user_data"] == text
