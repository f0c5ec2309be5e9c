"""Cockpit's own pages need services that nodes in namespaces lack."""

import pytest
from selenium.webdriver.common.by import By

from image.tryout.answers import PASSWORD
from image.tryout.install import WEB_PORT
from tests.cluster.cockpit import browsing

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
COCKPIT_PAGES = {
    "system": "Usage",
    "system/logs": "Priority",
    "storage": "vda",
    "network": "vmbr0",
    "users": "root",
    "system/services": "apparmor",
    "system/terminal": "Font size",
}


def test_each_opens_from_the_sidebar(node):
    port = node.machine.spec.forwarded(WEB_PORT)
    with browsing("localhost", node.logs / "pages", port) as page:
        page.sign_in(password=PASSWORD)
        for path, text in COCKPIT_PAGES.items():
            page.click(f"node-page-{path}")
            page.driver.switch_to.default_content()
            frame = (By.CSS_SELECTOR, f"iframe[name='cockpit1:localhost/{path}']")
            page.wait(lambda frame=frame: page.driver.find_element(*frame).is_displayed(), path)
            page.driver.switch_to.frame(page.driver.find_element(*frame))
            script = "return document.body?.textContent.includes(arguments[0])"
            page.wait(lambda script=script, text=text: page.run(script, text), text, 120)
            page.screenshot(path.replace("/", "-"))
            page.driver.switch_to.default_content()
            page.run("document.querySelector('#host-apps a[href^=\"/slipway\"]').click()")
            page.enter()
