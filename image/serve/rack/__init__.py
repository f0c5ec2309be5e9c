"""The servers whose BMCs the site file names: their power, and the start of their installation."""
