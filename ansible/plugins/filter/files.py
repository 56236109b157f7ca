"""Finds the operator's files, and names the packages that a machine needs."""
from __future__ import annotations

import os
from pathlib import Path
from typing import Any, Iterable

from jinja2 import pass_context

# The names under which fence_ipmilan is installed.
IPMI_AGENTS = ("fence_ipmilan", "fence_ipmilanplus", "fence_idrac", "fence_imm", "fence_ilo3", "fence_ilo4",
               "fence_ilo5")
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


@pass_context
def local_path(context: Any, path: str) -> str:
    """Looks for a relative path in the working directory, and then beside each inventory. An empty one stays empty."""
    sources = context.get("ansible_inventory_sources", [])
    bases = [os.getcwd(), *(source if os.path.isdir(source) else os.path.dirname(source) for source in sources)]
    candidates = [os.path.abspath(os.path.join(base, os.path.expanduser(path))) for base in bases]
    return path and next(filter(os.path.exists, candidates), candidates[0])


def deb_files(names: Iterable[str], dist: str, architecture: str) -> list[str]:
    """Returns the file of each package, or none unless dist has exactly one for each."""
    found = [list(Path(dist).glob(f"{name}_*_{ARCHITECTURES.get(architecture, '*')}.deb")) for name in names]
    return [str(files[0]) for files in found] if all(len(files) == 1 for files in found) else []


def with_installed(names: Iterable[str], installed: Iterable[str]) -> list[str]:
    """Adds the packages that must come along: all of a machine's need the same build of nova-evac-common."""
    return list(dict.fromkeys([*names, "nova-evac-common", *(n for n in installed if n.startswith("nova-evac"))]))


def agent_package(agent: str) -> str:
    """Returns an agent's package in a distribution that has one for each."""
    return ("fence_ipmilan" if agent in IPMI_AGENTS else agent).replace("fence_", "fence-agents-", 1).replace("_", "-")


def agent_packages(agents: list[str], machine: Any) -> list[str]:
    """Returns the Debian packages that a machine of the survey lacks for these agents."""
    packages = {agent_package(agent) for agent in agents if agent not in machine["agents"]}
    if packages and machine["distribution"] == "Ubuntu":
        is_plain = set(agents) - set(machine["agents"]) == {"fence_ipmilan"}
        packages = {"fence-agents-base"} if is_plain else {"fence-agents-base", "fence-agents-extra"}
    elif packages and machine["release"] in ("bullseye", "bookworm"):
        packages = {"fence-agents"}
    if set(agents) & set(IPMI_AGENTS):
        packages.add("ipmitool")
    return sorted(packages - set(machine["debs"]))


class FilterModule:
    def filters(self) -> dict[str, Any]:
        filters: list[Any] = [local_path, deb_files, with_installed, agent_package, agent_packages]
        return {f.__name__: f for f in filters}
