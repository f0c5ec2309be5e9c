"""The cluster's operations that also involve its guests: status, joining and leaving."""
