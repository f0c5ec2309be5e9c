"""Turn an answer file and an inventory into a list of actions, without side effects."""
