"""What the playbooks tell the operator."""
from __future__ import annotations

import re
from typing import Any

from ansible_collections.nova_evac.ha.plugins.module_utils.command import last_lines
from ansible_collections.nova_evac.ha.plugins.module_utils.problems import Problem, problem

# Only an existing site can have these. The upgrade makes a remote node's watchdog harmless.
TOLERATED_TOPICS = ("watchdog", "pacemaker")
# In check's findings and in status: instances would wait for their host, because nobody has chosen local_disks.
DISKS_NOT_CHOSEN = "local_disks_not_chosen"
# The subject of check's finding about the hosts whose monitors wait for a restart of nova-compute.
RESTART_NEEDED = "restart-needed"
# The causes in status that its --wait-protected ignores, although instances would stay down or lose their storage.
DISK_CAUSES = {
    DISKS_NOT_CHOSEN: "instances whose disks no other host has would wait for it",
    "disks_unreachable": "no other host is known to have its instances' disks",
    "disks_not_shared": "the monitors contradict its declaration of shared disks",
    "storage_lost": "it has lost its shared storage",
}
NFS_DANGERS = {
    r"\S+ \S+ nfs4? (\S*,)?(nolock|local_lock=(all|posix))[, ]":
        "nothing keeps two guests from writing to one disk. Mount it without nolock and local_lock.",
    r"\S+ \S+ nfs (?!\S*nolock)(\S*,)?vers=[23][, ]":
        "a failed host's locks last until it boots, and its instances are not recovered. Use NFSv4.",
}


def problems_in(results: list[Any], node: str) -> list[Problem]:
    """Collects the problems of a machine's checks. A check that ends with only a message has failed."""
    problems: list[Problem] = []
    for result in results:
        if "problems" in result:
            problems += result["problems"]
        elif "msg" in result and not result.get("skipped"):
            problems.append(problem(node, f"{result['msg']} {last_lines(result.get('module_stderr', ''), 1)}"))
    return problems


def merged(lines: list[str]) -> list[str]:
    """Joins the lines that say the same of several machines."""
    machines: dict[str, list[str]] = {}
    for machine, _, text in (line.partition(": ") for line in dict.fromkeys(lines)):
        machines.setdefault(text, []).append(machine)
    return [f"{', '.join(names)}: {text}" for text, names in machines.items()]


def verdict(problems: list[Problem], is_installed: bool) -> dict[str, list[str]]:
    """Returns the lines that stop an installation, and those that only warn."""
    def lines(are_tolerated: bool) -> list[str]:
        return merged([p["text"] for p in problems if (is_installed and p["is_tolerable"]) == are_tolerated])

    return {"errors": lines(False), "warnings": [f"WARNING: {line}" for line in lines(True)]}


def nfs_warnings(machines: list[Any]) -> list[str]:
    """Which mounts hold disks is unknown, so these stop no installation."""
    return [f"WARNING: {line}" for line in merged([
        f"{machine['node']}: if {mount.split()[1]} holds instances' disks or volumes, {danger}"
        for machine in machines if machine["is_compute"] for mount in machine["nfs_mounts"]
        for pattern, danger in NFS_DANGERS.items() if re.match(pattern, mount)])]


def check_verdict(findings: list[Any]) -> dict[str, list[str]]:
    """Is like verdict, for `nova-evac check`."""
    result: dict[str, list[str]] = {"errors": [], "warnings": []}
    for f in findings:
        if f["severity"] in ("warning", "broken"):
            subject = " ".join(filter(None, [f["check"], f.get("about")]))
            text = " -> ".join(filter(None, [f["found"], f.get("do")]))
            if f.get("about") == RESTART_NEEDED and any(host not in f["found"] for host in f["hosts"]):
                text += f". All of them: {', '.join(f['hosts'])}"
            is_tolerated = f["check"] in TOLERATED_TOPICS or f.get("cause") == DISKS_NOT_CHOSEN
            kind = "errors" if f["severity"] == "broken" and not is_tolerated else "warnings"
            result[kind].append(f"{f['severity'].upper()}: {subject}: {text}")
    return result


def status_warnings(hosts: list[Any]) -> list[str]:
    """Returns what `nova-evac status` lists, and its --wait-protected ignores."""
    return [f"WARNING: {line}" for line in merged([
        f"{host['host']}: not protected, because {DISK_CAUSES[host['cause']]}. For the remedy: nova-evac check"
        for host in hosts if host.get("cause") in DISK_CAUSES])]


def has_verdict(status: str) -> bool:
    """Tells whether the headline of `nova-evac status` is final. It is not while a first result is missing."""
    headline = " ".join(status.partition("\n\n")[0].split())
    return not any(gap in headline for gap in ("Not known yet", "Being checked", "have not been checked yet"))


def status_causes(hosts: list[Any], findings: list[Any]) -> list[str]:
    """Explains the entries of `nova-evac status` that concern an operator, unless check warns of their cause."""
    explained = {f["cause"] for f in findings if "cause" in f and f["severity"] in ("warning", "broken")}
    return [f"WARNING: {line}" for line in merged([
        f"{'all hosts' if host['host'] == '*' else host['host']}: {' '.join(host['waiting_for'].split())}"
        for host in hosts if host["urgency"] != "none" and host.get("cause") not in explained])]


def awaited_nodes(cluster: Any, wanted: list[str]) -> list[str]:
    """While fencing is off, all nodes count: once setup enables it, Pacemaker powers off those that it cannot reach."""
    return sorted({*wanted, *([] if cluster["fencing"] else cluster["nodes"])} - set(cluster["online"]))


def why_not_online(cluster: Any, wanted: list[str], under_kolla: bool) -> str:
    """Explains a wait for nodes that has timed out. cluster is the last result of cluster_info."""
    if "online" not in cluster:
        said = [f"The wait for Pacemaker has timed out: {cluster['msg'].rstrip('.')}.",
                "Check that corosync and Pacemaker run on the controllers."]
    else:
        absent = set(awaited_nodes(cluster, wanted))
        remotes = set(cluster["nodes"]) - set(cluster["members"])
        said = [f"The wait for the nodes has timed out. Not online: {', '.join(sorted(absent))}."]
        if not cluster["online"]:
            said.append("The cluster has no quorum.")
        if absent - remotes or not cluster["online"]:
            said.append("A controller needs corosync and Pacemaker running, and UDP port 5405 open to the others.")
        if absent & remotes:
            said.append("A compute host needs pacemaker_remote running, and TCP port 3121 open to the controllers.")
    if not cluster.get("fencing", not under_kolla):
        said += [f"FENCING {'IS' if 'fencing' in cluster else 'MAY BE'} OFF, AND NO FAILED HOST IS EVACUATED.",
                 "'nova-evac setup --apply' enables it, and has every node powered off that is not online."]
    return " ".join([*said, "Correct that, and run the playbook again."])


class FilterModule:
    def filters(self) -> dict[str, Any]:
        filters: list[Any] = [problems_in, verdict, nfs_warnings, check_verdict, status_warnings, has_verdict,
                              status_causes, awaited_nodes, why_not_online]
        return {f.__name__: f for f in filters}
