"""How clients have written the settings of storages, backup jobs and HA, and their comments.

Clients compare text, so they must read back what they have written. A route shows such a text only
while it still agrees with the setting, which a command may have changed.
"""
