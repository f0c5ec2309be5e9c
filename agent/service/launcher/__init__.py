"""The thin client, with which every `slipway` command begins."""
