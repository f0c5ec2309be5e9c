import json

from agent.core.files import write_atomically
from agent.guests.templates.node_fetcher import make_fetcher
from agent.node import config, template_logins
from tests.unit.agent.own_node import own_folders


def test_the_fetcher_gets_the_stored_credentials_of_its_source_only(tmp_path):
    urls = ("https://example.org/a", "https://example.org/b")
    sources = tuple(config.TemplateSource(name=x[-1], kind="directory", url=x) for x in urls)
    with own_folders(tmp_path):
        write_atomically(template_logins.PATH, json.dumps({urls[0]: "anna:hunter2"}), mode=0o600)
        used = make_fetcher(config.TemplateConfig(sources=sources)).sources
    assert [source.url for source in used] == ["https://anna:hunter2@example.org/a", urls[1]]
