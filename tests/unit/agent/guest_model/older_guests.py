"""A VM whose NICs have no record of their exceptions."""

from agent.guest_model.vm import Vm

UUID = "00000000-0000-4000-8000-000000000001"
NIC = "<interface type='bridge'><mac address='52:54:00:00:00:0{}'/><source bridge='vmbr0'/>{}"


def older_vm(*vlans):
    nics = "".join(f"{NIC.format(*each)}</interface>" for each in enumerate(vlans))
    return Vm(f"<domain><name>web</name><uuid>{UUID}</uuid><os/><devices>{nics}</devices></domain>")
