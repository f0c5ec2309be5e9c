"""Directory login and two-factor authentication, which are the same on all members."""
