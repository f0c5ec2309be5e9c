"""Adding, listing and removing storages, which must know the guests that use them."""
