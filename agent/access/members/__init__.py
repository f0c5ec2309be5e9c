"""The operation with which a member tells the others that the permissions have changed."""
