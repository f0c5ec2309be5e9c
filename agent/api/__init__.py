"""The REST API, which translates the protocol of Proxmox VE onto operations."""
