"""The kernels, initrds and GRUB on every EFI system partition (ESP) of the node."""
