"""The configuration's secrets: a file for each on every member, and a random ID in the records."""
