"""Runs an operation where it belongs: in this process, as a task, or on another member."""
