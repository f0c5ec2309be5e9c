"""People are told what is wrong, once."""
