"""The site, users and faults of the soak test."""
