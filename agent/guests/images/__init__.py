"""ISOs and cloud images in storages, and the inspection of disk images from other systems."""
