"""Tests a VM's backup by restoring it and booting it without a network."""
