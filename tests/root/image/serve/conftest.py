"""The fixtures that these tests share with the unit tests."""

from tests.unit.image.serve.conftest import make, quick_passwords

__all__ = ["make", "quick_passwords"]
