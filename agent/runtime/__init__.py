"""Authorizes a call of an operation, and runs it here, as a task, or on another member."""
