"""Where QEMU's tools find a disk."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Image:
    """What qemu-img and qemu-nbd need to open a disk. The format is never guessed.

    Attributes:
        location: An absolute path, or QEMU's name for a disk on a server.
        format: Empty only if the location is a `json:` name, which includes the format.
        continued: Further locations, whose data follows when the image is copied.
        objects: The values of the `--object` options that the location refers to.
    """

    location: str
    format: str
    objects: tuple[str, ...] = ()
    continued: tuple[str, ...] = ()

    @property
    def options(self) -> tuple[str, ...]:
        """The options that precede the location in a command line."""
        return tuple(word for each in self.objects for word in ("--object", each))
