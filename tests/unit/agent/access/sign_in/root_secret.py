"""Reads and changes root's TOTP secret on three members."""

from agent.access.sign_in import operations
from agent.access.sign_in.second_factors import files
from agent.access.sign_in.second_factors.operations import synchronize_secrets
from agent.core.files import write_atomically
from agent.core.operation import Request
from tests.unit.agent.access.sign_in.conftest import NAMES

ROOT = operations.AccountRequest(user="root")
OLD = 'OLDKEY\n" TOTP_AUTH\n11111111\n22222222\n'


def enrol(nodes, name):
    nodes.use(name)
    return operations.enrol_account(ROOT)


def remove(nodes, name):
    nodes.use(name)
    operations.unenrol_account(ROOT)


def sync(nodes, *names):
    for name in names:
        nodes.use(name)
        synchronize_secrets(Request())


def read(nodes, name):
    nodes.use(name)
    return files.read_secrets().get("root")


def read_all(nodes):
    return [read(nodes, name) for name in NAMES]


def write(nodes, name, text):
    nodes.use(name)
    write_atomically(files.locate_folder() / "root", text)


def use_code(nodes, name, code):
    write(nodes, name, read(nodes, name).replace(f"{code}\n", ""))
