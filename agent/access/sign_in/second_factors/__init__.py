"""TOTP secrets that all members share.

The CIB says which secret and which recovery codes of an account are valid, as fingerprints. The
secret itself is only in the file that PAM reads, which members fetch from each other.
"""
