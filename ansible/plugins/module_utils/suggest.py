"""Advice for a name that an inventory has, and that nothing knows."""
from __future__ import annotations

from difflib import get_close_matches

# One shared word, such as timeout, must not suffice: an operator who follows a wild guess changes something else.
SIMILARITY = 0.88
SILENCE_TIMEOUT = "silence_timeout"


def advice(name: str, known: list[str], prefix: str = "") -> str:
    """Returns a sentence with a leading space if the name is a misspelling or a part of another, or an empty text."""
    names = [*known, SILENCE_TIMEOUT]
    similar = get_close_matches(name, names, n=1, cutoff=SIMILARITY) or [other for other in names if name in other]
    if similar == [SILENCE_TIMEOUT]:
        return f" No variable sets {SILENCE_TIMEOUT}: set it on the fence device, as in docs/network.md."
    return f" Did you mean {prefix}{similar[0]}?" if len(similar) == 1 else ""
