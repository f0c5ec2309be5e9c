#!/bin/sh
# Replaces live-boot's "toram" function. The original also copies the package repository, which is
# almost half of the medium and which the installer never reads.

copy_live_to() {
    medium=$1
    copy=${medium}_copy
    # The installation ISO has no repository.
    omitted=$(du -sk "$medium/repository" 2>/dev/null | cut -f1)
    needed=$(($(du -sk "$medium" | cut -f1) - ${omitted:-0} + 5000))
    available=$(awk '/^MemAvailable:/ { print $2 }' /proc/meminfo)
    if [ "$available" -lt "$needed" ]; then
        echo "slipway: the medium is not copied: it needs $needed KiB of RAM, $available KiB are free"
        return 1
    fi
    mkdir "$copy"
    mount -t tmpfs -o "size=${needed}k" tmpfs "$copy"
    echo "slipway: copying $((needed / 1024)) MiB from the medium to RAM"
    rsync --archive --info=progress2 --exclude=/repository "$medium/" "$copy" ||
        panic "The medium could not be copied to RAM. Check the medium, and boot again."
    umount "$medium"
    mount -r -o move "$copy" "$medium"
    rmdir "$copy"
}
