"""Replaces bcrypt for ceph-mgr, whose modules import it but cannot load it in Debian 13."""
