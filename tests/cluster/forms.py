"""Submits a form of the web UI, and checks its effect on a node."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path

from selenium.webdriver.common.by import By

from image.tryout.wait import wait_until
from tests.cluster.cockpit import browsing
from tests.cluster.person import cable, open_page
from tests.places import TOP

FIND = "return [...document.querySelectorAll(arguments[0])].map(one => one.id)"
CLOSE = "document.querySelectorAll('#toasts button, [id$=-close]').forEach(one => one.click())"


@dataclass(frozen=True)
class Submission:
    """One use of a form.

    Attributes:
        opener: The ID of its button, or a row's ID and an action, after a space. A row's ID may
            end in `*`. A form that is part of its view has none.
        check: A shell command that succeeds on the node only once the form has had its effect.
        values: The input, by field. A path names a file to upload. None: the action has no dialog.
    """

    view: str
    opener: str
    check: str
    values: dict | None = field(default_factory=dict)

    def __str__(self):
        return f"{self.view} {self.opener}".strip()


def has(command, text):
    return f"{command} | tr -d '\\n' | grep -qE -- '{text}'"


def lacks(command, text):
    return f"output=$({command}) && ! tr -d '\\n' <<< $output | grep -qE -- '{text}'"


def on(view, *rows):
    return [Submission(view, *row) for row in rows]


def use(opener, check, **values):
    """Two underscores in a field's name stand for a hyphen."""
    return opener, check, {name.replace("__", "-"): value for name, value in values.items()}


def click(opener, check):
    return opener, check, None


def open_form(page, opener):
    row, _, action = opener.partition(" ")
    if row.endswith("*"):
        selector = f"tr[id^='{row[:-1]}']"
        page.wait(lambda: page.run(FIND, selector), row)
        row = page.run(FIND, selector)[0]
    if action:
        page.act(row, action)
    else:
        page.click(row)


def submit(page, node, submission, files=None):
    """The page stays open from one submission to the next, as it does for a user."""

    def has_effect():
        return node.run(["bash", "-c", submission.check], check=False).status == 0 or None

    assert not has_effect(), "the check succeeds without the form"
    page.run(CLOSE)
    page.go(submission.view)
    page.settle()
    form = "dialog" if submission.opener else submission.view.replace("/", "-")
    if submission.opener:
        open_form(page, submission.opener)
    if submission.values is not None:
        for name, value in submission.values.items():
            if isinstance(value, Path):
                page.wait(lambda name=name: page.has(f"{form}-input-{name}"), name)
                page.driver.find_element(By.ID, f"{form}-input-{name}").send_keys(
                    str(files / value)
                )
            else:
                page.fill(form, **{name: value})
        page.settle()
        page.submit(form)
    wait_until(has_effect, page.limit, submission.check, where=node.name, interval=0.5)
    assert page.complaints() == []


def submit_in_new_session(lab, node, view, *uses):
    """Log in at a node, submit forms of one view, and check their effects on that node."""
    open_page(node)
    with cable(lab.switch), browsing(node.addresses[0], TOP / "out/web-forms") as page:
        page.sign_in()
        page.limit = 300
        try:
            for submission in on(view, *uses):
                submit(page, node, submission)
        finally:
            page.screenshot(view.replace("/", "-"))
