"""The filters of the collection's roles."""
from __future__ import annotations

import re
from typing import Any, Iterable

from ansible.errors import AnsibleFilterError  # type: ignore
from ansible_collections.nova_evac.ha.plugins.module_utils.cib import YES
from ansible_collections.nova_evac.ha.plugins.module_utils.suggest import advice

PREFIX = "nova_evac_"
NODE = re.compile(r"^[ \t]*node\s*\{[^{}]*\}[ \t]*\n", re.MULTILINE)


def unknown_variables(names: Iterable[str], known: Iterable[str]) -> list[str]:
    """Returns a sentence for each name with the collection's prefix that is not known."""
    suffixes = [name[len(PREFIX):] for name in known]
    sentences = []
    for name in sorted(n for n in names if n.startswith(PREFIX) and n[len(PREFIX):] not in suffixes):
        hint = advice(name[len(PREFIX):], suffixes, PREFIX)
        sentences.append(f"WARNING: the variable {name} is unknown, and has no effect.{hint}")
    return sentences


def login(account: dict[str, Any], parameters: dict[str, Any], has_cacert: bool) -> dict[str, str]:
    """Returns all of nova-evac's parameters that a login needs, except the password."""
    values = {**account, "user_domain": "Default", "project_domain": "Default"}
    if has_cacert:
        values["cacert"] = "/etc/nova-evac/ca.crt"
    for name in ("user_domain", "project_domain", "region_name", "endpoint_type", "cacert"):
        if parameters.get(name):
            values[name] = parameters[name]
    if str(parameters.get("insecure")).lower() in YES:
        values["insecure"] = "true"
    return {name: str(value).strip() for name, value in values.items()}


def set_options(parameters: dict[str, Any]) -> list[str]:
    """Returns setup's options for parameters. One without a value gets its default."""
    return [f"--set={name}=" + ("" if value is None else str(value)) for name, value in parameters.items()]


def corosync_nodes(conf: str) -> dict[str, dict[str, str]]:
    """Returns the settings of each node in a corosync.conf that can take or lose a node while the cluster runs."""
    nodes = [dict(re.findall(r"^\s*(\w+)\s*:\s*(\S+)", block, re.MULTILINE)) for block in NODE.findall(conf)]
    has_fixed_votes = re.search(r"^\s*(two_node\s*:\s*1|expected_votes|device\s*\{)", conf, re.MULTILINE)
    is_plain = all(set(node) - {"ring1_addr"} == {"name", "nodeid", "ring0_addr"} for node in nodes)
    if has_fixed_votes or not nodes or not is_plain:
        raise AnsibleFilterError("corosync.conf has settings that the collection does not know, such as a third link "
                                 "or special votes. Change its list of nodes yourself.")
    return {node["name"]: node for node in nodes}


def with_corosync_node(conf: str, name: str, address: str, second_address: str = "") -> str:
    """corosync requires all nodes to have the same links, so the cluster decides whether second_address is used."""
    nodes, links = corosync_nodes(conf), {"ring0_addr": address}
    if any("ring1_addr" in node for node in nodes.values()):
        if not second_address:
            raise AnsibleFilterError(f"The cluster has a second link, so {name} needs a nova_evac_second_address.")
        links["ring1_addr"] = second_address
    if name in nodes:
        for link, wanted in links.items():
            if nodes[name].get(link) != wanted:
                raise AnsibleFilterError(f"{name} has the address {nodes[name].get(link)} in the cluster. "
                                         "Remove that node first, with the playbook remove.")
        return conf
    number = max(int(node["nodeid"]) for node in nodes.values()) + 1
    end = list(NODE.finditer(conf))[-1].end()
    settings = "".join(f"        {key}: {value}\n" for key, value in {"name": name, "nodeid": number, **links}.items())
    return f"{conf[:end]}    node {{\n{settings}    }}\n{conf[end:]}"


def without_corosync_node(conf: str, name: str) -> str:
    return NODE.sub(lambda block: "" if name in corosync_nodes(block[0]) else block[0], conf) \
        if name in corosync_nodes(conf) else conf


class FilterModule:
    def filters(self) -> dict[str, Any]:
        filters: list[Any] = [unknown_variables, login, set_options, corosync_nodes, with_corosync_node,
                              without_corosync_node]
        return {f.__name__: f for f in filters}
