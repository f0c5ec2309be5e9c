"""The disks of a running node: their RAID arrays and pools, and disk replacement."""
