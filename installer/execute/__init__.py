"""Execute the actions of a plan. Each action runs one or two tools."""
