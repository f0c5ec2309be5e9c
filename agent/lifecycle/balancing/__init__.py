"""Migrates VMs to even out the load of the members, on request or automatically."""
