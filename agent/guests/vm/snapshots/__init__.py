"""Snapshots of VMs, and rollback.

A snapshot consists of the disks' own snapshots, one volume with the VM's definition and firmware
state, and optionally one with its memory. A record in the VM's definition lists them. Nothing stays
in libvirt or on the node, so a snapshot on shared storage follows its VM to any member.
"""
