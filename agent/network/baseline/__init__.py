"""The rules that apply to every guest and node, even while the firewall is disabled."""
