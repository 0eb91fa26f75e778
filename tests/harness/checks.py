# SPDX-License-Identifier: Apache-2.0
"""The ways in which a test ends early."""
from collections.abc import Container


class Failed(Exception):
    """Something is not as it should be."""


class TimedOut(Failed):
    """Something has not happened within the time that a test allows for it."""


class Skipped(Exception):
    """This machine lacks something that the test needs."""


def equal(got: object, want: object, what: str = "") -> None:
    if got != want:
        raise Failed(f"{what or 'value'}: got {got!r}, expected {want!r}")


def contains(text: Container[object] | str, part: str) -> None:
    if part not in text:
        raise Failed(f"expected {part!r} in:\n{text}")
