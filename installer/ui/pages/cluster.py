"""The cluster page: run standalone, create a cluster, or join one."""

from __future__ import annotations

from collections.abc import Iterator

from installer.session.draft import SECRET_PLACEHOLDER
from installer.ui.i18n import _
from installer.ui.page import (
    Effects,
    Field,
    Option,
    Page,
    SetFrontEndOnlyValue,
    SingleChoice,
    TextField,
)
from installer.ui.view import PageContext


def cluster_page(view: PageContext) -> Page:
    mode = view.text_at("cluster", "mode") or "none"
    return Page(
        "cluster",
        _("Cluster"),
        help=_(
            "A standalone node can join a cluster later. The first node creates the cluster and "
            "names it. Every other node joins with a single-use join token, which you create on a "
            "cluster member. The token is long, so connect over SSH to paste it."
        ),
        fields=tuple(_fields(view, mode)),
        # The planner can check the cluster settings only when all other settings are complete.
        warning=view.state.plan_problem if mode != "none" else "",
        blocked=_blocked(view, mode),
    )


def _fields(view: PageContext, mode: str) -> Iterator[Field]:
    yield SingleChoice(
        "mode",
        _("Cluster"),
        mode,
        (
            Option("none", _("none (standalone node)")),
            Option("create", _("create a new cluster")),
            Option("join", _("join a cluster with a token")),
            # A kit cannot be typed in: it comes from the answer file that the session began with.
            *([Option("form", _("form a cluster from the kit"))] if mode == "form" else []),
        ),
        lambda value: _choose(view, value),
    )
    if mode == "create":
        yield TextField(
            "name",
            _("Cluster name"),
            view.text_at("cluster", "name"),
            lambda text: (view.set(("cluster", "name"), text.strip() or None),),
            view.problem("cluster", "name"),
        )
    if mode == "join":
        known = view.at("cluster", "token") == SECRET_PLACEHOLDER
        yield TextField(
            "token",
            _("Join token (set)") if known else _("Join token"),
            view.memory.get("token", ""),
            # The state masks the token, so the field needs a local copy to keep its text.
            lambda text: (
                SetFrontEndOnlyValue("token", text),
                view.set(("cluster", "token"), text.strip() or None),
            ),
            view.problem("cluster", "token"),
            secret=True,
            normal=str,
        )


def _choose(view: PageContext, mode: str) -> Effects:
    if mode == "form":
        return ()
    table = None if mode == "none" else {"mode": mode}
    return (SetFrontEndOnlyValue("token", ""), view.set(("cluster",), table))


def _blocked(view: PageContext, mode: str) -> str:
    if mode == "create" and not view.at("cluster", "name"):
        return _("enter a cluster name")
    if mode == "join" and not view.at("cluster", "token"):
        return _("enter a join token")
    return view.problem("cluster")
