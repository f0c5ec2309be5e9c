"""The macros of Proxmox VE's firewall that one rule can express."""

from __future__ import annotations

# The protocol and the ports of each macro.
MACROS = {
    "HTTP": ("tcp", "80"),
    "HTTPS": ("tcp", "443"),
    "IMAPS": ("tcp", "993"),
    "LDAP": ("tcp", "389"),
    "LDAPS": ("tcp", "636"),
    "MySQL": ("tcp", "3306"),
    "NTP": ("udp", "123"),
    "Ping": ("icmp", ""),
    "PostgreSQL": ("tcp", "5432"),
    "RDP": ("tcp", "3389"),
    "SMTP": ("tcp", "25"),
    "SMTPS": ("tcp", "465"),
    "SSH": ("tcp", "22"),
    "Submission": ("tcp", "587"),
    "Web": ("tcp", "80,443"),
}
