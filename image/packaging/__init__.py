"""The node's Debian packages, their man pages, and the signed repository of a release."""
