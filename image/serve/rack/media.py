"""Serves the boot image for virtual media, with one installation's kernel parameters in its menu.

The build leaves a blank menu in the image, which each response fills in. Neither a URL nor its
tokens reach a disk, so they end with this process.
"""

from __future__ import annotations

import mmap
import re
import secrets
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response, StreamingResponse
from starlette.routing import Route

from agent.core.errors import SlipwayError
from image.serve.netboot_scripts import BLANK_MENU, BOOT_IMAGE, render_media_menu

CHUNK_BYTES = 1 << 20
RANGE = re.compile(r"bytes=([0-9]{0,18})-([0-9]{0,18})")


@dataclass(frozen=True)
class _Image:
    # A mapping keeps the file that it was made from, even if a build replaces that.
    content: mmap.mmap
    offset: int
    menu: bytes

    def read(self, start: int, end: int) -> Iterator[bytes]:
        after = self.offset + len(self.menu)
        for begin in range(start, end, CHUNK_BYTES):
            stop = min(begin + CHUNK_BYTES, end)
            chunk = bytearray(self.content[begin:stop])
            if (first := max(begin, self.offset)) < (last := min(stop, after)):
                chunk[first - begin : last - begin] = self.menu[
                    first - self.offset : last - self.offset
                ]
            yield bytes(chunk)


class BootMedia:
    """The images that are offered at present. `prefix` begins each of their URLs."""

    def __init__(self, netboot: Path, http: str) -> None:
        self._path, self.prefix = netboot / BOOT_IMAGE, f"{http}/media/"
        self._images: dict[str, _Image] = {}

    def routes(self) -> list[Route]:
        """Return the route of the images. Some BMCs accept only a URL that ends in .iso."""
        return [Route("/media/{token}/slipway.iso", self.download)]

    def offer(self, parameters: Sequence[str]) -> str:
        """Return the secret URL of an image that boots with these. Raises SlipwayError."""
        menu = render_media_menu(parameters)
        try:
            with self._path.open("rb") as file:
                content = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
            if (offset := content.find(BLANK_MENU)) < 0:
                raise ValueError
        except (OSError, ValueError):
            hint = "Build the netboot files with: slipway build"
            raise SlipwayError(f"{self._path} is missing or damaged", hint=hint) from None
        self._images[token := secrets.token_hex(16)] = _Image(content, offset, menu)
        return f"{self.prefix}{token}/slipway.iso"

    def withdraw(self, url: str) -> None:
        """Make a URL invalid."""
        self._images.pop(url.removeprefix(self.prefix).partition("/")[0], None)

    async def download(self, request: Request) -> Response:
        """Serve an image or a range of it. BMCs read it as the server reads its drive."""
        if (image := self._images.get(request.path_params["token"])) is None:
            return PlainTextResponse("This image is no longer offered.\n", 404)
        size = len(image.content)
        start, end, status, headers = 0, size, 200, {"Accept-Ranges": "bytes"}
        if (found := RANGE.fullmatch(request.headers.get("range", ""))) and any(found.groups()):
            start = int(found[1]) if found[1] else max(size - int(found[2]), 0)
            end = min(int(found[2]) + 1, size) if all(found.groups()) else size
            if start >= end:
                return Response(status_code=416, headers={"Content-Range": f"bytes */{size}"})
            status, headers["Content-Range"] = 206, f"bytes {start}-{end - 1}/{size}"
        headers |= {"Content-Length": str(end - start), "Cache-Control": "no-store"}
        chunks = image.read(start, start if request.method == "HEAD" else end)
        return StreamingResponse(chunks, status, headers, "application/octet-stream")
