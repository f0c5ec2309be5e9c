"""A node's life: first boot, adoption, joining and leaving, maintenance, repairs and upgrades."""
