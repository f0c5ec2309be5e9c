"""Creates, runs, changes and migrates VMs and containers, and keeps their images."""
