"""The local server: its settings, services, boot disks, encryption and web certificate."""
