"""HA-managed guests: Pacemaker runs each on one member, and fails it over if that member fails."""
