"""The cluster's time: members are each other's time source."""
