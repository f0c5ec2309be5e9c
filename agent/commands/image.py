"""`slipway image`: the ISOs and cloud images from which VMs are created."""

from __future__ import annotations

import argparse
from pathlib import Path

from agent.commands.calls import add_no_wait_option, add_node_option, call_change, call_operation
from agent.commands.output import (
    print_json,
    print_rows,
)
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import add_request_options, read_request
from agent.commands.template import print_available
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.core.sizes import format_megabytes
from agent.guests.images import operations


def add_parser(commands: Subcommands) -> None:
    """Add `image` to the command line."""
    actions = add_command_group(
        commands,
        "image",
        "manage ISOs and cloud images",
        "Download, upload, list and delete the ISOs and cloud images from which VMs are created.",
        "slipway image download debian/13",
    )
    parser = add_command(
        actions,
        "list",
        "list stored or downloadable images",
        "List the ISOs and cloud images in this node's storages. With --available, list the cloud "
        "images that the template sources offer.",
        "slipway image list --available",
    )
    selection = parser.add_mutually_exclusive_group()
    selection.add_argument("--storage", default="", help="list only this storage")
    selection.add_argument("--available", action="store_true", help="list downloadable images")
    add_json_option(parser)
    add_node_option(parser)
    set_handler(parser, show_images)

    parser = add_command(
        actions,
        "download",
        "download an ISO or cloud image",
        "Download a cloud image from the template sources, or an ISO or cloud image from a URL, "
        "which needs a checksum.",
        "slipway image download debian/13",
        "slipway image download https://example.org/installer.iso --checksum sha256:DIGEST",
    )
    parser.add_argument("source", metavar="SOURCE", help="a name such as debian/13, or a URL")
    _add_target_options(parser)
    add_node_option(parser)
    parser.set_defaults(takes_secret=True)
    set_handler(parser, download_image)

    parser = add_command(
        actions,
        "upload",
        "copy an ISO or cloud image into a storage",
        "Verify a file on this node, and copy it into a storage.",
        "slipway image upload ./installer.iso --storage nas",
    )
    parser.add_argument("file", type=Path, metavar="FILE", help="the ISO or cloud image")
    _add_target_options(parser)
    set_handler(parser, upload_image)

    parser = add_command(
        actions,
        "delete",
        "delete an ISO or cloud image",
        "Delete an image that no VM uses. VMs that were created from it are not affected.",
        "slipway image delete local:installer.iso",
    )
    parser.add_argument("image", metavar="[STORAGE:]NAME", help="the image")
    add_request_options(parser, operations.DeleteRequest)
    add_node_option(parser)
    add_dry_run_option(parser)
    set_handler(
        parser, delete_image, question="Delete image {image}?", report="Deleted image {image}."
    )


def _add_target_options(parser: argparse.ArgumentParser) -> None:
    add_request_options(parser, operations.AddRequest)
    add_dry_run_option(parser)
    add_no_wait_option(parser)


def show_images(options: argparse.Namespace) -> int:
    """Print the images. Returns the exit status."""
    if options.available:
        offers = call_operation(options, operations.list_available_images, Request())
        return print_available(offers, as_json=options.json)
    request = operations.ListRequest(storage=options.storage)
    result = call_operation(options, operations.list_images, request)
    if options.json:
        return print_json(result)
    width = max((len(str(image)) for image in result.images), default=0)
    rows = (
        (f"{x!s:{width}}", f"{x.kind:5}", f"{format_megabytes(x.size_bytes):>10}")
        for x in result.images
    )
    return print_rows("IMAGE,KIND,SIZE", rows)


def download_image(options: argparse.Namespace) -> int:
    """Download an image."""
    request = read_request(operations.DownloadRequest, options, source=options.source)
    return call_change(options, operations.download_image, request)


def upload_image(options: argparse.Namespace) -> int:
    """Copy a file into a storage."""
    request = read_request(operations.UploadRequest, options, file=options.file.absolute())
    return call_change(options, operations.upload_image, request)


def delete_image(options: argparse.Namespace) -> int:
    """Delete an image."""
    request = read_request(operations.DeleteRequest, options, image=options.image)
    return call_change(options, operations.delete_image, request)
