"""Recognizes virsh's command lines in the syntax tree of the source."""

import ast


def drop_connection(items):
    """Return a command line of virsh without its URI, so that the verb is the second word."""
    match items:
        case [ast.Starred(ast.Name("VIRSH" | "virsh") | ast.Attribute(attr="VIRSH")), *rest]:
            return [ast.Constant("virsh"), *rest]
        case [ast.Constant("virsh") as program, ast.Constant("--connect"), _, *rest]:
            return [program, *rest]
    return items
