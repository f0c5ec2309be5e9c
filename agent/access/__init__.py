"""Who may log in and do what: directory login, second factors, pools and roles."""
