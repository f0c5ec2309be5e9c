"""How this machine is: facts that nobody else collects."""
