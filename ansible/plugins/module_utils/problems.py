"""What the checks of the preflight report."""
from __future__ import annotations

from typing import TypedDict


class Problem(TypedDict):
    # One line, with the machine, the cause and the remedy.
    text: str
    # Whether a site that has nova-evac only gets a warning. Never if a healthy machine could lose its power.
    is_tolerable: bool


def problem(machine: str, text: str, is_tolerable: bool = False) -> Problem:
    return {"text": " ".join(f"{machine}: {text}".split()), "is_tolerable": is_tolerable}
