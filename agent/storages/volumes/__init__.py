"""Volumes: one interface to the guest disks on every type of storage.

`agent.storages.volumes.query` finds or names a volume, and `agent.storages.volumes.model.Volume`
plans what can be done with it.
"""
