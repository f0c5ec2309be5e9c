"""A field's declaration is all that its option, its permission and its man page need."""

import argparse
import shlex
from typing import Annotated

import pytest

from agent.__main__ import main
from agent.access.fields import check_fields
from agent.commands.request_options import add_request_options, read_request
from agent.core.errors import SlipwayError
from agent.core.operation import Plan
from agent.core.request_fields import Option, Restriction, find_declaration
from agent.guest_model.device_change import DeviceChange
from agent.guest_model.drives import Drive, DriveOptions
from agent.guest_model.hardware_change import HardwareChange
from agent.guests.container import model as container
from agent.guests.vm import model
from agent.runtime.dispatch import router
from image.packaging.manpages import make_man_sections


@pytest.fixture
def sent(monkeypatch):
    """Run a command line, and return the request of its change."""
    drive = Drive(
        slot="virtio0", target="vda", kind="disk", source=None, options=DriveOptions(discard=True)
    )
    vm = argparse.Namespace(
        name="web", revision="7", next=argparse.Namespace(drives={"virtio0": drive})
    )
    requests = []

    def call(operation, request, _node=""):
        requests.append(request)
        return Plan() if operation.changes else vm

    def run(line):
        assert main(shlex.split(line)) == 0
        return requests[-1]

    monkeypatch.setattr(router, "call", call)
    return run


def test_a_new_field_gets_its_option_permission_and_man_page():
    class NewRequest(model.SetRequest):
        cache_bytes: Annotated[
            int | None,
            Restriction("a large cache", lambda x: x > 1 << 30),
            Option("size of the cache", "SIZE", "cache"),
        ] = None

    parser = argparse.ArgumentParser()
    add_request_options(parser, NewRequest)

    def read(size):
        named = argparse.Namespace(name="web", explain=False)
        return read_request(NewRequest, parser.parse_args(["--cache", size], named))

    assert read("1G") == NewRequest(name="web", cache_bytes=1 << 30)
    check_fields(read("1G"))
    with pytest.raises(SlipwayError, match="a large cache needs the role administrator"):
        check_fields(read("2G"))
    assert ("--cache SIZE", "size of the cache") in next(make_man_sections(parser)).arguments


@pytest.mark.parametrize(
    "settings", [HardwareChange, DeviceChange, DriveOptions, model.NicSettings, container.NewNic]
)
def test_every_setting_has_an_option(settings):
    assert [
        x for x, field in settings.model_fields.items() if not find_declaration(field, Option)
    ] == []


@pytest.mark.parametrize(
    ("options", "values"),
    [
        ("", {}),
        ("--memory 4G --balloon none", {"hardware": {"memory_bytes": 4 << 30, "balloon_bytes": 0}}),
        ("--pin 0-3 --pin 8 --pci none", {"hardware": {"pinning": "0-3,8", "pci": []}}),
        ("--hugepages none", {"hardware": {"hugepages": "none"}}),
        ("--watchdog pause", {"devices": {"watchdog": "i6300esb", "watchdog_action": "pause"}}),
        ("--tpm-version none --no-tablet", {"devices": {"tpm": "", "tablet": False}}),
        ("--cpu-flags aes=on,pcid=off", {"devices": {"cpu_flags": {"aes": True, "pcid": False}}}),
        ("--smbios 'product=a, b=c'", {"devices": {"smbios": {"product": "a, b=c"}}}),
        ("--user none --password-file none", {"cloud_init": {"user": "none", "password": ""}}),
        ("--tags '' --description none", {"tags": [], "description": "none"}),
    ],
)
def test_options_become_fields(sent, options, values):
    assert sent(f"vm set web {options}") == model.SetRequest(name="web", **values)


def test_an_option_of_the_request_hides_that_of_a_nested_model(sent):
    request = sent("vm create web --no-kvm --secure-boot --disk 1G,2G")
    assert request == model.CreateRequest(
        name="web", kvm=False, secure_boot=True, disks=[1 << 30, 2 << 30]
    )


@pytest.mark.parametrize(
    ("text", "servers"), [("::1,::2", ("::1", "::2")), ("none", ()), ("''", ())]
)
def test_vms_and_containers_have_the_same_dns_options(sent, text, servers):
    assert sent(f"vm set web --nameserver {text}").cloud_init.nameservers == servers
    assert sent(f"container set web --nameserver {text}").nameservers == servers


@pytest.mark.parametrize(
    ("option", "kills"), [("--no-kill", False), ("--force-after-timeout", True)]
)
def test_vms_and_containers_have_the_same_options_for_a_timeout(sent, option, kills):
    assert sent(f"vm stop web {option}").force_after_timeout is kills
    assert sent(f"container stop web {option}").force_after_timeout is kills
    # Slipway 0.4.0 kills a container unless it is told not to.
    forwarded = sent(f"container stop web {option}").dump_given_values()
    assert forwarded == {"name": "web", "no_kill": not kills}
    assert container.StopRequest(**forwarded).force_after_timeout is kills


def test_the_defaults_after_a_timeout_are_those_of_the_operations(sent):
    assert sent("vm stop web") == model.StopRequest(name="web")
    assert sent("container stop web") == container.StopRequest(name="web")


def test_a_disk_keeps_the_options_that_are_not_given(sent):
    request = sent("vm disk set web vda --ssd --limits total_iops_sec=5")
    options = DriveOptions(discard=True, ssd=True, limits={"total_iops_sec": 5})
    assert (request.drives["virtio0"].options, request.revision) == (options, "7")


@pytest.mark.parametrize(
    "option", ["--cores 0", "--usb 1:2", "--cpu-flags aes", "--smbios sku=a --smbios sku=b"]
)
def test_an_error_names_the_option(option, capsys):
    assert main(["vm", "set", "web", *option.split()]) == 1
    assert capsys.readouterr().err.startswith(f"slipway: {option.split()[0]}: ")
