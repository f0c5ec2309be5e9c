"""The fixtures that these tests share with the unit tests."""

from tests.unit.image.conftest import answer, built, quick_packages, script

__all__ = ["answer", "built", "quick_packages", "script"]
