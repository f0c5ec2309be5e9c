"""Faults of one member. Each lasts as long as its context."""

import os
from contextlib import contextmanager, suppress


@contextmanager
def cut_power(node):
    node.power_off()
    yield


@contextmanager
def cut_all_links(node, links=(0, 1)):
    node.switch.cut(node.number, connected=False, links=links)
    yield
    node.switch.cut(node.number, connected=True)


def cut_first_link(node):
    return cut_all_links(node, (0,))


@contextmanager
def fill_disk(node):
    with (filler := node.folder / "filler").open("wb") as file:
        for power in range(32, 11, -1):
            with suppress(OSError):
                os.posix_fallocate(file.fileno(), filler.stat().st_size, 1 << power)
    assert os.statvfs(filler).f_bavail < 256
    yield
    filler.unlink()


FAULTS = (cut_power, cut_all_links, cut_first_link, fill_disk)
