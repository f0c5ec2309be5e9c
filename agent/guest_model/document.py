"""XML that can be changed and written again without losing comments, order or prefixes."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from xml.etree.ElementTree import Element, SubElement, TreeBuilder, tostring
from xml.parsers import expat

from agent.core.errors import ErrorCode, SlipwayError

# libxml2, and therefore libvirt, accepts no deeper nesting either.
MAX_DEPTH = 256


class DamagedRecordError(SlipwayError):
    """One of Slipway's records in a guest's definition cannot be read."""


class InvalidDefinitionError(SlipwayError):
    """A text is not the definition of a VM."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"the VM's definition is not valid domain XML: {reason}")


@contextmanager
def parsing_definition(name: str) -> Iterator[None]:
    """Report a value that the block cannot parse as a SlipwayError with the code INVALID."""
    try:
        yield
    except (ValueError, InvalidDefinitionError, DamagedRecordError) as error:
        reason = str(error) if isinstance(error, SlipwayError) else "a value has an unknown form"
        message = f"the configuration of {name} cannot be read: {reason}"
        raise SlipwayError(message, code=ErrorCode.INVALID) from error


def parse(text: str, tag: str) -> Element:
    """Return the root element, which must have this tag. Raises InvalidDefinitionError.

    Namespaces are not resolved: "qemu:commandline" is a tag, and "xmlns:qemu" an attribute.
    """
    builder, parser, depth = TreeBuilder(insert_comments=True), expat.ParserCreate(), 0

    def start(name: str, attributes: dict[str, str]) -> None:
        nonlocal depth
        depth += 1
        if depth > MAX_DEPTH:
            raise InvalidDefinitionError(f"it is nested more than {MAX_DEPTH} levels deep")
        builder.start(name, attributes)

    def end(name: str) -> None:
        nonlocal depth
        depth -= 1
        builder.end(name)

    def reject_doctype(*_declaration: object) -> None:
        raise InvalidDefinitionError("it has a DOCTYPE")

    parser.StartElementHandler, parser.EndElementHandler = start, end
    parser.CharacterDataHandler, parser.CommentHandler = builder.data, builder.comment
    parser.StartDoctypeDeclHandler = reject_doctype
    try:
        parser.Parse(text, True)
    except (expat.ExpatError, UnicodeError) as error:
        raise InvalidDefinitionError(str(error)) from None
    root = builder.close()
    if root.tag != tag:
        raise InvalidDefinitionError(f"it begins with <{root.tag}>, not <{tag}>")
    return root


def serialize(root: Element) -> str:
    """Return the text of a document."""
    return tostring(root, encoding="unicode") + "\n"


def is_element(node: Element) -> bool:
    """Return whether a node is an element: the tag of a comment is a function."""
    return not callable(node.tag)


def list_children(element: Element) -> list[tuple[int, Element]]:
    """Return the child elements with their indexes, without comments."""
    return [(index, child) for index, child in enumerate(element) if is_element(child)]


def get_attribute(element: Element, path: str, name: str, default: str = "") -> str:
    """Return an attribute of the first element at a path."""
    found = element.find(path)
    return default if found is None else found.get(name, default)


def get_text(element: Element | None) -> str:
    """Return an element's text as libvirt reads it: also what follows a comment or a child."""
    if element is None:
        return ""
    inner = (
        (get_text(child) if is_element(child) else "") + (child.tail or "") for child in element
    )
    return (element.text or "") + "".join(inner)


def ensure_child(element: Element, path: str) -> Element:
    """Return the first element at a path of tags, after adding those that are missing."""
    for tag in path.split("/"):
        found = element.find(tag)
        element = SubElement(element, tag) if found is None else found
    return element


def remove_children(root: Element, parent: str, child: str) -> None:
    """Remove the matching children of all elements at a path."""
    for element in root.findall(parent):
        for old in element.findall(child):
            element.remove(old)
