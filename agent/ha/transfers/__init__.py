"""The network and the bandwidth limit with which guests' data travels between members."""
