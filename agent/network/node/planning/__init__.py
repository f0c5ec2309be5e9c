"""Plans NetworkManager's profiles and Open vSwitch's settings from [network]. Pure."""
