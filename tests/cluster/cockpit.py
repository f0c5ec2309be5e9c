"""Cockpit in a real browser: signing in, the cluster's page, and what its console says."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, cast

from selenium import webdriver
from selenium.common.exceptions import (
    NoSuchElementException,
    StaleElementReferenceException,
    WebDriverException,
)
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.support.wait import WebDriverWait

from tests.cluster.person import PASSWORD

# Of every wait, in seconds. Only a failure takes so long.
LIMIT = 600
# Cockpit's own complaints: fonts that Debian leaves out, and whether one is signed in already.
OF_COCKPIT = ("/assets/fonts/", "/cockpit/login")
# noVNC 1.6 causes this message when it checks for an H.264 decoder.
OF_NOVNC = "A VideoFrame was garbage collected"
# Of a page that is as wide as a phone.
PHONE = (400, 800)
ENTER = """
const [control, value] = [document.getElementById(arguments[0]), arguments[1]];
if (!control || control.matches(':disabled')) return false;
if (control.type === 'checkbox') { if (control.checked !== value) control.click(); return true }
if (control.options && ![...control.options].some(one => one.value === value)) return false;
control.value = value;
control.dispatchEvent(new Event(control.options ? 'change' : 'input', { bubbles: true }));
return true;
"""
# The page is drawn in a timer, so the outcome is read after those that are already due.
OUTCOME = """
return new Promise(resolve => setTimeout(() => {
    const form = document.getElementById(`${arguments[0]}-form`);
    if (!form) return resolve('done');
    if (document.getElementById(`${arguments[0]}-progress`)) return resolve(null);
    const errors = form.querySelectorAll('[role=alert], p.slipway-danger');
    resolve([...errors].map(one => `${one.id}: ${one.textContent}`).join('; ') || 'done');
}, 10));
"""
SETTLED = """
return import('./core/store.js').then(({ isLoading }) => new Promise(
    resolve => setTimeout(() => resolve(!isLoading()), 50)));
"""
SESSION = """
if (document.querySelector('iframe[name^=cockpit1]')) return 'open';
return document.body?.innerText.includes('Connection failed') && 'failed';
"""
ACT = """
const [action, menu] = [...arguments].map(id => document.getElementById(id));
(action ?? (menu?.ariaExpanded === 'false' ? menu : null))?.click();
return !!action;
"""


class Cockpit:
    """A browser at a node's Cockpit. screenshots: the folder where they are kept."""

    def __init__(self, address: str, screenshots: Path, port: int) -> None:
        options = webdriver.ChromeOptions()
        for argument in ("--headless=new", "--no-sandbox", "--ignore-certificate-errors"):
            options.add_argument(argument)
        options.add_argument("--window-size=1280,1400")
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.driver = webdriver.Chrome(options=options, service=Service("/usr/bin/chromedriver"))
        self.driver.set_page_load_timeout(LIMIT)
        self.screenshots, self.limit = screenshots, LIMIT
        self.url = f"https://{address}:{port}"

    def sign_in(
        self, name: str = "root", password: str = PASSWORD, *, administer: bool = True
    ) -> None:
        """Sign in, with administrative access or without, and go to the cluster's page."""
        self.wait(lambda: self._try_session(name, password, administer), "a session")
        self.enter()

    def _try_session(self, name: str, password: str, administer: bool) -> bool:
        """Cockpit ends a session whose shell connects late, as it does on a busy host."""
        self.wait(self._at_login, "login")
        # Cockpit asks for it again in the next session as it was in the last.
        self.run("localStorage.setItem('superuser-key', 'superuser:' + arguments[0])", name)
        self.run(
            "localStorage.setItem('superuser:' + arguments[0], arguments[1])",
            name,
            "any" if administer else "none",
        )
        self.driver.find_element(By.ID, "login-user-input").send_keys(name)
        self.driver.find_element(By.ID, "login-password-input").send_keys(password)
        self.driver.find_element(By.ID, "login-button").click()
        self.wait(lambda: self.run(SESSION), "Cockpit's shell")
        return bool(self.run(SESSION) == "open")

    def _at_login(self) -> bool:
        """The page for signing in is there; else it is asked for again.

        Chromium gives up what it loads when the network changes, as it does with a new cable.
        """
        if not self.driver.find_elements(By.ID, "login-user-input"):
            with suppress(WebDriverException):
                self.driver.get(f"{self.url}/slipway")
        return self.driver.find_element(By.ID, "login-user-input").is_displayed()

    def enter(self) -> None:
        """Until the page is there, in its frame, and has something to show."""
        self.driver.switch_to.default_content()
        frame = "iframe[name='cockpit1:localhost/slipway']"
        self.wait(lambda: self.driver.find_element(By.CSS_SELECTOR, frame), "the page's frame")
        self.driver.switch_to.frame(self.driver.find_element(By.CSS_SELECTOR, frame))
        self.wait(lambda: self.has("title"), "the page")

    def go(self, path: str) -> None:
        """Open a view, such as "guests/vm/web". The next wait finds its contents."""
        self.run("location.hash = '#/' + arguments[0]", path)

    def settle(self) -> None:
        """Wait until the view and the dialog have all the data that they read."""
        self.wait(lambda: self.run(SETTLED), "the view's data")

    def reload(self) -> None:
        """Load the page's frame again.

        Cockpit's shell cannot be reloaded on nodes in namespaces, which have no session bus.
        """
        self.run("window.isOld = true; location.reload()")
        self.wait(lambda: not self.run("return window.isOld"), "the page to load")

    def fill(self, form: str = "dialog", /, **values: str | bool) -> None:
        """Enter values into a form's fields, by name, as soon as each field offers its value."""
        for name, value in values.items():
            self.enter_value(f"{form}-input-{name}", value)

    def enter_value(self, identity: str, value: str | bool) -> None:
        """Set a text field, a select or a checkbox, as a user does."""
        self.wait(lambda: self.run(ENTER, identity, value), f"{value!r} in {identity}")

    def submit(self, form: str = "dialog", /, **values: str | bool) -> None:
        """Fill and submit a form, and wait until it has succeeded. Its error fails the test."""
        self.fill(form, **values)
        self.click(f"{form}-submit")
        self.wait(lambda: self.run(OUTCOME, form), f"the outcome of {form}")
        outcome = self.run(OUTCOME, form)
        assert outcome in ("done", None), outcome

    def act(self, guest: str, verb: str) -> None:
        """Choose an action of a guest, such as "vm-web", from its button or its menu."""
        self.wait(lambda: self.run(ACT, f"{guest}-{verb}", f"{guest}-menu"), f"{verb} of {guest}")

    def expand(self, identity: str) -> str:
        """Open all folded sections in an element, and return its text."""
        script = "document.querySelectorAll(`#${arguments[0]} details`).forEach(x => x.open = true)"
        self.run(script, identity)
        return self.text(identity)

    def wait(self, condition: Callable[[], object], what: str, limit: float = 0) -> None:
        """Until something is true."""
        ignored = [NoSuchElementException, StaleElementReferenceException]
        WebDriverWait(self.driver, limit or self.limit, 0.1, ignored).until(
            lambda _: condition(), f"waited for {what}"
        )

    def text(self, identity: str) -> str:
        """The words of an element, empty when it is not there."""
        script = "return document.getElementById(arguments[0])?.innerText ?? ''"
        return str(self.run(script, identity))

    def shows(self, identity: str, words: str, limit: float = 0) -> None:
        """Until an element has these words."""
        try:
            self.wait(lambda: words in self.text(identity), f"{words!r} in {identity}", limit)
        except Exception:
            self.screenshot("failed")
            raise

    def has(self, identity: str) -> bool:
        """There is such an element."""
        return bool(self.run("return !!document.getElementById(arguments[0])", identity))

    def click(self, identity: str) -> None:
        """Click on an element that is there, or will be, wherever the page has moved it."""
        self.wait(lambda: self.has(identity), f"{identity} to click")
        self.run("document.getElementById(arguments[0]).click()", identity)

    def keys(self, key: str) -> None:
        """Press a key, wherever the focus is."""
        ActionChains(self.driver).send_keys(key).perform()

    def run(self, script: str, *arguments: object) -> Any:
        """What a script in the page gives."""
        execute = cast(Callable[..., object], self.driver.execute_script)
        return execute(script, *arguments)

    def dark(self, *, on: bool) -> None:
        """As a system that is dark, or light."""
        scheme = "dark" if on else "light"
        features = [{"name": "prefers-color-scheme", "value": scheme}]
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": features})
        script = "return document.documentElement.classList.contains('pf-v6-theme-dark')"
        self.wait(lambda: self.run(script) is on, scheme)

    def size(self, width: int, height: int) -> None:
        """A window of this size, also one that is smaller than Chromium's smallest."""
        metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)

    def fits(self) -> bool:
        """Nothing of the page is wider than its window."""
        script = (
            "return [document.documentElement, ...document.querySelectorAll("
            "'#main, #page, .pf-v6-c-card')]"
            ".every(one => one.scrollWidth <= one.clientWidth)"
        )
        return bool(self.run(script))

    def screenshot(self, name: str) -> None:
        """Keep what the window shows as NAME.png."""
        self.screenshots.mkdir(parents=True, exist_ok=True)
        self.driver.save_screenshot(str(self.screenshots / f"{name}.png"))

    def complaints(self) -> list[str]:
        """Errors of the console since the last look."""
        get_log = cast(Callable[[str], list[dict[str, str]]], self.driver.get_log)
        entries = get_log("browser")
        severe = [entry["message"] for entry in entries if entry["level"] == "SEVERE"]
        return [
            message
            for message in severe
            if not any(part in message for part in (*OF_COCKPIT, OF_NOVNC))
        ]


@contextmanager
def browsing(address: str, screenshots: Path, port: int = 9090) -> Iterator[Cockpit]:
    """A browser until the context ends."""
    opened = Cockpit(address, screenshots, port)
    try:
        yield opened
    finally:
        opened.driver.quit()
