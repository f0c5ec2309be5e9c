"""The routes of VMs: creation, settings, disks, clones and the guest agent."""
