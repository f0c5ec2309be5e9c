"""The builder's shared parts: step cache, chroots, versions and the site's signing keys."""
