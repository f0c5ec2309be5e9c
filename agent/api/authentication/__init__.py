"""Who is calling the API: tickets from a password login, and API tokens."""
