"""Which versions of Pacemaker work."""
from __future__ import annotations

import re

# Older ones have other exit codes, date fencings by the uptime, and can fence a node whose connection is stopped.
OLDEST = (2, 1, 5)


def why_too_old(version: str) -> str:
    """Returns a sentence if the first version in a text does not work, and otherwise an empty text."""
    found = re.search(r"(\d+)\.(\d+)\.(\d+)", version)
    if not found or tuple(map(int, found.groups())) >= OLDEST:
        return ""
    return (f"Pacemaker {found[0]} is too old: versions before 2.1.5, as on Ubuntu 22.04, do not work. "
            "Use Debian 12, Ubuntu 24.04, or a later release.")
