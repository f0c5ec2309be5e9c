"""The session fixture that these tests share."""

from tests.unit.installer.hall import hall

__all__ = ["hall"]
