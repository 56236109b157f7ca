"""Tries, stores and configures the fence devices of an inventory."""
from __future__ import annotations

import os
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from itertools import groupby
from pathlib import Path
from xml.etree.ElementTree import Element, SubElement, fromstring, tostring

from ansible.module_utils.basic import AnsibleModule  # type: ignore
from ansible_collections.nova_evac.ha.plugins.module_utils import bmc
from ansible_collections.nova_evac.ha.plugins.module_utils.cib import OWN_DEVICE, has_record, read_any
from ansible_collections.nova_evac.ha.plugins.module_utils.command import run
from ansible_collections.nova_evac.ha.plugins.module_utils.devices import (
    OLD_NAMES, SCRIPTS, SELECTORS, Cluster, Failure, devices_of, has_script, is_hook, is_same_target, machines_of,
    new_id, parameters_of, script_for, script_of, text)
from ansible_collections.nova_evac.ha.plugins.module_utils.problems import Problem, problem
from ansible_collections.nova_evac.ha.plugins.module_utils.redfish import System

DOCUMENTATION = """
module: fencing
short_description: Try, store or configure the fence devices of an inventory
description: Runs on a controller. Its parameters contain passwords, so its task needs C(no_log). Its results do not.
author: nova-evac
options:
  step:
    description:
      - C(try) changes nothing. It fails if a device could not fence its machine, or may switch another one.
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
  agent_prefix:
    description: The command that runs the fence agents, if that container does not have them yet.
    type: list
    elements: str
    default: []
  stored_cib:
    description: The file that C(try) reads if no cluster runs.
    type: str
    default: ""
"""

RETURN = """
problems: {description: All that the step try has found., type: list, returned: unless the step is cut short}
lacks: {description: The agents that it could not try., type: str, returned: with problems}
notes: {description: What an operator should know., type: list, returned: with problems}
"""

# The manual's devices use this script, and so did the collection's before it had one for each.
SHARED_SCRIPT = "/etc/nova-evac/ipmi-password"
# On a device that another level follows, nova-evac setup replaces these values by 1 (pkg/pacemaker/cib/retries.go).
LAST_LEVEL_RETRIES = {"pcmk_off_retries": "20", "pcmk_reboot_retries": "20"}
# A controller's fencing is a reboot: five calls to its BMC, and the waits between them. So one call may take 8 of
# Pacemaker's default 60 seconds.
SHARE_OF_A_CALL = 8 / 60


class Site:
    def __init__(self, module: AnsibleModule) -> None:
        self.module, self.prefix = module, module.params["prefix"]
        self.agent_prefix = module.params["agent_prefix"] or self.prefix
        self.problems: list[Problem] = []
        self.devices: list[bmc.Device] = []
        for machine in module.params["machines"]:
            try:
                self.devices += devices_of(machine)
            except Failure as error:
                self.problems.append(problem(machine["node"], str(error)))
        self.working = [device for device in self.devices if device.node not in module.params["broken"]]
        self.bare_flags: dict[str, set[str]] = {}
        given = {text(m["bmc"]["password"]) for m in module.params["machines"] if m["bmc"]["password"] != ""}
        self.shared_password = given.pop() if len(given) == 1 else None
        self.changed, self.lacks = False, ""
        self.notes: list[str] = []

    def read_cluster(self) -> Cluster:
        result = run([*self.prefix, "cibadmin", "--query"])
        if result.returncode != 0:
            raise Failure(f"cannot read the cluster: {result.stderr.strip()}")
        return Cluster(fromstring(result.stdout))

    def is_bare_flag(self, agent: str, name: str) -> bool:
        if agent not in self.bare_flags:
            self.bare_flags[agent] = bmc.bare_flags(self.agent_prefix, agent)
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
        cluster = Cluster(read_any(self.prefix, self.module.params["stored_cib"]))
        self.complete_options(cluster)
        self.find_duplicates(cluster)
        self.find_unfenceable(cluster)
        tried = self.with_agents(self.working + self.users_of_shared_script(cluster))
        with ThreadPoolExecutor(max_workers=16) as pool:
            found = list(pool.map(lambda device: self.try_device(cluster, device), tried))
            self.problems += filter(None, found)
            answering = [device for device, p in zip(tried, found)
                         if device in self.working and (p is None or p["is_tolerable"])]
            bmcs = [device for device in answering if device.level == 1]
            systems = list(pool.map(lambda device: bmc.systems(self.agent_prefix, device), bmcs))
        proven, wrong = self.prove(bmcs, systems)
        self.problems += [problem(device.node, why) for device in answering if device not in wrong
                          for why in self.disagreements(cluster, device, device in proven)]
        if levels := ", ".join(dict.fromkeys(device.node for device in answering if device.level > 1)):
            self.notes.append(f"The further fencing levels of {levels} answer. Only a drill shows what they switch.")

    def find_duplicates(self, cluster: Cluster) -> None:
        """Refuses a device that would switch the machine of another node, also of one that --limit leaves out."""
        hazard = "The failure of one machine would have the other powered off. Correct the address or the plug."
        owners: dict[tuple[str, ...], dict[str, str]] = {}
        for name, device in self.other_devices(cluster):
            for machine in machines_of(device):
                owners.setdefault(machine, {})[device.node] = f"the fence device {name} of {device.node}"
        for device in self.devices:
            machines = machines_of(device)
            twins = [twin for machine in machines for node, twin in owners.get(machine, {}).items()
                     if node != device.node]
            if twins:
                self.problems.append(problem(device.node, f"{device} is also {twins[0]}. {hazard}"))
            for machine in machines:
                owners.setdefault(machine, {})[device.node] = str(device)

    def other_devices(self, cluster: Cluster) -> list[tuple[str, bmc.Device]]:
        """Returns the cluster's power devices that this run will not correct, by their IDs, once for each node."""
        corrected = [cluster.own(device) for device in self.working]
        nodes = cluster.nodes() | {machine["node"] for machine in self.module.params["machines"]}
        return [(p.attrib["id"], cluster.as_device(p, node)) for p in cluster.devices
                if p not in corrected and not is_hook(p) for node in cluster.plugs(p) if node in nodes]

    def find_unfenceable(self, cluster: Cluster) -> None:
        """A device of the operator's may find out itself which nodes it fences, so setup judges such a cluster."""
        if any(p.get("description") != OWN_DEVICE and not is_hook(p) for p in cluster.devices):
            return
        covered = {node for p in cluster.devices if not is_hook(p) for node in cluster.plugs(p)}
        self.problems += [problem(m["node"], "no device could fence it. Set its nova_evac_bmc.", is_tolerable=True)
                          for m in self.module.params["machines"]
                          if not m["bmc"]["ip"] and not m["levels"] and m["node"] not in covered]

    def with_agents(self, devices: list[bmc.Device]) -> list[bmc.Device]:
        """Returns the devices whose agents are installed. A dry run has not installed any."""
        missing = sorted(a for a in {device.agent for device in devices} if not bmc.is_installed(self.agent_prefix, a))
        self.lacks = ", ".join(missing)
        for agent in missing:
            nodes = ", ".join(dict.fromkeys(device.node for device in devices if device.agent == agent))
            remedy = "run the playbook reconfigure" if self.prefix else "install it on the controllers"
            if self.module.check_mode:
                self.notes.append(f"The fence devices of {nodes} were not tried: {agent} is not installed.")
            else:
                self.problems.append(problem(nodes, f"the agent {agent} is missing. Correct its name, or {remedy}."))
        return [device for device in devices if device.agent not in missing]

    def try_device(self, cluster: Cluster, device: bmc.Device) -> Problem | None:
        status = bmc.status(self.agent_prefix, device)
        variable = "nova_evac_bmc_options" if device.level == 1 else "nova_evac_fence_levels"
        if status.failure:
            flags = "".join(f"{name} is false, so the agent has run without it. " for name in device.false_flags)
            return problem(device.node, f"{device} does not answer with the inventory's settings: {status.failure}. "
                           f"{flags}Check its address and password. If it needs another parameter, set that in "
                           f"{variable}. If it is out of order, add {device.node} to nova_evac_broken_bmcs.")
        # Ansible is logged in to the machines of the play. Any other machine may well be off.
        is_running = any(machine["node"] == device.node for machine in self.module.params["machines"])
        if status.is_off and is_running:
            remedy = "its address, or reset the BMC" if device.level == 1 else "its address or plug, or switch it on"
            return problem(device.node, f"{device} reports the power as off, but {device.node} is running. Its fencing "
                           f"would succeed without cutting any power, and instances could run twice. Correct {remedy}.")
        timeout = cluster.timeout(device)
        allowed = timeout * SHARE_OF_A_CALL
        if status.seconds > allowed and (seconds := bmc.answer_seconds(self.agent_prefix, device)) > allowed:
            cipher = "set cipher (often 3 or 17), or else " if device.agent in bmc.IPMI_AGENTS else ""
            return problem(device.node, f"{device} takes {seconds:.0f} s to answer, which is too slow for a fencing "
                           f"in {timeout} s. In {variable}, {cipher}raise pcmk_off_timeout.", is_tolerable=True)
        return None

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

    def prove(self, bmcs: list[bmc.Device], systems: list[list[System]]) -> tuple[list[bmc.Device], list[bmc.Device]]:
        """Returns the BMCs that are proven to switch their machines, and those that are proven not to."""
        owners = bmc.owners({machine["node"]: machine["uuid"] for machine in self.module.params["machines"]})
        proven, wrong, unproven = [], [], []
        for device, found in zip(bmcs, systems):
            if misdirected := found and wrong_system(device, found, owners):
                self.problems.append(misdirected)
                if not misdirected["is_tolerable"]:
                    wrong.append(device)
            elif found and found[-1].uuid in owners:
                proven.append(device)
            else:
                unproven.append(device.node)
        if unproven:
            self.notes.append(f"Nothing proves that the BMCs of {', '.join(unproven)} belong to these machines. "
                              "Run a failover drill for each.")
        return proven, wrong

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
                resources.append(new_primitive(cluster, device))
            elif device in self.working and (patch := correction(cluster, own, device)) is not None:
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
            result = run(command, tostring(change, encoding="unicode"))
            if result.returncode != 0:
                raise Failure(f"write the fence devices: {result.stderr.strip()}")


def wrong_system(device: bmc.Device, systems: list[System], owners: dict[bytes, str]) -> Problem | None:
    """Judges the system that a BMC's agent would switch. A UUID that matches no machine proves nothing."""
    node, chosen = device.node, systems[-1]
    owner = owners.get(chosen.uuid)
    right = next((system.uri for system in systems[:-1] if owners.get(system.uuid) == node), "")
    if right and owner != node:
        return problem(node, f"{device} has several systems, and its agent would switch {chosen.uri}. "
                       f"Set systems_uri to {right} in nova_evac_bmc_options.", is_tolerable=not chosen.can_be_switched)
    if owner not in (None, node):
        return problem(node, f"{device} belongs to {owner}, which the failure of {node} would have powered off. "
                       "Correct its address.")
    if not chosen.can_be_switched:
        return problem(node, f"{device} offers no way to switch {chosen.uri}, which its agent would choose. "
                       "Set systems_uri in nova_evac_bmc_options, or use another agent.", is_tolerable=True)
    return None


def new_primitive(cluster: Cluster, device: bmc.Device) -> Element:
    name = new_id(device)
    primitive = Element("primitive", {"id": name, "class": "stonith", "type": device.agent, "description": OWN_DEVICE})
    attributes = SubElement(primitive, "instance_attributes", id=f"{name}-params")
    for key, value in parameters_of(device, cluster.has_plain_host_maps()).items():
        SubElement(attributes, "nvpair", id=f"{name}-{key}", name=key, value=value)
    SubElement(SubElement(primitive, "operations"), "op", id=f"{name}-monitor", name="monitor", interval="60s",
               timeout="20s")
    return primitive


def correction(cluster: Cluster, own: Element, device: bmc.Device) -> Element | None:
    """Returns what cibadmin has to merge into a device. Other parameters stay, unless they choose the machine."""
    name, current = own.attrib["id"], Cluster.parameters(own)
    obsolete = {key: "" for key in (*SELECTORS, "pcmk_host_map") if current.get(key)}
    parameters = parameters_of(device, cluster.has_plain_host_maps())
    wanted = {k: v for k, v in {**obsolete, **parameters}.items() if current.get(k) != v}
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
        "broken": names, "confirmed": names, "prefix": names, "agent_prefix": names,
        "stored_cib": {"type": "str", "default": ""},
    }, supports_check_mode=True)
    try:
        site = Site(module)
        {"try": site.try_all, "store": site.store, "configure": site.configure}[module.params["step"]]()
    except (Failure, OSError) as error:
        module.fail_json(msg=str(error))
    result = {"changed": site.changed, "lacks": site.lacks, "notes": site.notes, "problems": site.problems}
    if site.problems:
        module.fail_json(msg="\n".join(p["text"] for p in site.problems), **result)
    module.exit_json(**result)


if __name__ == "__main__":
    main()
