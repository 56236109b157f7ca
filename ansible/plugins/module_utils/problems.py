"""What the checks of the preflight report."""
from __future__ import annotations

from typing import TypedDict


class Problem(TypedDict):
    # One line, with the machine, the cause and the remedy.
    text: str
    # Whether a site that has nova-evac only gets a warning. That holds for the checks that 0.5.0 lacked, unless going
    # on could cost a healthy machine its power.
    is_tolerable: bool


def problem(machine: str, text: str, is_tolerable: bool = False) -> Problem:
    return {"text": " ".join(f"{machine}: {text}".split()), "is_tolerable": is_tolerable}
