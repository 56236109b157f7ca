"""Collects what the preflight has to know about a machine."""
from __future__ import annotations

import hashlib
import re
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from xml.etree.ElementTree import Element

from ansible.module_utils.basic import AnsibleModule  # type: ignore
from ansible_collections.nova_evac.ha.plugins.module_utils import cib
from ansible_collections.nova_evac.ha.plugins.module_utils.command import run

DOCUMENTATION = """
module: machine_info
short_description: Read a machine's software, keys and cluster, and resolve names on it
description: Changes nothing. The filters of the preflight judge its result.
author: nova-evac
options:
  is_controller: {description: Whether the machine is one., type: bool, required: true}
  engine: {description: Kolla's container engine., type: str, default: ""}
  prefix: {description: As in the module cluster_info., type: list, elements: str, default: []}
  names: {description: The names or addresses to resolve., type: list, elements: str, default: []}
"""

RETURN = """
machine:
  description: Its facts. A text is empty if the machine lacks the thing.
  type: dict
  returned: success
  contains:
    uuid: {description: The UUID of its firmware., type: str}
    resolved: {description: The addresses of each of I(names)., type: dict}
    nfs_mounts: {description: Their lines in /proc/mounts., type: list}
    stored_cib: {description: The file in which a controller keeps its CIB., type: str}
    is_being_built: {description: Whether an earlier run has yet to complete a controller's new cluster., type: bool}
    cluster: {description: What a controller's CIB has., type: dict}
    pacemaker: {description: The version that is installed or that apt would install. Not under Kolla., type: str}
    agents: {description: The fence agents that are installed. Not under Kolla., type: list}
    corosync_conf: {description: That file's text. Not under Kolla., type: str}
    key_sums: {description: A checksum of each key of the cluster. Not under Kolla., type: dict}
    is_connected: {description: Whether a cluster has it as a remote node. Not under Kolla., type: bool}
"""


def read(path: str) -> str:
    try:
        return Path(path).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def resolve(name: str) -> list[str]:
    try:
        return [str(entry[4][0]) for entry in socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)]
    except (OSError, UnicodeError):
        return []


def stored_cib(engine: str) -> str:
    if not engine:
        return "/var/lib/pacemaker/cib/cib.xml"
    volume = run([engine, "volume", "inspect", "--format", "{{.Mountpoint}}", "hacluster_pacemaker"]).stdout.strip()
    return volume and f"{volume}/cib/cib.xml"


def describe(whole: Element) -> dict[str, Any]:
    """The CIB may hold passwords, so only this leaves the controller."""
    def connection(primitive: Element) -> dict[str, str]:
        values = {pair.get("name"): pair.get("value", "") for pair in primitive.iterfind("instance_attributes/nvpair")}
        return {"server": values.get("server", primitive.attrib["id"]), "port": values.get("port", "")}

    remotes = whole.iterfind("configuration/resources//primitive[@provider='pacemaker'][@type='remote']")
    is_enabled = cib.option(whole, "fencing-enabled", "stonith-enabled").lower() not in cib.NO
    return {
        "members": [n.get("uname") for n in whole.iterfind("configuration/nodes/node") if n.get("type") != "remote"],
        "remotes": {primitive.attrib["id"]: connection(primitive) for primitive in remotes},
        "has_resources": whole.find("configuration/resources/*") is not None,
        "has_supervisor": bool(cib.supervisors(whole)),
        "has_older_name": cib.has_older_name(whole),
        "instance_monitor": cib.parameter(whole, "instance_monitor"),
        "can_fence": is_enabled and whole.find("configuration//primitive[@class='stonith']") is not None,
    }


def packaged_software(is_controller: bool) -> dict[str, Any]:
    policy = run(["env", "LC_ALL=C", "apt-cache", "policy", "pacemaker-common"]).stdout
    keys = [Path("/etc/pacemaker/authkey")] + [Path("/etc/corosync/authkey")] * is_controller
    return {
        "pacemaker": next(iter(re.findall(r"(?:Installed|Candidate): (\d\S*)", policy)), ""),
        "agents": sorted(path.name for path in Path("/usr/sbin").glob("fence_*")),
        "corosync_conf": read("/etc/corosync/corosync.conf") if is_controller else "",
        "key_sums": {str(key): hashlib.sha256(key.read_bytes()).hexdigest() for key in keys if read(str(key))},
        "is_connected": not is_controller and run(["cibadmin", "--query", "--scope=nodes"], seconds=20).returncode == 0,
    }


def main() -> None:
    names = {"type": "list", "elements": "str", "default": []}
    module = AnsibleModule({
        "is_controller": {"type": "bool", "required": True},
        "engine": {"type": "str", "default": ""},
        "prefix": names, "names": names,
    }, supports_check_mode=True)
    params = module.params
    machine = {} if params["engine"] else packaged_software(params["is_controller"])
    machine["uuid"] = read("/sys/class/dmi/id/product_uuid").strip()
    # That file is readable even while an NFS server hangs.
    machine["nfs_mounts"] = re.findall(r"(?m)^\S+ \S+ nfs4? .*", read("/proc/mounts"))
    with ThreadPoolExecutor(max_workers=16) as pool:
        machine["resolved"] = dict(zip(params["names"], pool.map(resolve, params["names"])))
    if params["is_controller"]:
        machine["stored_cib"] = stored_cib(params["engine"])
        machine["is_being_built"] = Path("/etc/nova-evac/new-cluster").exists()
        machine["cluster"] = describe(cib.read_any(params["prefix"], machine["stored_cib"]))
    module.exit_json(changed=False, machine=machine)


if __name__ == "__main__":
    main()
