"""The consoles that the node's service streams: a VM's screen and serial port, and a shell."""
