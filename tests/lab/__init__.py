"""Integration tests on emulated servers. The package image.tryout runs the servers."""
