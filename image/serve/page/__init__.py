"""The web UI and JSON API that list the site's machines."""
