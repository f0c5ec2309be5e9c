"""Hardware and operating system health checks of this node."""
