"""A pool's administrator gains no access through a disk that a VM only uses."""

import pytest

from agent.access import node_access
from agent.core.caller import Caller, Role, acting_as
from agent.core.errors import SlipwayError
from agent.guest_model.disks import list_disks
from agent.guest_model.drives import DriveOptions
from agent.guest_model.metadata import GuestMetadata, with_metadata
from agent.guest_model.vm import Vm
from agent.guests.vm.drives import with_owned_options

DELEGATED = Caller("ann", Role.ADMINISTRATOR, is_delegated=True)
DISK = """<disk type="file" device="disk"><driver name="qemu" type="raw"/>
<source file="/srv/data.img"/><target dev="vda" bus="virtio"/>{}</disk>"""


def make_vm(devices):
    uuid = "<uuid>0b1c5c1e-5d0a-4c57-8f0e-3f1d2a9c7b64</uuid>"
    return Vm(f'<domain type="kvm"><name>web</name>{uuid}<devices>{devices}</devices></domain>')


def test_only_the_vms_own_disk_becomes_writable_again():
    lent, own = make_vm(DISK.format("<readonly/>")), make_vm(DISK.format(""))
    with acting_as(DELEGATED):
        own = with_owned_options(own, "vda", DriveOptions(read_only=True))
        assert not list_disks(with_owned_options(own, "vda", DriveOptions()))[0].read_only
        with_owned_options(lent, "vda", DriveOptions(read_only=True, cache="none"))
        with pytest.raises(SlipwayError, match="permitting writes to the read-only"):
            with_owned_options(lent, "vda", DriveOptions())
    assert not list_disks(with_owned_options(lent, "vda", DriveOptions()))[0].read_only


def test_a_rollback_does_not_restore_a_disk_that_is_no_longer_lent():
    lent = make_vm(DISK.format("<shareable/>"))
    with acting_as(DELEGATED):
        node_access.check_rollback(lent, lent)
        node_access.check_rollback(make_vm(""), make_vm(DISK.format("")))
        with pytest.raises(SlipwayError, match="restores the read-only, .* disk vda"):
            node_access.check_rollback(make_vm(""), lent)


def test_a_clone_does_not_get_a_shareable_disk():
    template = with_metadata(make_vm(DISK.format("<shareable/>")), GuestMetadata(template=True))
    with acting_as(DELEGATED), pytest.raises(SlipwayError, match="a shareable disk"):
        node_access.check_clone_source("web", template)
