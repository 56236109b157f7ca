"""The preflight's decisions about the instances' disks. The module storage has the facts that they rest on."""
from __future__ import annotations

from itertools import count
from typing import Any, Iterable, Iterator

from ansible_collections.nova_evac.ha.plugins.filter.messages import merged
from ansible_collections.nova_evac.ha.plugins.module_utils.problems import Problem, problem

GATE_MOUNTS = "/etc/nova-evac/gate-mounts"
NOT_CHOSEN = ("no shared disks are declared, so an instance with a disk there waits for its failed host. Declare "
              "shared storage, or choose: in nova_evac_parameters, set local_disks to leave to accept the wait, or to "
              "evacuate to replace such disks with blank ones.")
UPGRADE_STEP = ("Up to 0.8.0, instances on undeclared Ceph or NFS, or on local disks, were evacuated. They no longer "
                "move. A supervisor of 0.8.0 still has that default, which replaces local disks, also after a "
                "rollback.")


class Host:
    def __init__(self, machine: Any, storage: Any, aggregates: list[str]) -> None:
        self.node, self.storage, self.kind = machine["node"], storage, storage["kind"]
        # The inventory's declaration, and those that Nova has already.
        self.aggregates = {machine["shared_disks"], *aggregates} - {""}
        self.is_in_nova = bool(aggregates)
        self.seen = None if storage["seen"] is None else frozenset(storage["seen"].split())

    def identity(self) -> tuple[object, ...] | None:
        """Returns a value that hosts with the same disks have in common, or None if nothing is proven."""
        storage = self.storage
        if self.kind == "ceph" and storage["fsid"]:
            return (self.kind, storage["fsid"], storage["place"])
        if self.kind == "directory" and self.seen:
            return (self.kind, self.seen)
        # Nova creates a new logical volume at each evacuation, or refuses it.
        return (self.kind, self.node) if self.kind == "lvm" else None

    def differs_from(self, other: Host) -> bool:
        """Only evidence counts: a host that does not answer may still share the disks."""
        if self.identity() and other.identity():
            return self.identity() != other.identity()
        if self.kind and other.kind and self.kind != other.kind:
            return True
        if self.kind == other.kind == "ceph":
            return bool(self.storage["place"] != other.storage["place"])
        return self.misses_probe_of(other) or other.misses_probe_of(self)

    def misses_probe_of(self, other: Host) -> bool:
        probe = other.storage["probe"]
        return bool(probe) and self.seen is not None and probe not in self.seen

    def describe(self) -> str:
        place, fsid = self.storage["place"], self.storage["fsid"]
        if self.kind == "ceph":
            return f"the pool {place} of Ceph {fsid}".rstrip()
        return f"the volume group {place}" if self.kind == "lvm" else f"the directory {place}"


def names(hosts: Iterable[Host]) -> str:
    return ", ".join(host.node for host in hosts)


def by_storage(hosts: list[Host]) -> list[list[Host]]:
    """Groups the hosts that are proven to share their disks. Any other host is a group of its own."""
    groups: dict[tuple[object, ...], list[Host]] = {}
    for host in hosts:
        groups.setdefault(host.identity() or (host.node,), []).append(host)
    return sorted(groups.values(), key=len, reverse=True)


def contrast(groups: list[list[Host]]) -> str:
    """Says which hosts have which storage."""
    parts = [f"{names(group)} share {group[0].describe()}" for group in groups if len(group) > 1]
    alone: dict[str, list[Host]] = {}
    for host, *others in groups:
        if not others:
            alone.setdefault(host.describe(), []).append(host)
    parts += [f"{names(hosts)} {'each have' if hosts[1:] else 'has'} {what} alone" for what, hosts in alone.items()]
    return "; ".join(parts)


class Storages:
    def __init__(self, hosts: list[Host]) -> None:
        self.hosts = hosts
        self.members = {name: [host for host in hosts if name in host.aggregates]
                        for name in sorted({name for host in hosts for name in host.aggregates})}
        self.shared = [group for group in by_storage(hosts) if len(group) > 1]

    def false_declarations(self) -> Iterator[Problem]:
        for name, members in self.members.items():
            groups = by_storage(members)
            differing = [group for group in groups if any(group[0].differs_from(other[0]) for other in groups)]
            if not differing:
                continue
            remedy = "Mount the storage where it is missing, or declare it only for hosts that share it"
            if any(host.is_in_nova for host in members):
                remedy += f", and remove the others in Nova too: openstack aggregate remove host {name} HOST"
            yield problem("nova_evac_shared_disks", f"{name} is declared falsely, so an evacuation may lose disks: "
                          f"{contrast(differing)}. {remedy}.", is_tolerable=True)

    def doubts(self) -> Iterator[str]:
        for host in self.hosts:
            for path in host.storage["missing_mounts"] if host.kind != "ceph" else []:
                yield (f"{host.node}: {path} is not mounted, or is read-only or hidden, so the gate does not let "
                       "nova-compute start. Mount it for writing. "
                       f"If the storage has changed for good, delete {GATE_MOUNTS} there.")
            if host.storage["error"]:
                yield f"{host.node}: the storage of its instances is not verified: {host.storage['error']}."
                continue
            for name in sorted(name for name in host.aggregates if len(self.members[name]) == 1):
                yield f"{host.node}: the shared disks {name} are not verified: no other host of this run declares them."

    def lines_to_add(self) -> Iterator[str]:
        taken = set(self.members)
        for group in self.shared:
            undeclared = [host for host in group if not host.aggregates]
            if not undeclared:
                continue
            name = min((name for host in group for name in host.aggregates), default="")
            if not name:
                stem = "ceph" if group[0].kind == "ceph" else "shared-directory"
                name = next(n for n in (f"{stem}-{i}" if i > 1 else stem for i in count(1)) if n not in taken)
                taken.add(name)
            yield (f"{names(group)} share {group[0].describe()}. Declare that for "
                   f"{'them' if undeclared == group else names(undeclared)} in the inventory, with the line: "
                   f"nova_evac_shared_disks: {name}")

    def gate_mounts(self) -> dict[str, str]:
        """Returns the mount for which each gate is to wait, or an empty text if it is to wait for none.

        Any other gate stays as it is. A directory that is not shared now may have lost the very mount that it needs.
        """
        wanted = {host.node: "" for host in self.hosts if host.kind == "ceph"}
        wanted.update({host.node: host.storage["mount"] for group in self.shared for host in group
                       if host.storage["mount"]})
        return wanted


def judge_storage(machines: list[Any], storages: list[Any], aggregates: Any, local_disks: str,
                  is_installed: bool) -> dict[str, Any]:
    """machines and storages are those of the compute hosts. aggregates has the names of Nova's declarations, by node.

    local_disks is empty unless the operator has chosen a value.
    """
    site = Storages([Host(machine, storage, aggregates.get(machine["node"], []))
                     for machine, storage in zip(machines, storages)])
    warnings, advice = merged(list(site.doubts())), list(site.lines_to_add())
    undeclared = [host for host in site.hosts if not host.aggregates]
    if undeclared and not local_disks:
        warnings += [f"{names(undeclared)}: {NOT_CHOSEN}"] + [UPGRADE_STEP] * is_installed
    reminders = [f"WARNING: instances with undeclared disks are not evacuated. {line}"
                 for line in advice if local_disks != "evacuate"]
    return {"problems": list(site.false_declarations()), "warnings": [f"WARNING: {line}" for line in warnings],
            "advice": advice, "reminders": reminders, "gate_mounts": site.gate_mounts()}


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"judge_storage": judge_storage}
