"""Pools of guests, the roles that users and groups have, and their enforcement."""
