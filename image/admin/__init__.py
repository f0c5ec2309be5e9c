"""The workstation's `slipway` command and its packages: the wheel and `slipway-admin`."""
