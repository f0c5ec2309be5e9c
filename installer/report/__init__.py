"""Report installation events to consoles, front ends and web servers."""
