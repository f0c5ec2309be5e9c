"""Failover of guests by Pacemaker, and the replication of their disks."""
