"""The netboot server. It serves the boot files and an answer file to each machine of a site."""
