"""The routes that VMs and containers share: power, snapshots and migration."""
