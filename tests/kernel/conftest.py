"""Runs this directory's tests in the VM, which does not load this file."""

from tests.kernel.outside import pytest_runtest_protocol, pytest_sessionfinish

__all__ = ["pytest_runtest_protocol", "pytest_sessionfinish"]
