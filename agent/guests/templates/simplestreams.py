"""Simplestreams, as linuxcontainers.org and other image servers publish it.

streams/v1/index.json names lists of products; each product has versions, and each version files
with SHA-256 and size. Nothing is signed: TLS authenticates the lists, and their digests
authenticate the files.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from urllib.parse import quote

from pydantic import BaseModel, ConfigDict, Field, ValidationError

from agent.guests.templates.catalogue import (
    Template,
    TemplateError,
    filter_valid_templates,
    find_archive_suffix,
    is_digest,
)

INDEX_PATH = "streams/v1/index.json"
DATA_TYPE = "image-downloads"
# A root file system as an archive; others are squashfs images, VM disks, and deltas.
ROOTFS_FILE_TYPE = "root.tar"
# linuxcontainers.org has a VM disk for each variant, but only this variant has cloud-init.
# It may have a suffix, as in FreeBSD's "cloud+zfs".
CLOUD_VARIANT, VM_DISK_FILE_TYPE = "cloud", "disk-kvm.img"
# Ubuntu's server has no variants, and its disks of this type have cloud-init.
CLOUD_DISK_FILE_TYPE = "disk1.img"


class StreamModel(BaseModel):
    """A part of a simplestreams document. Unknown fields are ignored."""

    model_config = ConfigDict(frozen=True, extra="ignore")


class IndexEntry(StreamModel):
    """One product list. `path` is relative to the server's URL."""

    path: str
    datatype: str = ""


class StreamIndex(StreamModel):
    """streams/v1/index.json."""

    index: dict[str, IndexEntry]


class ProductFile(StreamModel):
    """One file of a version. `path` is relative to the server's URL."""

    ftype: str = ""
    path: str = ""
    size: int | None = Field(None, ge=0, lt=1 << 63)
    sha256: str = ""


class ProductVersion(StreamModel):
    """The files of one version. Their keys have no meaning."""

    items: dict[str, ProductFile]


class Product(StreamModel):
    """One distribution, release, architecture and variant; versions by their time."""

    os: str
    release: str
    arch: str
    variant: str = "default"
    aliases: str = ""
    versions: dict[str, ProductVersion]


class ProductList(StreamModel):
    """streams/v1/images.json."""

    products: dict[str, Product]


FileFilter = Callable[[Product, ProductFile], bool]


def parse_product_list_paths(document: bytes, where: str) -> tuple[str, ...]:
    """Return the paths of the image lists in the index. Raises TemplateError."""
    try:
        index = StreamIndex.model_validate_json(document).index
    except ValidationError as error:
        raise _not_valid(error, where) from error
    return tuple(entry.path for entry in index.values() if entry.datatype == DATA_TYPE)


def parse_templates(document: bytes, base: str, where: str) -> tuple[Template, ...]:
    """Return the newest version of each product with a root archive. Raises TemplateError.

    `base` is the server's URL, which paths are relative to.
    """
    return _parse_entries(document, base, where, _is_root_archive)


def parse_cloud_images(document: bytes, base: str, where: str) -> tuple[Template, ...]:
    """Return the newest version of each product with a cloud image. Raises TemplateError.

    Their names omit the variant "cloud": debian/13/amd64.
    """
    return tuple(
        replace(image, names=tuple(x.replace(f"/{CLOUD_VARIANT}/", "/") for x in image.names))
        for image in _parse_entries(document, base, where, _is_cloud_image)
    )


def _is_root_archive(_product: Product, item: ProductFile) -> bool:
    return item.ftype.startswith(ROOTFS_FILE_TYPE) and bool(find_archive_suffix(item.path))


def _is_cloud_image(product: Product, item: ProductFile) -> bool:
    is_cloud_variant = product.variant.startswith(CLOUD_VARIANT)
    return item.ftype == (VM_DISK_FILE_TYPE if is_cloud_variant else CLOUD_DISK_FILE_TYPE)


def _parse_entries(
    document: bytes, base: str, where: str, accepts: FileFilter
) -> tuple[Template, ...]:
    try:
        products = ProductList.model_validate_json(document).products
    except ValidationError as error:
        raise _not_valid(error, where) from error
    found = (x for each in products.values() for x in _newest(each, base.rstrip("/"), accepts))
    return tuple(filter_valid_templates(found))


def _newest(product: Product, base: str, accepts: FileFilter) -> Iterator[Template]:
    for version in sorted(product.versions, reverse=True):
        items = product.versions[version].items.values()
        for item in sorted(items, key=lambda item: item.ftype):
            if accepts(product, item) and is_digest("sha256", item.sha256):
                yield Template(
                    names=_names(product),
                    location=f"{base}/{quote(item.path.lstrip('/'), safe='/:')}",
                    digests=(("sha256", item.sha256),),
                    size_bytes=item.size,
                    version=version,
                )
                return


def _names(product: Product) -> tuple[str, ...]:
    """Shortest first: "debian/13/amd64" and not "debian/13/default/amd64"."""
    aliases = [alias.strip() for alias in product.aliases.split(",") if alias.strip()]
    own = f"{product.os.lower()}/{product.release}"
    aliases.append(own if product.variant == "default" else f"{own}/{product.variant}")
    return tuple(sorted({f"{alias}/{product.arch}" for alias in aliases}, key=_shortest))


def _shortest(name: str) -> tuple[int, str]:
    return len(name), name


def _not_valid(error: ValidationError, where: str) -> TemplateError:
    return TemplateError(f"invalid simplestreams index: {error.errors()[0]['msg']}", where=where)
