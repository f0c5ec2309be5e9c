"""The description of a request in the task list and the audit log."""

from agent.guests.vm.model import AddNicRequest, NicSettings
from agent.guests.vm.operations import add_vm_nic


def test_nested_settings_are_described_as_words():
    request = AddNicRequest(name="web", settings=NicSettings(bridge="vmbr1", vlan=20))
    expected = "slipway vm nic add name=web settings=bridge=vmbr1,vlan=20"
    assert add_vm_nic.describe(request) == expected
