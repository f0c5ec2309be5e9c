"""Alert notifications by mail and webhook, sent once for each change of a problem."""
