"""Guest storage: the file system for VM disk images, and the configured storages."""
