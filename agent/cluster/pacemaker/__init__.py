"""Configure and query Corosync, Pacemaker and sbd."""
