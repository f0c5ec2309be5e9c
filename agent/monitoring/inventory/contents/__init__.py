"""What storages hold: guests' disks, images, templates and backups, and uploads into them."""
