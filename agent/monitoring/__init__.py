"""What the cluster has and how it is doing: inventory, usage, health, problems and alerts."""
