"""The fence devices of an inventory, and those of a CIB."""
from __future__ import annotations

import os
import re
import shlex
from dataclasses import replace
from itertools import chain, count
from pathlib import Path
from typing import Any
from xml.etree.ElementTree import Element

from ansible_collections.nova_evac.ha.plugins.module_utils import bmc
from ansible_collections.nova_evac.ha.plugins.module_utils.cib import OWN_DEVICE, OWN_FENCE_AGENTS, option

SCRIPTS = "/etc/nova-evac/fencing"
DEFAULT_PORTS = {"fence_ipmilan": "623", "fence_redfish": "443"}
# With the address, these decide which machine is switched.
SELECTORS = ("ipport", "plug", "target", "systems_uri")
OLD_NAMES = {"ipaddr": "ip", "port": "plug", "login": "username", "passwd_script": "password_script"}


class Failure(Exception):
    pass


def text(value: Any) -> str:
    """Agents ignore white space at the end of a value, and a vaulted one often ends with a line break."""
    return str(int(value) if isinstance(value, bool) else value).rstrip()


def device_of(node: str, given: dict[str, Any], level: int = 1, position: int = 1) -> bmc.Device:
    values = {OLD_NAMES.get(name, name): text(value) for name, value in given.items() if value not in ("", None)}
    agent = values.pop("agent", "")
    if agent in DEFAULT_PORTS:
        values.setdefault("ipport", DEFAULT_PORTS[agent])
    secrets = {name: values.pop(name) for name in list(values) if bmc.SECRET.fullmatch(name)}
    device = bmc.Device(node, agent, values, secrets, level, position)
    if not re.fullmatch(r"fence_\w+", agent):
        raise Failure(f"{device} needs an agent, such as fence_ipmilan.")
    if "community" in values:
        raise Failure(f"{device}: a community would be readable in the CIB. Use SNMPv3, with a password.")
    if any("\n" in value for value in [*values.values(), *secrets.values()]):
        raise Failure(f"{device}: a value has a line break.")
    if level == 1 and not secrets.get("password"):
        raise Failure(f"{device} has no nova_evac_bmc_password.")
    return device


def devices_of(machine: dict[str, Any]) -> list[bmc.Device]:
    devices = [device_of(machine["node"], machine["bmc"])] if machine["bmc"]["ip"] else []
    for level, given in enumerate(machine["levels"], start=2):
        if not isinstance(given, list) or not all(isinstance(one, dict) for one in given):
            raise Failure("nova_evac_fence_levels must be a list of lists of devices.")
        devices += [device_of(machine["node"], one, level, n) for n, one in enumerate(given, start=1)]
    return devices


def script_of(device: bmc.Device, secret: str) -> str:
    return f"{SCRIPTS}/{device.node}-{device.level}-{device.position}-{secret}"


def script_for(secret: str) -> str:
    return f"#!/bin/sh\nprintf '%s\\n' {shlex.quote(secret)}\n"


def has_script(path: str, secret: str) -> bool:
    return os.path.exists(path) and Path(path).read_text(encoding="utf-8") == script_for(secret)


def parameters_of(device: bmc.Device, has_plain_host_maps: bool) -> dict[str, str]:
    """Returns the device's parameters in the CIB."""
    options = dict(device.options)
    plug = options.pop("plug", "")
    if not has_plain_host_maps:
        plug = re.sub(r"[\\:=;\s]", r"\\\g<0>", plug)
    target = {"pcmk_host_map": f"{device.node}:{plug}"} if plug else {"pcmk_host_list": device.node}
    return {**target, **options, **{f"{name}_script": script_of(device, name) for name in device.secrets}}


class Cluster:
    """The fence devices and levels in a CIB."""

    def __init__(self, cib: Element) -> None:
        self.cib = cib
        self.devices = cib.findall("configuration//primitive[@class='stonith']")
        self.levels = cib.findall("configuration/fencing-topology/fencing-level")

    @staticmethod
    def parameters(primitive: Element) -> dict[str, str]:
        pairs = primitive.iterfind("instance_attributes/nvpair")
        return {OLD_NAMES.get(p.attrib["name"], p.attrib["name"]): p.get("value", "") for p in pairs}

    def nodes(self) -> set[str]:
        members = {node.get("uname", "") for node in self.cib.iterfind("configuration/nodes/node")}
        return members | {p.attrib["id"] for p in self.cib.iterfind("configuration//primitive[@type='remote']")}

    def has_plain_host_maps(self) -> bool:
        """Pacemaker 3.0.2, whose feature set is 3.20.5, has dropped the escapes of pcmk_host_map."""
        return [int(number) for number in re.findall(r"\d+", self.cib.get("crm_feature_set", ""))] >= [3, 20, 5]

    def host_map(self, value: str) -> dict[str, str]:
        """Parses a pcmk_host_map."""
        if self.has_plain_host_maps():
            return dict(re.findall(r"(?:^|[;\s])([^:=;\s]+)[:=]([^;\s]+)", value))
        entries = re.findall(r"([^:=;\s]+)[:=]((?:\\.|[^\\:=;\s])+)(?:[;\s]|$)", value)
        return {node: plug.replace("\\", "") for node, plug in entries}

    def plugs(self, primitive: Element) -> dict[str, str]:
        """Returns the nodes that a device names, each with its plug or an empty text."""
        values = self.parameters(primitive)
        mapped = self.host_map(values.get("pcmk_host_map", ""))
        plugs = {node: "" for node in re.split(r"[\s,;]+", values.get("pcmk_host_list", ""))}
        return {node: plug for node, plug in {**plugs, **mapped}.items() if node}

    def as_device(self, primitive: Element, node: str) -> bmc.Device:
        agent, options = primitive.get("type", ""), self.parameters(primitive)
        if agent in DEFAULT_PORTS:
            options.setdefault("ipport", DEFAULT_PORTS[agent])
        if self.plugs(primitive).get(node):
            options["plug"] = self.plugs(primitive)[node]
        return bmc.Device(node, agent, {k: v for k, v in options.items() if not k.startswith("pcmk_")}, {})

    def own(self, device: bmc.Device) -> Element | None:
        ids = (f"ipmi-{device.node}", f"bmc-{device.node}") if device.level == 1 else (new_id(device),)
        return next((p for p in self.devices if p.get("id") in ids and p.get("description") == OWN_DEVICE), None)

    def foreign(self, node: str) -> list[Element]:
        """Returns the operator's devices for a node."""
        in_levels = {name for level in self.levels_of(node) for name in level.attrib["devices"].split(",")}
        return [p for p in self.devices if p.get("description") != OWN_DEVICE and not is_hook(p)
                and (node in self.plugs(p) or p.get("id") in in_levels)]

    def existing(self, device: bmc.Device) -> Element | None:
        """Returns the collection's resource for a device, or else the operator's for the same BMC."""
        own = self.own(device)
        if own is not None or device.level > 1:
            return own
        alike = (p for p in self.foreign(device.node) if is_same_target(self.as_device(p, device.node), device))
        return next(alike, None)

    def timeout(self, device: bmc.Device) -> int:
        """Returns the seconds that Pacemaker allows a fencing with this device."""
        primitive = self.existing(device)
        values = {**({} if primitive is None else self.parameters(primitive)), **device.options}
        limit = values.get("pcmk_off_timeout") or option(self.cib, "fencing-timeout", "stonith-timeout")
        found = re.fullmatch(r"(\d+) *(?:s|sec|(m|min))?", limit)
        return int(found[1]) * (60 if found[2] else 1) if found else 60

    def kept_options(self, device: bmc.Device, is_confirmed: bool) -> dict[str, str]:
        """Returns the parameters of the existing device that stay unless the inventory has other values."""
        primitive = self.existing(device)
        if primitive is None:
            return {}
        replaced = [*SELECTORS, *device.secrets, *(f"{name}_script" for name in device.secrets)]
        existing = self.as_device(primitive, device.node)
        # A bridged BMC's target belongs to its address, and stays as long as that does.
        bridged = replace(device, options={**device.options, "target": existing.options.get("target", "")})
        if not is_confirmed and target_of(bridged) == target_of(existing):
            replaced.remove("target")
        return {name: value for name, value in existing.options.items() if value and name not in replaced}

    def levels_of(self, node: str) -> list[Element]:
        return sorted((e for e in self.levels if e.get("target") == node), key=lambda e: int(e.attrib["index"]))

    def free_level_id(self, device: str) -> str:
        """setup moves devices to the next level, so the level that is named after a device may hold another one."""
        taken = {level.get("id") for level in self.levels}
        names = chain([f"fl-{device}"], (f"fl-{device}.{n}" for n in count(2)))
        return next(name for name in names if name not in taken)

    def is_ours_to_write(self, device: bmc.Device) -> bool:
        """A BMC gets no device if the operator fences its node in another way."""
        return device.level > 1 or self.own(device) is not None or not self.foreign(device.node)


def is_hook(primitive: Element) -> bool:
    return primitive.get("type") in (*OWN_FENCE_AGENTS, "fence_compute", "fence_evacuate")


def new_id(device: bmc.Device) -> str:
    if device.level > 1:
        return f"fence-{device.node}-{device.level}-{device.position}"
    return f"{'ipmi' if device.agent == 'fence_ipmilan' else 'bmc'}-{device.node}"


def target_of(device: bmc.Device) -> list[str]:
    return [device.agent, *(device.options.get(name, "") for name in (*SELECTORS, "ip"))]


def machines_of(device: bmc.Device) -> list[tuple[str, ...]]:
    """Returns what identifies the machine that a device switches, once for each address of its name.

    It is empty if the agent finds the machine by its node's name, as fence_sbd does. Package cib has setup's rule.
    """
    agent, options = device.agent, device.options
    if not options.get("ip"):  # any parameter may choose the hypervisor
        chosen = sorted(f"{name}={value}" for name, value in options.items() if not name.startswith("pcmk_"))
        return [(agent, *chosen)] if options.get("plug") else []
    if agent in bmc.IPMI_AGENTS:  # they are one program
        agent = "fence_ipmilan"
    if agent in DEFAULT_PORTS:  # these ignore a plug
        options = {"ipport": DEFAULT_PORTS[agent], **options, "plug": ""}
    chosen = [options.get(name, "") for name in (*SELECTORS, "switch")]  # switch chooses among chained PDUs
    return [(agent, address, *chosen) for address in sorted(bmc.addresses(options["ip"].lower()))]


def is_same_target(a: bmc.Device, b: bmc.Device) -> bool:
    """Unlike a comparison of target_of, this also accepts another name of the same address."""
    (*selected_a, host_a), (*selected_b, host_b) = target_of(a), target_of(b)
    return selected_a == selected_b and (host_a == host_b or bool(bmc.addresses(host_a) & bmc.addresses(host_b)))
