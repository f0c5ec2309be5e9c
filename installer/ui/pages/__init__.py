"""The installer's pages. Each page is a pure function of the view."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from installer.ui.page import GoToPage, Page
from installer.ui.pages.cluster import cluster_page
from installer.ui.pages.disks import disks_page
from installer.ui.pages.encryption import encryption_page
from installer.ui.pages.export import build_save_answer_file_page, build_send_log_page, qr_page
from installer.ui.pages.hardware import hardware_page
from installer.ui.pages.installing import installing_page
from installer.ui.pages.location import location_page
from installer.ui.pages.menu import menu_page
from installer.ui.pages.network import network_page
from installer.ui.pages.rescue import rescue_page
from installer.ui.pages.root_account import build_root_account_page
from installer.ui.pages.status import (
    answer_search_page,
    failure_page,
    installed_page,
    shutdown_page,
)
from installer.ui.pages.summary import summary_page
from installer.ui.view import PageContext

PageBuilder = Callable[[PageContext], Page]
# The settings pages, in order.
SETTINGS_PAGES: dict[str, PageBuilder] = {
    "hardware": hardware_page,
    "disks": disks_page,
    "location": location_page,
    "root": build_root_account_page,
    "network": network_page,
    "cluster": cluster_page,
    "summary": summary_page,
}
# The page for each stage of the session. The "choosing" stage shows the settings pages.
STAGE_PAGES: dict[str, PageBuilder] = {
    "looking": answer_search_page,
    "installing": installing_page,
    "failed": failure_page,
    "installed": installed_page,
    "rescue": rescue_page,
    "leaving": shutdown_page,
}
# The menu and its subpages, which return to the page that they were opened from.
MENU_PAGES: dict[str, PageBuilder] = {
    "menu": menu_page,
    "save": build_save_answer_file_page,
    "qr": qr_page,
    "send-log": build_send_log_page,
}


def build_current_page(view: PageContext) -> Page:
    """Return the page to display for this view."""
    if view.page in MENU_PAGES and view.state.stage not in ("looking", "leaving"):
        return MENU_PAGES[view.page](view)
    if view.state.stage in STAGE_PAGES:
        return STAGE_PAGES[view.state.stage](view)
    if view.page == "encryption":
        # This optional page is a detour from the disk page, and has no number.
        return replace(encryption_page(view), back=(GoToPage("disks"),), next=(GoToPage("disks"),))
    name = view.page if view.page in SETTINGS_PAGES else "hardware"
    return _settings_page(name, view)


def _settings_page(name: str, view: PageContext) -> Page:
    names = list(SETTINGS_PAGES)
    number = names.index(name)
    page = SETTINGS_PAGES[name](view)
    return replace(
        page,
        title=f"{number + 1}/{len(names)} {page.title}",
        back=tuple(GoToPage(before) for before in names[:number][-1:]),
        next=tuple(GoToPage(after) for after in names[number + 1 :][:1]),
    )
