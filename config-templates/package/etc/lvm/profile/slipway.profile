# dmeventd extends a thin pool by 20 % when it is 80 % full, if its volume group has free space.
activation {
	thin_pool_autoextend_threshold = 80
	thin_pool_autoextend_percent = 20
}
