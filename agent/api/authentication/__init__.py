"""Who is calling the API: tickets from a password login, and API tokens."""

from agent.api.authentication.credentials import authenticate

__all__ = ["authenticate"]
