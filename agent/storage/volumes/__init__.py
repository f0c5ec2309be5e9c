"""Volumes: one interface to the guest disks on every type of storage.

`agent.storage.volumes.model.Volume` plans what can be done with a disk. A container's disk is a
`FileSystemVolume`. `agent.storage.volumes.query` finds or names a VM's volume.
"""
