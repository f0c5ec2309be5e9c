"""What a guest consists of: the only reader of libvirt's domain XML and of LXC's configuration."""
