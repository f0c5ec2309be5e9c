"""Lists, starts and stops the guests of this node: VMs and containers."""
