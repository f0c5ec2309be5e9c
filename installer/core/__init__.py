"""The installer's inputs: the installation medium, HTTP servers and the kernel command line."""
