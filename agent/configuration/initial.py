"""Imports the configuration that the installer has left for the first boot."""

from __future__ import annotations

import logging

from agent.cluster.store.records import Transaction
from agent.configuration import paths
from agent.configuration.model import StoredSection, load_sections
from agent.configuration.parsing import ConfigurationFile
from agent.configuration.records import ORIGINS, SECTIONS
from agent.configuration.secrets import files
from agent.configuration.secrets.references import make_references
from agent.configuration.store import open_local_store
from agent.configuration.values import dump_value

# The origin of a section from the file. A cluster takes it over unless it has the section already.
INITIAL = "initial"
log = logging.getLogger(__name__)


def import_initial_file() -> None:
    """Move the file's sections to the node's own records, and delete the file.

    The caller holds the node's lock. Raises OSError, and SlipwayError for an invalid file.
    """
    path = paths.INITIAL_FILE
    if not path.exists():
        return
    file = ConfigurationFile.decode(str(path), path.read_bytes())
    values = file.parse(load_sections(), lambda section: section.default)
    texts, transaction = open_local_store().texts(), Transaction()
    origins, new_secrets = ORIGINS.read(texts) or {}, dict[str, str]()
    for section, value in values.items():
        if section.origin_key in origins:
            log.warning("the section %s is in use, so %s does not replace it", section.name, path)
            continue
        data = make_references(dump_value(section, value), None, new_secrets)
        transaction.write(SECTIONS[section.name], StoredSection(value=data))
        origins[section.origin_key] = INITIAL
    transaction.write(ORIGINS, origins)
    files.save_secrets(new_secrets)
    transaction.commit(open_local_store())
    path.unlink()
