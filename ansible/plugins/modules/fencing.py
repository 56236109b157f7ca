"""Tries, stores and configures the fence devices of an inventory."""
from __future__ import annotations

import os
import re
import shlex
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from itertools import chain, combinations, count, groupby
from pathlib import Path
from typing import Any
from xml.etree.ElementTree import Element, SubElement, fromstring, tostring

from ansible.module_utils.basic import AnsibleModule  # type: ignore
from ansible_collections.nova_evac.ha.plugins.module_utils import bmc
from ansible_collections.nova_evac.ha.plugins.module_utils.cib import OWN_DEVICE, OWN_FENCE_AGENTS, has_record

DOCUMENTATION = """
module: fencing
short_description: Try, store or configure the fence devices of an inventory
description: Runs on a controller. Its parameters contain passwords, so its task needs C(no_log). Its results do not.
author: nova-evac
options:
  step:
    description:
      - C(try) changes nothing. It fails if a device does not answer, reports off, or may switch another machine.
      - C(store) writes the scripts that print the passwords. C(configure) writes the devices and their levels.
      - Both rely on C(try).
    choices: [try, store, configure]
    type: str
    required: true
  machines:
    description: Each machine's C(nova_evac_fencing).
    type: list
    elements: dict
    required: true
  broken:
    description: The nodes whose devices are neither tried nor changed.
    type: list
    elements: str
    default: []
  confirmed:
    description: The nodes whose devices may be corrected without a proof.
    type: list
    elements: str
    default: []
  prefix:
    description: The command that runs Pacemaker's tools in their container.
    type: list
    elements: str
    default: []
"""

RETURN = """
lacks: {description: What kept the step try from looking at everything., type: str, returned: success}
notes: {description: What an operator should know., type: list, returned: success}
"""

SCRIPTS = "/etc/nova-evac/fencing"
# The manual's devices use this script, and so did the collection's before it had one for each.
SHARED_SCRIPT = "/etc/nova-evac/ipmi-password"
DEFAULT_PORTS = {"fence_ipmilan": "623", "fence_redfish": "443"}
# With the address, these decide which machine is switched.
SELECTORS = ("ipport", "plug", "target", "systems_uri")
# On a device that another level follows, nova-evac setup replaces these values by 1 (pkg/cibconfig/retries.go).
LAST_LEVEL_RETRIES = {"pcmk_off_retries": "20", "pcmk_reboot_retries": "20"}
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


def devices_of(machines: list[dict[str, Any]]) -> list[bmc.Device]:
    devices = []
    for machine in machines:
        if machine["bmc"]["ip"]:
            devices.append(device_of(machine["node"], machine["bmc"]))
        for level, given in enumerate(machine["levels"], start=2):
            if not isinstance(given, list) or not all(isinstance(one, dict) for one in given):
                raise Failure(f"nova_evac_fence_levels of {machine['node']} must be a list of lists of devices.")
            devices += [device_of(machine["node"], one, level, n) for n, one in enumerate(given, start=1)]
    return devices


def script_of(device: bmc.Device, secret: str) -> str:
    return f"{SCRIPTS}/{device.node}-{device.level}-{device.position}-{secret}"


def script_for(secret: str) -> str:
    return f"#!/bin/sh\nprintf '%s\\n' {shlex.quote(secret)}\n"


def has_script(path: str, secret: str) -> bool:
    return os.path.exists(path) and Path(path).read_text(encoding="utf-8") == script_for(secret)


def parameters_of(device: bmc.Device) -> dict[str, str]:
    """Returns the device's parameters in the CIB."""
    options = dict(device.options)
    plug = options.pop("plug", "")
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

    def plugs(self, primitive: Element) -> dict[str, str]:
        """Returns the nodes that a device names, each with its plug or an empty text."""
        values = self.parameters(primitive)
        mapped = [re.split("[:=]", entry + ":") for entry in re.split(r"[\s;]+", values.get("pcmk_host_map", ""))]
        plugs = {node: "" for node in re.split(r"[\s,;]+", values.get("pcmk_host_list", ""))}
        return {node: plug for node, plug in {**plugs, **{e[0]: e[1] for e in mapped}}.items() if node}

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

    def kept_options(self, device: bmc.Device, is_confirmed: bool) -> dict[str, str]:
        """Returns the parameters of the existing device that stay unless the inventory has other values."""
        primitive = self.own(device)
        if primitive is None and device.level == 1:
            primitive = next((p for p in self.foreign(device.node)
                              if is_same_target(self.as_device(p, device.node), device)), None)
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


def is_same_target(a: bmc.Device, b: bmc.Device) -> bool:
    """Unlike a comparison of target_of, this also accepts another name of the same address."""
    (*selected_a, host_a), (*selected_b, host_b) = target_of(a), target_of(b)
    return selected_a == selected_b and (host_a == host_b or bool(bmc.addresses(host_a) & bmc.addresses(host_b)))


class Site:
    def __init__(self, module: AnsibleModule) -> None:
        self.module, self.prefix = module, module.params["prefix"]
        self.devices = devices_of(module.params["machines"])
        self.working = [device for device in self.devices if device.node not in module.params["broken"]]
        self.bare_flags: dict[str, set[str]] = {}
        given = {text(m["bmc"]["password"]) for m in module.params["machines"] if m["bmc"]["password"] != ""}
        self.shared_password = given.pop() if len(given) == 1 else None
        self.changed, self.lacks = False, ""
        self.notes: list[str] = []

    def read_cluster(self) -> Cluster:
        result = bmc.run([*self.prefix, "cibadmin", "--query"], "")
        if result.returncode != 0:
            raise Failure(f"cannot read the cluster: {result.stderr.strip()}")
        return Cluster(fromstring(result.stdout))

    def is_bare_flag(self, agent: str, name: str) -> bool:
        if agent not in self.bare_flags:
            self.bare_flags[agent] = bmc.bare_flags(self.prefix, agent)
        return name.replace("-", "_") in self.bare_flags[agent]

    def complete_options(self, cluster: Cluster) -> None:
        """Gives each device the options that it will have in the cluster, so that the trial is one of that device."""
        for device in self.devices:
            defaults = {"lanplus": "1"} if device.agent == "fence_ipmilan" else {}
            kept = cluster.kept_options(device, device.node in self.module.params["confirmed"])
            options = {**defaults, **kept, **device.options}
            if any(other.node == device.node and other.level > device.level for other in self.devices):
                options.update({name: "1" for name, value in LAST_LEVEL_RETRIES.items() if options.get(name) == value})
            device.false_flags = [name for name, value in options.items()
                                  if bmc.is_false(value) and self.is_bare_flag(device.agent, name)]
            device.options = {name: value for name, value in options.items() if name not in device.false_flags}

    def try_all(self) -> None:
        problems = [f"{a} is also {b}. The failure of one machine would have the other powered off."
                    for a, b in combinations(self.devices, 2)
                    if a.node != b.node and "ip" in a.options and target_of(a) == target_of(b)]
        if problems:
            raise Failure("\n".join(problems))
        try:
            cluster = self.read_cluster()
        except Failure as error:
            self.lacks = str(error)
            return
        tried = self.working + self.users_of_shared_script(cluster)
        missing = sorted(a for a in {device.agent for device in tried} if not bmc.is_installed(self.prefix, a))
        if missing:
            self.lacks = f"{', '.join(missing)} is not installed"
            return
        self.complete_options(cluster)
        with ThreadPoolExecutor(max_workers=16) as pool:
            problems = list(filter(None, pool.map(self.try_device, tried)))
            if problems:
                raise Failure("\n".join(problems))
            bmcs = [device for device in self.working if device.level == 1]
            uuids = list(pool.map(lambda device: bmc.machine_uuid(self.prefix, device), bmcs))
        proven = self.prove(bmcs, uuids)
        problems = [p for device in self.working for p in self.disagreements(cluster, device, device in proven)]
        if problems:
            raise Failure("\n".join(problems))

    def try_device(self, device: bmc.Device) -> str:
        """Returns why the cluster cannot rely on a device, or an empty text."""
        status = bmc.status(self.prefix, device)
        if status.failure:
            variable = "nova_evac_bmc_options" if device.level == 1 else "nova_evac_fence_levels"
            flags = "".join(f"{name} is false, so the agent has run without it. " for name in device.false_flags)
            return (f"{device} does not answer with the inventory's settings: {status.failure}. {flags}"
                    f"If it needs another parameter, set that in {variable}. "
                    f"If it is out of order, add {device.node} to nova_evac_broken_bmcs.")
        # Ansible is logged in to the machines of the play. Any other machine may well be off.
        is_running = any(machine["node"] == device.node for machine in self.module.params["machines"])
        if status.is_off and is_running:
            remedy = "its address, or reset the BMC" if device.level == 1 else "its address or plug, or switch it on"
            return (f"{device} reports the power as off, but {device.node} is running. Its fencing would succeed "
                    f"without cutting any power, and instances could run twice. Correct {remedy}.")
        return ""

    def users_of_shared_script(self, cluster: Cluster) -> list[bmc.Device]:
        """Returns the devices that would get a new password through SHARED_SCRIPT, and are not in the inventory."""
        found = []
        if not self.shared_password or has_script(SHARED_SCRIPT, self.shared_password):
            return []
        for primitive in cluster.devices:
            for node in sorted(set(cluster.plugs(primitive)) - set(self.module.params["broken"]))[:1]:
                device = cluster.as_device(primitive, node)
                uses_it = device.options.pop("password_script", "") == SHARED_SCRIPT
                if uses_it and all(d.node != node or d.level > 1 for d in self.devices):
                    found.append(replace(device, secrets={"password": self.shared_password}))
        return found

    def prove(self, bmcs: list[bmc.Device], uuids: list[bytes | None]) -> list[bmc.Device]:
        """Returns the BMCs that are proven to be their hosts'. One that matches no machine proves nothing."""
        owners = bmc.owners({machine["node"]: machine["uuid"] for machine in self.module.params["machines"]})
        pairs = [(device, owners.get(value or b"")) for device, value in zip(bmcs, uuids)]
        problems = [f"{device} belongs to {owner}, which the failure of {device.node} would have powered off."
                    for device, owner in pairs if owner not in (None, device.node)]
        if problems:
            raise Failure("\n".join(problems))
        unproven = [device.node for device, owner in pairs if owner is None]
        if unproven:
            self.notes.append(f"Nothing proves that the BMCs of {', '.join(unproven)} belong to these machines. "
                              "Run a failover drill for each.")
        return [device for device, owner in pairs if owner]

    def disagreements(self, cluster: Cluster, device: bmc.Device, is_proven: bool) -> list[str]:
        def differs(primitive: Element) -> str:
            options = cluster.as_device(primitive, device.node).options
            target = " ".join(f"{name}={options[name]}" for name in ("ip", *SELECTORS) if name in options)
            return f"The fence device {primitive.get('id')} ({primitive.get('type')} {target}) is not {device}."

        own = cluster.own(device)
        if own is None:
            alike = [p for p in cluster.foreign(device.node) if device.level == 1 and p.get("type") == device.agent
                     and list(cluster.plugs(p)) == [device.node]]
            if alike and not any(is_same_target(cluster.as_device(p, device.node), device) for p in alike):
                return [f"{differs(alike[0])} The collection has not created it: correct the device or the inventory."]
        elif not is_same_target(cluster.as_device(own, device.node), device):
            if has_record(cluster.cib, device.node):
                return [f"{differs(own)} That host is being recovered, so run the playbook again afterwards."]
            if not is_proven and device.node not in self.module.params["confirmed"]:
                return [f"{differs(own)} If the inventory is right, run the playbook again with "
                        f"--extra-vars nova_evac_correct_fencing={device.node}"]
        return []

    def store(self) -> None:
        for device in self.devices:
            for name, secret in device.secrets.items():
                if device in self.working or not os.path.exists(script_of(device, name)):
                    self.write_script(script_of(device, name), secret)
        if self.shared_password:
            self.write_script(SHARED_SCRIPT, self.shared_password)

    def write_script(self, path: str, secret: str) -> None:
        if has_script(path, secret):
            return
        self.changed = True
        if not self.module.check_mode:
            os.makedirs(SCRIPTS, mode=0o700, exist_ok=True)
            Path(path + ".new").touch(mode=0o700)
            Path(path + ".new").write_text(script_for(secret), encoding="utf-8")
            os.rename(path + ".new", path)

    def configure(self) -> None:
        """Writes all changes at once, so that two swapped devices never both switch the same machine."""
        cluster, change = self.read_cluster(), Element("configuration")
        resources, topology = Element("resources"), Element("fencing-topology")
        self.complete_options(cluster)
        devices = [device for device in self.devices if cluster.is_ours_to_write(device)]
        for device in devices:
            own = cluster.own(device)
            if own is None:
                resources.append(new_primitive(device))
            elif device in self.working and (patch := correction(own, device)) is not None:
                is_retargeted = not is_same_target(cluster.as_device(own, device.node), device)
                if is_retargeted and has_record(cluster.cib, device.node):
                    raise Failure(f"{device.node} is being recovered, so its fence device is not corrected.")
                resources.append(patch)
        for node, of_node in groupby(devices, lambda device: device.node):
            topology.extend(new_levels(cluster, node, list(of_node)))
        change.extend(part for part in (resources, topology) if len(part))
        self.notes += [f"{element.tag} {element.get('id')}" for part in change for element in part]
        if len(change):
            self.write_cib("--modify", change)
        for device in self.working:
            self.delete_false_flags(cluster, device)

    def delete_false_flags(self, cluster: Cluster, device: bmc.Device) -> None:
        """A merge cannot delete a parameter, and the agent would warn of an empty one at each call."""
        own = cluster.own(device)
        for pair in [] if own is None else own.findall("instance_attributes/nvpair"):
            if pair.get("name") in device.false_flags:
                self.notes.append(f"nvpair {pair.get('id')}")
                self.write_cib("--delete", Element("nvpair", id=pair.attrib["id"]))

    def write_cib(self, operation: str, change: Element) -> None:
        self.changed = True
        if not self.module.check_mode:
            command = [*self.prefix, "cibadmin", operation, "--scope", "configuration", "--xml-pipe"]
            result = bmc.run(command, tostring(change, encoding="unicode"))
            if result.returncode != 0:
                raise Failure(f"write the fence devices: {result.stderr.strip()}")


def new_primitive(device: bmc.Device) -> Element:
    name = new_id(device)
    primitive = Element("primitive", {"id": name, "class": "stonith", "type": device.agent, "description": OWN_DEVICE})
    attributes = SubElement(primitive, "instance_attributes", id=f"{name}-params")
    for key, value in parameters_of(device).items():
        SubElement(attributes, "nvpair", id=f"{name}-{key}", name=key, value=value)
    SubElement(SubElement(primitive, "operations"), "op", id=f"{name}-monitor", name="monitor", interval="60s",
               timeout="20s")
    return primitive


def correction(own: Element, device: bmc.Device) -> Element | None:
    """Returns what cibadmin has to merge into a device. Other parameters stay, unless they choose the machine."""
    name, current = own.attrib["id"], Cluster.parameters(own)
    obsolete = {key: "" for key in (*SELECTORS, "pcmk_host_map") if current.get(key)}
    wanted = {k: v for k, v in {**obsolete, **parameters_of(device)}.items() if current.get(k) != v}
    if not wanted and own.get("type") == device.agent:
        return None
    patch = Element("primitive", id=name, type=device.agent)
    for attributes in own.findall("instance_attributes")[:1]:
        ids = {OLD_NAMES.get(pair.attrib["name"], pair.attrib["name"]): pair.attrib["id"] for pair in attributes}
        changed = SubElement(patch, "instance_attributes", id=attributes.attrib["id"])
        for key, value in wanted.items():
            SubElement(changed, "nvpair", id=ids.get(key, f"{name}-{key}"), name=key, value=value)
    return patch


def new_levels(cluster: Cluster, node: str, devices: list[bmc.Device]) -> list[Element]:
    """Returns the levels that a node lacks. setup creates that of a sole device, and adds the hook to a new host's."""
    if all(device.level == 1 for device in devices):
        return []

    def id_of(device: bmc.Device) -> str:
        own = cluster.own(device)
        return new_id(device) if own is None else own.attrib["id"]

    existing, levels = cluster.levels_of(node), []
    wanted = [[id_of(device) for device in level] for _, level in groupby(devices, lambda device: device.level)]
    if not existing and devices[0].level > 1 and cluster.foreign(node):
        raise Failure(f"{node} has a fence device of yours, but no level. Give it a first level, and run again.")
    in_use = {name for level in existing for name in level.attrib["devices"].split(",")}
    hooks = [p.attrib["id"] for p in cluster.devices if p.get("type") == "fence_nova_evac" and p.get("id") in in_use]
    rejoins = [p.attrib["id"] for p in cluster.devices if p.get("type") == "fence_nova_rejoin"]
    index = max((int(level.attrib["index"]) for level in existing), default=0)
    for ids in wanted:
        found = next((e for e in existing if set(e.attrib["devices"].split(",")) & set(ids)), None)
        if found is None:
            index += 1
            levels.append(Element("fencing-level", id=cluster.free_level_id(ids[0]), target=node, index=str(index),
                                  devices=",".join(ids + hooks[:1])))
        elif lacking := [name for name in ids if name not in found.attrib["devices"].split(",")]:
            # An outlet before fence_nova_rejoin would be switched off although the member is spared.
            names = sorted(lacking + found.attrib["devices"].split(","), key=lambda name: name not in rejoins)
            levels.append(Element("fencing-level", found.attrib, devices=",".join(names)))
    return levels


def main() -> None:
    names = {"type": "list", "elements": "str", "default": []}
    module = AnsibleModule({
        "step": {"type": "str", "required": True, "choices": ["try", "store", "configure"]},
        "machines": {"type": "list", "elements": "dict", "required": True},
        "broken": names, "confirmed": names, "prefix": names,
    }, supports_check_mode=True)
    try:
        site = Site(module)
        {"try": site.try_all, "store": site.store, "configure": site.configure}[module.params["step"]]()
    except (Failure, OSError) as error:
        module.fail_json(msg=str(error))
    module.exit_json(changed=site.changed, lacks=site.lacks, notes=site.notes)


if __name__ == "__main__":
    main()
