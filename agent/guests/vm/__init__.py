"""The operations on VMs. Each reads and changes a VM through agent.guests.vm.definition."""
