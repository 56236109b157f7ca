"""What the collection's modules know about nova-evac's part of a CIB."""
from __future__ import annotations

from xml.etree.ElementTree import Element

# The description of the fence devices that the collection may change.
OWN_DEVICE = "created by nova_evac.ha"
# nova-evac setup owns the devices of these agents. None of them switches any power.
OWN_FENCE_AGENTS = ("fence_nova_evac", "fence_nova_patience", "fence_nova_rejoin")


def has_record(cib: Element, node: str) -> bool:
    """A record is named after the host in Nova, and has the key node if the cluster's name differs."""
    pairs = cib.iterfind(".//cluster_property_set[@id='nova-evac']/nvpair")
    return any(pair.get("name") == f"host-{node}" or f"node={node}" in pair.get("value", "").split()
               for pair in pairs if pair.attrib["name"].startswith("host-"))
