"""The certificate of the web UI, from the site or by ACME. Cluster certificates are separate."""
