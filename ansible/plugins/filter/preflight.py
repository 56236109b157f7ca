"""The preflight's decisions about the machines and the inventory. tasks/survey.yml has the facts that they rest on."""
from __future__ import annotations

import os
from collections import Counter
from ipaddress import ip_address
from typing import Any, Iterator

from ansible_collections.nova_evac.ha.plugins.filter.files import deb_files, with_installed
from ansible_collections.nova_evac.ha.plugins.filter.site import NODE
from ansible_collections.nova_evac.ha.plugins.module_utils.cib import YES
from ansible_collections.nova_evac.ha.plugins.module_utils.pacemaker import why_too_old
from ansible_collections.nova_evac.ha.plugins.module_utils.problems import Problem, problem

COROSYNC_PORT, REMOTE_PORT, MONITOR_PORT = 5405, 3121, 3122
ADDRESSES = {"address": "nova_evac_address", "second_address": "nova_evac_second_address"}


def is_loopback(address: str) -> bool:
    return ip_address(address.partition("%")[0]).is_loopback


class Site:
    def __init__(self, machines: list[Any], settings: Any) -> None:
        self.machines, self.settings, self.engine = machines, settings, settings["engine"]
        self.controllers = [m for m in machines if m["is_controller"]]
        self.cluster = next(m["cluster"] for m in machines if m["node"] == settings["leader"])
        self.starts_anew = self.may_replace_corosync_conf()
        self.nodes = set() if self.starts_anew else {*self.cluster["members"], *self.cluster["remotes"]}

    def may_replace_corosync_conf(self) -> bool:
        """An earlier run has written other nodes or addresses, and that cluster has nothing to lose."""
        if self.engine or not self.settings["has_all_controllers"]:
            return False
        wanted, found = self.settings["corosync_conf"], {m["corosync_conf"] for m in self.controllers} - {""}
        are_ours = all(NODE.sub("", conf) == NODE.sub("", wanted) for conf in found)
        return bool(found - {wanted}) and are_ours and not any(m["cluster"]["has_resources"] for m in self.controllers)

    def builds_cluster(self) -> bool:
        """This run creates the cluster, or completes one that an interrupted run has begun."""
        if any(m["is_being_built"] for m in self.controllers) and not self.cluster["has_supervisor"]:
            return True
        if any(m["cluster"]["has_resources"] for m in self.controllers):
            return False
        if self.starts_anew or all(m["is_bare"] for m in self.controllers):
            return True
        return not self.engine and all(m["corosync_conf"] == self.settings["corosync_conf"] for m in self.controllers)

    def is_new(self, machine: Any) -> bool:
        """A cluster without resources may never have formed, so the nodes that the collection gave it count as new."""
        is_unused = not self.cluster["has_resources"] and machine.get("corosync_conf") == self.settings["corosync_conf"]
        return bool(machine["is_bare"] or machine["node"] not in self.nodes or is_unused)

    def address_problems(self) -> Iterator[Problem]:
        for machine in filter(self.is_new, self.machines):
            for key, variable in ADDRESSES.items():
                name = machine[key]
                if not name or key == "second_address" and not machine["is_controller"]:
                    continue
                views = {m["node"]: m["resolved"][name] for m in self.controllers}
                remedy = f"Set its {variable} to the address at which the controllers reach it."
                if looped := [node for node, found in views.items() if any(map(is_loopback, found))]:
                    yield problem(machine["node"], f"{name} is a loopback address on {', '.join(looped)}. {remedy}")
                elif unknown := [node for node, found in views.items() if not found]:
                    yield problem(machine["node"], f"{name} does not resolve on {', '.join(unknown)}. {remedy}")

    def variable_problems(self) -> Iterator[str]:
        settings, files = self.settings, self.settings["files"]
        seconds = {m["second_address"] for m in self.controllers} - {""}
        if not self.engine and (not files["nova_evac_dist"] or settings["reconfigure"]):
            yield "without nova_evac_engine, set nova_evac_dist, and use the playbook install."
        if self.engine and not (files["nova_evac_program"] and settings["kolla_image"]):
            yield "under Kolla, set nova_evac_program and nova_evac_kolla_image."
        if seconds and self.engine:
            yield "Kolla writes its own corosync.conf, so nova_evac_second_address would have no effect. Remove it."
        elif seconds and len(seconds - {m["address"] for m in self.machines}) != len(self.controllers):
            yield "give every controller a nova_evac_second_address that is not used otherwise, or give none."
        for name in ["nova_evac_cacert", *(["nova_evac_program", "nova_evac_kolla_sources"] if self.engine else [])]:
            if files[name] and not os.path.isfile(files[name]):
                yield f"there is no file {files[name]} on the machine that runs Ansible. Correct {name}."
        sources = files["nova_evac_kolla_sources"]
        if sources and not sources.endswith((".sources", ".list", ".repo")):
            yield "the name of nova_evac_kolla_sources must end with .sources, .list or .repo."
        for node, count in Counter(m["node"] for m in self.machines).items():
            if count > 1:
                yield f"{count} machines have the name {node}. Give each its own nova_evac_node."

    def package_problems(self, machine: Any) -> Iterator[Problem]:
        node, dist = machine["node"], machine["dist"]
        if machine["os_family"] != "Debian":
            yield problem(node, "without Kolla, the playbooks need apt. Follow docs/installing.md instead.")
            return
        if too_old := why_too_old(machine["pacemaker"]):
            yield problem(node, too_old, is_tolerable=True)
        # The two packages conflict, so apt would remove the one that runs.
        if (other := "pacemaker-remote" if machine["is_controller"] else "pacemaker") in machine["debs"]:
            yield problem(node, f"the package {other} is for another kind of node. Purge it, or correct the groups.")
        own = ["nova-evac"] * machine["is_controller"] + ["nova-evac-compute"] * machine["is_compute"]
        if dist and not deb_files(with_installed(own, machine["debs"]), dist, machine["architecture"]):
            yield problem(node, f"{dist} must have one build of nova-evac's packages for {machine['architecture']}. "
                          "Correct nova_evac_dist, or run `make packages` into an empty directory.")

    def membership_problems(self, machine: Any) -> Iterator[Problem]:
        node, members = machine["node"], self.cluster["members"]
        if not machine["is_controller"]:
            if node not in self.nodes and (machine["is_connected"] or short(node) in map(short, self.nodes)):
                yield problem(node, f"this host seems to be in a cluster, but not as {node}. Set nova_evac_node.")
        elif self.starts_anew:
            return
        elif all(m["is_bare"] for m in self.controllers):
            if machine["corosync_conf"] not in ("", self.settings["corosync_conf"]):
                yield problem(node, "it has no cluster, and another corosync.conf than the inventory's. Remove that.")
        elif not machine["is_bare"] and members and node not in members:
            yield problem(node, f"this controller is not in the cluster of {', '.join(members)}. If it has Debian's "
                          "one-node cluster, purge corosync and pacemaker, and empty /var/lib/pacemaker/cib. "
                          "If it has another name there, set nova_evac_node.")

    def key_problems(self) -> Iterator[Problem]:
        """A node with another key cannot connect, and Pacemaker would fence it."""
        needs_corosync = self.starts_anew or any(m["is_bare"] for m in self.controllers)
        for key in ["/etc/pacemaker/authkey"] + ["/etc/corosync/authkey"] * needs_corosync:
            holders = sorted((m for m in self.machines if key in m["key_sums"]), key=self.is_new)
            for machine in holders[1:]:
                if machine["key_sums"][key] != holders[0]["key_sums"][key]:
                    yield problem(machine["node"], f"{key} differs from that of {holders[0]['node']}. "
                                  "Remove the file on a machine that is new to the cluster.")

    def container_problems(self) -> Iterator[Problem]:
        has_cluster = any("hacluster_pacemaker" in m["containers"] for m in self.controllers)
        for machine in self.machines:
            node = machine["node"]
            if machine["engine_error"]:
                yield problem(node, f"{self.engine} does not work: {machine['engine_error']}. Check nova_evac_engine.")
            if "masakari_hostmonitor" in machine["containers"]:
                yield problem(node, "Masakari would evacuate the same hosts. Remove masakari_hostmonitor.")
            if machine["is_controller"] and machine["cluster"]["can_fence"] and not has_cluster:
                yield problem(node, "Kolla's role would start the cluster in the volume hacluster_pacemaker with "
                              f"fencing on. Disable it there: {self.engine} run --rm --network=host "
                              "-v hacluster_pacemaker:/var/lib/pacemaker -e CIB_file=/var/lib/pacemaker/cib/cib.xml "
                              f"{self.settings['kolla_image']} crm_attribute -n stonith-enabled -v false")

    def problems(self) -> Iterator[Problem]:
        if self.engine:
            yield from self.container_problems()
        else:  # Kolla chooses the addresses, the software and the keys itself
            yield from self.address_problems()
            for machine in self.machines:
                yield from self.package_problems(machine)
                yield from self.membership_problems(machine)
            yield from self.key_problems()
        yield from (problem("inventory", text) for text in self.variable_problems())
        for node in sorted(set(self.settings["online_members"]) - {m["node"] for m in self.controllers}):
            yield problem(node, f"{node} is online, and would keep its old secrets. Do not leave it out with --limit.")

    def asks_monitors(self) -> bool:
        """Returns what instance_monitor will be. The cluster's value counts too, so a later host is like the others."""
        given = {name.replace("-", "_"): value for name, value in self.settings["parameters"].items()}
        value = given.get("instance_monitor", self.cluster["instance_monitor"])
        text = "" if value is None else str(value).strip().lower()
        return text in YES if text else not self.cluster["has_older_name"]

    def routable(self, name: str) -> str:
        """Returns the address of a name of the inventory, or an empty text. The probe resolves any other name."""
        if name and name not in self.controllers[0]["resolved"]:
            return name
        return next((a for m in self.controllers for a in m["resolved"].get(name, []) if not is_loopback(a)), "")

    def ports(self, machine: Any) -> list[dict[str, Any]]:
        """Only a new node listens: the cluster would take a listener for the daemon of a node that it knows."""
        is_new, connection = self.is_new(machine), self.cluster["remotes"].get(machine["node"], {})
        name, wanted = connection.get("server", machine["address"]), []
        if not machine["is_controller"]:
            wanted.append(("pacemaker_remote", name, "TCP", int(connection.get("port") or REMOTE_PORT)))
        elif is_new:
            wanted += [("corosync", machine[key], "UDP", COROSYNC_PORT + link) for link, key in enumerate(ADDRESSES)]
        if machine["is_compute"] and self.asks_monitors():
            wanted.append(("the instance monitor", name, "TCP", MONITOR_PORT))
        return [{"node": machine["node"], "service": service, "address": self.routable(name), "protocol": protocol,
                 "number": number, "may_listen": is_new}
                for service, name, protocol, number in wanted if self.routable(name)]


def short(node: str) -> str:
    return node.partition(".")[0]


def judge_site(machines: list[Any], settings: Any) -> dict[str, Any]:
    """Returns the problems that the survey shows, the ports to try by node, and what kind of installation this is."""
    site = Site(list(machines), settings)
    return {"problems": list(site.problems()), "ports": {m["node"]: site.ports(m) for m in site.machines},
            "is_installed": site.cluster["has_supervisor"], "starts_anew": site.starts_anew,
            "builds_cluster": site.builds_cluster(), "asks_monitors": site.asks_monitors()}


def port_problems(opened: list[Any], blocked: list[Any]) -> list[Problem]:
    """Judges the results of the module ports. Pacemaker fences a new node that it cannot reach, also on an old site."""
    problems = [problem(port["node"], f"corosync cannot listen at {port['address']}, which this machine does not have. "
                        "Correct its nova_evac_address or nova_evac_second_address.")
                for port in opened if port["is_foreign"] and port["protocol"] == "UDP"]
    by_port: dict[tuple[str, int], list[Any]] = {}
    for port in blocked:
        by_port.setdefault((port["node"], port["number"]), []).append(port)
    for (node, number), probes in by_port.items():
        port, sources = probes[0], ", ".join(probe["source"] for probe in probes)
        problems.append(problem(
            node, f"{port['protocol']} port {number} of {port['address']}, for {port['service']}, cannot be reached "
            f"from {sources}: {port['error']}. Open it in the firewall, or correct nova_evac_address.",
            is_tolerable=number == MONITOR_PORT or not port["may_listen"]))
    return problems


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"judge_site": judge_site, "port_problems": port_problems}
