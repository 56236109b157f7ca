"""What the collection's modules know about nova-evac's part of a CIB."""
from __future__ import annotations

import os
from xml.etree.ElementTree import Element, fromstring, parse

from ansible_collections.nova_evac.ha.plugins.module_utils.command import run

YES = ("1", "yes", "on", "true")  # as in pkg/config/values.go
NO = ("0", "no", "off", "false")
# The description of the fence devices that the collection may change.
OWN_DEVICE = "created by nova_evac.ha"
# nova-evac setup owns the devices of these agents. None of them switches any power.
OWN_FENCE_AGENTS = ("fence_nova_evac", "fence_nova_patience", "fence_nova_rejoin")


def read_any(prefix: list[str], stored: str) -> Element:
    """Returns the CIB of the cluster that runs, or else the one in the file stored, or else an empty one."""
    live = run([*prefix, "cibadmin", "--query"])
    if live.returncode == 0:
        return fromstring(live.stdout)
    return parse(stored).getroot() if os.path.exists(stored) else Element("cib")


def option(cib: Element, *names: str) -> str:
    """Returns the first of these cluster options that is set, or an empty text."""
    pairs = (pair for name in names for pair in cib.iterfind(f".//crm_config/*/nvpair[@name='{name}']"))
    return next((pair.get("value", "") for pair in pairs), "")


def supervisors(config: Element) -> list[Element]:
    """Returns their primitives, also in a group or under the name of the older agent."""
    return [p for p in config.iter("primitive") if p.get("type") in ("nova-evacuate", "NovaEvacuate")]


def parameter(config: Element, name: str) -> str:
    """Returns the value that the supervisors' resources have for a parameter, or an empty text."""
    pairs = (pair for p in supervisors(config) for pair in p.iterfind(f"instance_attributes/nvpair[@name='{name}']"))
    return next((pair.get("value", "") for pair in pairs), "")


def has_older_name(config: Element) -> bool:
    """Under the name NovaEvacuate, some parameters have other defaults."""
    return {p.get("type") for p in supervisors(config)} == {"NovaEvacuate"}


def has_record(cib: Element, node: str) -> bool:
    """A record is named after the host in Nova, and has the key node if the cluster's name differs."""
    pairs = cib.iterfind(".//cluster_property_set[@id='nova-evac']/nvpair")
    return any(pair.get("name") == f"host-{node}" or f"node={node}" in pair.get("value", "").split()
               for pair in pairs if pair.attrib["name"].startswith("host-"))
