"""Inputs and helpers that several modules share."""

from __future__ import annotations

from agent.node.disk.model import ArrayMember, DiskArray

A = ArrayMember("11", "/dev/disk/by-id/ata-A-part3", "/dev/sda", good=True)
B = ArrayMember("12", "/dev/disk/by-id/ata-B-part3", "/dev/sdb", good=True)
GONE = ArrayMember("12", "/dev/disk/by-id/ata-B-part3", "", good=False)
ROOT = DiskArray("zfs", "rpool", (A, B))
