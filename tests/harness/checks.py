# SPDX-License-Identifier: Apache-2.0
"""Assertions, and the exceptions that fail or skip a test."""
from collections.abc import Container


class Failed(Exception):
    """A check has failed."""


class TimedOut(Failed):
    """The test gave up waiting for something."""


class Skipped(Exception):
    """This machine lacks something that the test needs."""


def equal(got: object, want: object, what: str = "") -> None:
    if got != want:
        raise Failed(f"{what or 'value'}: got {got!r}, expected {want!r}")


def contains(text: Container[object] | str, part: str) -> None:
    if part not in text:
        raise Failed(f"expected {part!r} in:\n{text}")
