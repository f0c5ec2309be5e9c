"""Renders the route table of docs/api.md. Run this module to write it into the page."""

from agent.api.openapi import summarize_route
from agent.api.routing import load_routes
from tests.places import TOP

PAGE = TOP / "docs/api.md"
HEAD = "| Route | Role | Purpose |\n|---|---|---|\n"


def render_table():
    rows = []
    for route in load_routes():
        role = "none" if route.public else route.role.name.lower().replace("anyone", "any user")
        summary = summarize_route(route).replace("|", "\\|")
        rows.append(
            f"| `{route.method} {route.path.replace(':path}', '}')}` | {role} | {summary} |\n"
        )
    return HEAD + "".join(rows)


if __name__ == "__main__":
    PAGE.write_text(PAGE.read_text().partition(HEAD)[0] + render_table())
