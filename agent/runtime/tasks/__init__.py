"""Tasks: long operations that have an ID, a log and a result, and outlive their caller."""
