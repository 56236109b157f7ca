"""Asks fence devices for their status and their machine's UUID, without switching anything."""
from __future__ import annotations

import re
import socket
import time
import uuid
from dataclasses import dataclass, field
from xml.etree.ElementTree import ParseError, fromstring

from ansible_collections.nova_evac.ha.plugins.module_utils import redfish
from ansible_collections.nova_evac.ha.plugins.module_utils.cib import NO, YES
from ansible_collections.nova_evac.ha.plugins.module_utils.command import run

# The names under which fence_ipmilan is installed, each with its default for lanplus.
IPMI_AGENTS = {"fence_ipmilan": "0", "fence_idrac": "0", "fence_imm": "0", "fence_ipmilanplus": "1",
               "fence_ilo3": "1", "fence_ilo4": "1", "fence_ilo5": "1"}
SECRET = re.compile("password|(.+_)?passwd")
IPMITOOL_OPTIONS = {"ip": "-H", "ipport": "-p", "username": "-U", "auth": "-A", "cipher": "-C", "privlvl": "-L",
                    "target": "-t"}
# In the firmware of all boards whose vendor has not replaced AMI's example.
SAMPLE_UUID = uuid.UUID("03000200-0400-0500-0006-000700080009").bytes


@dataclass
class Device:
    """A fence device for one node. secrets are the agent's parameters that must not be in the CIB."""
    node: str
    agent: str
    options: dict[str, str]
    secrets: dict[str, str]
    # The BMC is level 1.
    level: int = 1
    position: int = 1
    # The bare flags that are turned off, which only their absence from options achieves.
    false_flags: list[str] = field(default_factory=list)

    def __str__(self) -> str:
        what = "the BMC" if self.level == 1 else f"device {self.position} of level {self.level}"
        return f"{what} of {self.node} ({self.options.get('ip', self.agent)})"


@dataclass
class Status:
    """A device's answer. failure is why the agent cannot read the power, or an empty text."""
    is_off: bool = False
    failure: str = ""
    seconds: float = 0


def is_installed(prefix: list[str], agent: str) -> bool:
    return run([*prefix, "test", "-x", f"/usr/sbin/{agent}"]).returncode == 0


def bare_flags(prefix: list[str], agent: str) -> set[str]:
    """Returns the agent's flags that have no default. Agents take such a flag for true if it has any value, even 0."""
    try:
        metadata = fromstring(run([*prefix, f"/usr/sbin/{agent}"], "action=metadata\n").stdout)
    except ParseError:  # the agent of a broken device need not be installed
        return set()
    return {parameter.attrib["name"] for parameter in metadata.iter("parameter")
            for content in parameter.iterfind("content[@type='boolean']") if "default" not in content.attrib}


def status(prefix: list[str], device: Device) -> Status:
    # An agent removes one pair of quotes from its input, but none from what a password script prints.
    secrets = {name: re.sub('^".*"$', r'"\g<0>"', secret) for name, secret in device.secrets.items()}
    parameters = {**device.options, **secrets, "action": "status"}
    began = time.monotonic()
    result = run([*prefix, f"/usr/sbin/{device.agent}"], "".join(f"{k}={v}\n" for k, v in parameters.items()))
    if result.returncode == 0 or result.returncode == 2 and "Status: OFF" in result.stdout:
        return Status(is_off=result.returncode == 2, seconds=time.monotonic() - began)
    lines = [line.rpartition("ERROR: ")[2].strip() for line in result.stderr.splitlines()]
    text = "; ".join(dict.fromkeys(filter(None, lines[-4:]))) or f"it has exited with {result.returncode}"
    in_cib = [v for k, v in device.options.items() if SECRET.fullmatch(k) or k in ("community", "hexadecimal_kg")]
    for secret in filter(None, [*device.secrets.values(), *in_cib]):
        text = text.replace(secret, "***")
    return Status(failure=text)


def answer_seconds(prefix: list[str], device: Device) -> float:
    """Times a status call, without what a busy controller needs to start the agent or its container."""
    began = time.monotonic()
    run([*prefix, f"/usr/sbin/{device.agent}"], "action=metadata\n")
    overhead = time.monotonic() - began
    return status(prefix, device).seconds - overhead


def systems(prefix: list[str], device: Device) -> list[redfish.System]:
    """Returns the machines of a BMC, or none if it does not tell. Its agent switches the last one."""
    if device.agent == "fence_redfish":
        return redfish.systems(device.options, device.secrets.get("password", ""))
    return [redfish.System(ipmi_guid(prefix, device))] if device.agent in IPMI_AGENTS else []


def ipmi_guid(prefix: list[str], device: Device) -> bytes:
    options = [word for name, flag in IPMITOOL_OPTIONS.items() if name in device.options
               for word in (flag, device.options[name])]
    interface = "lanplus" if is_true(device.options.get("lanplus", IPMI_AGENTS[device.agent])) else "lan"
    get_system_guid = ["raw", "0x06", "0x37"]
    result = run([*prefix, "ipmitool", "-I", interface, *options, "-f", "/dev/stdin", *get_system_guid],
                 device.secrets.get("password", "") + "\n")
    return redfish.uuid_bytes("".join(result.stdout.split()))


def is_true(value: str) -> bool:
    return value.lower() in YES


def is_false(value: str) -> bool:
    return value.lower() in NO


def byte_orders(value: bytes) -> set[bytes]:
    """Vendors send a GUID as RFC 4122, SMBIOS or IPMI orders it. The kernel's order depends on the SMBIOS version."""
    return {order for base in (value, value[::-1]) for order in (base, uuid.UUID(bytes=base).bytes_le)}


def owners(uuids: dict[str, str]) -> dict[bytes, str]:
    """Maps each order of the machines' UUIDs to their nodes. A value that machines share identifies none."""
    found: dict[bytes, set[str]] = {}
    for node, text in uuids.items():
        value = redfish.uuid_bytes(text.strip())
        # Firmware without a UUID has all zeros, all ones, or the sample.
        if len(set(value)) > 1 and value not in byte_orders(SAMPLE_UUID):
            for order in byte_orders(value):
                found.setdefault(order, set()).add(node)
    return {order: nodes.pop() for order, nodes in found.items() if len(nodes) == 1}


def addresses(host: str) -> set[str]:
    try:
        return {str(entry[4][0]) for entry in socket.getaddrinfo(host, None)}
    except (OSError, UnicodeError):
        return {host}
