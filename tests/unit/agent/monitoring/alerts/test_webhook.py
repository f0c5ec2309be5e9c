"""Each webhook receiver gets its format; ntfy is the real one."""

from __future__ import annotations

import json

import pytest

from agent.core.errors import TransientError
from agent.monitoring.alerts import webhook
from agent.monitoring.alerts.errors import MessageRejectedError
from agent.monitoring.alerts.notifier import build_channels
from agent.monitoring.alerts.outbox import Outbox
from agent.monitoring.alerts.receivers import build_payload, detect_format
from agent.monitoring.alerts.settings import AlertSettings
from tests.serve.process import free_ports
from tests.unit.agent.monitoring.alerts.servers import letter, ntfy, published
from tests.unit.installer.answers.servers import reply, serving

LONG = letter("disks are hot", 1, "  warning: a disk has 61 °C\n" * 2000)
MARKUP = letter("<!channel> @all", text="a & b ``` *c*\n\nd\n")


@pytest.fixture(scope="module")
def ntfy_url(tmp_path_factory):
    with ntfy(tmp_path_factory.mktemp("ntfy")) as url:
        yield url


@pytest.mark.parametrize(
    ("query", "kind"),
    [("?tpl=yes&m={{.text}}", "auto"), ("?tpl=yes&m={{.text}}", "generic"), ("", "ntfy")],
)
def test_alerts_arrive_at_ntfy_after_one_that_is_too_long(query, kind, ntfy_url, tmp_path):
    topic, outbox = f"{ntfy_url}/{kind}", Outbox(tmp_path)
    with pytest.raises(MessageRejectedError, match="status 4"):
        webhook.post_notification(LONG, topic + query, "generic")
    channels = build_channels(AlertSettings(mail=(), webhook=topic + query, webhook_format=kind))
    outbox.put(LONG, channels)
    outbox.put(letter("quorum lost", 2), channels)
    outbox.flush(channels)
    first, second = (f"{x.get('title', '')} {x['message']}" for x in published(topic))
    assert "disks are hot" in first and "61 °C" in first and "[shortened" in first
    assert "quorum lost" in second and outbox.backlogs() == ()


@pytest.mark.parametrize(
    ("url", "kind"),
    [
        ("https://hooks.slack.com/services/T0/B0/x", "slack"),
        (f"https://chat.example.org/team/hooks/{'a1' * 13}", "mattermost"),
        (f"https://chat.example.org/hooks/{'a1' * 12}/{'Bb' * 24}", "rocketchat"),
        ("https://prod-1.westeurope.logic.azure.com:443/workflows/1/triggers?sig=x", "teams"),
        ("https://a.b.environment.api.powerplatform.com/powerautomate/x", "teams"),
        ("https://ntfy.example.org/topic", "ntfy"),
        ("https://gotify.example.org/message?token=x", "generic"),
        ("https://example.org/hooks/deploy", "generic"),
    ],
)
def test_receivers_are_recognized_by_their_url(url, kind):
    assert detect_format(url) == kind


def body(message, kind):
    return json.loads(build_payload(message, "https://example.org/", kind).body)


@pytest.mark.parametrize("kind", ["auto", "generic", "gotify"])
def test_the_json_of_0_2_0_stays(kind):
    assert body(LONG, kind) == {
        "text": f"{LONG.title}\n\n{LONG.text}",
        "title": LONG.title,
        "message": LONG.text,
        "level": "danger",
        "priority": 8,
        "time": 1,
    }


@pytest.mark.parametrize("kind", ["mattermost", "rocketchat"])
def test_chats_get_only_a_text_which_is_quoted(kind):
    """Mattermost answers a numeric priority with status 400."""
    assert body(MARKUP, kind) == {"text": "```\n<!channel> @all\n\na & b ''' *c*\n\nd\n```"}
    assert len(body(LONG, kind)["text"]) <= 4000


def test_slack_gets_no_mentions():
    assert body(MARKUP, "slack")["text"].startswith("&lt;!channel&gt; @all\n\na &amp; b")


def test_teams_gets_an_adaptive_card_within_its_limit():
    message = body(MARKUP, "teams")
    (attachment,) = message["attachments"]
    assert message["type"] == "message"
    assert attachment["contentType"] == "application/vnd.microsoft.card.adaptive"
    texts = [block["inlines"][0]["text"] for block in attachment["content"]["body"]]
    assert texts == [MARKUP.title, "a & b ``` *c*", "d"]
    assert len(json.dumps(body(LONG, "teams"))) < 24000


@pytest.mark.parametrize("status", [301, 302, 304, 308, 401, 404, 429, 500])
def test_only_2xx_is_success_and_the_reply_has_no_secret(status):
    with serving(reply(status, b"no /hook/s3cret-token\nhere", Location="/other")) as server:
        url = f"http://127.0.0.1:{server.port}/hook/s3cret-token"
        for call in (
            lambda: webhook.post_notification(MARKUP, url),
            lambda: webhook.send_heartbeat(url),
        ):
            with pytest.raises(TransientError, match=f"status {status}") as error:
                call()
            assert type(error.value) is TransientError and "s3cret" not in str(error.value)
            assert status == 304 or "no /hook/******** here" in str(error.value)


def test_a_server_that_is_down():
    with pytest.raises(TransientError, match="^127.0.0.1 cannot be reached: Connection refused$"):
        webhook.send_heartbeat(f"http://127.0.0.1:{free_ports(1)[0]}/s3cret")


def test_the_proxy_is_used_and_its_failure_loses_no_alert(node):
    with serving(reply(200)) as server:
        url = f"http://127.0.0.1:{server.port}/hook"
        with serving(reply(200), reply(200), reply(502)) as proxy:
            node.templates.proxy = f"http://127.0.0.1:{proxy.port}"
            webhook.post_notification(MARKUP, url)
            webhook.send_heartbeat(url)
            assert ([each.path for each in proxy.asked], server.asked) == ([url, url], [])
            webhook.post_notification(MARKUP, url)
        assert "directly" in webhook.post_notification(MARKUP, url)
    assert len(server.asked) == 2
