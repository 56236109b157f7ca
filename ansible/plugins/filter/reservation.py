"""Decides whether an installation reserves evacuations, and reports where they are not. See tasks/reserve.yml."""
from __future__ import annotations

import json
from typing import Any

FORCE = "run this playbook with -e nova_evac_reserve_evacuations=true"
BY_HAND = 'follow "Reserving evacuations" in docs/security.md'
LIST_THEM = "List the machines with nova-api in the group nova-api"
RECONFIGURE = "kolla-ansible reconfigure --tags nova"
# The topics of `nova-evac check` that show a Nova which refuses nova-evac, or fails.
NOVA_TOPICS = ("policy", "login", "nova")


def why_not_reserve(site: Any) -> str:
    """Returns why the rule is not to be written, with the remedy, or an empty text.

    In site, machines has the module policy's result for each machine that may have nova-api, and source the same for
    Kolla's own file. cloud is the module nova's. wish has the operator's variable, if that is set.
    """
    apis = [m for m in site["machines"] if m.get("has_api")]
    unread = [m["item"] for m in site["machines"] if "has_api" not in m] + site["left_out"]
    foreign = [r["file"] for m in [*apis, site["source"]] for r in m.get("rules", []) if r["kind"] != "ours"]
    if foreign:
        return f"{foreign[0]} has a rule of yours, which the playbook leaves alone. To correct that, {BY_HAND}"
    if site["wish"] == [False]:
        return "nova_evac_reserve_evacuations is false"
    if not apis and not site["under_kolla"]:
        return f"the playbook has found no package of nova-api. {LIST_THEM}, and {FORCE}. Or {BY_HAND}"
    if site["wish"] == [True]:
        return ""
    if site["is_in_trial"]:
        return f"this is a trial. After 'nova-evac arm', {FORCE}"
    if not site["is_first"]:
        return f"only a first installation writes the rule unasked. To reserve them, {FORCE}"
    cloud = site["cloud"]
    if "outside" not in cloud:
        return f"Nova's services are unknown: {cloud['msg'].rstrip('.')}. Then {FORCE}"
    if cloud["has_masakari"]:
        return f"the catalogue lists Masakari, which the rule would refuse. Once it is retired, {FORCE}"
    if cloud["outside"]:
        return (f"the cluster lacks {', '.join(cloud['outside'][:5])}, which administrators may have to evacuate. "
                f"To reserve them anyway, {FORCE}")
    if site["under_kolla"]:
        return ""
    # Nova does not list its APIs. They usually run beside its schedulers and conductors.
    if site["is_listed"]:
        unread += [m["item"] for m in site["machines"] if m.get("has_api") is False]
    else:
        unread += sorted(set(cloud["controllers"]) - {m["host"] for m in apis})
    if unread:
        return f"the playbook may not reach every nova-api, such as on {', '.join(unread)}. {LIST_THEM}, and {FORCE}"
    return ""


def first_failure(results: list[Any]) -> str:
    """Returns the message of the first task that has failed, or of its first item that has."""
    for result in (r for task in results for r in task.get("results") or [task]):
        if result.get("failed") or result.get("unreachable"):
            return f"{result.get('item', 'the role')}: {result['msg'].strip().rstrip('.')}. Correct that, and {FORCE}"
    return ""


def new_refusal(after: str, before: str) -> str:
    """Compares the output of two checks, and returns how Nova has refused nova-evac since the first, if it has."""
    def faults(output: str) -> dict[tuple[str, ...], str]:
        return {(f["severity"], f["check"], f.get("about", "")): f["found"] for f in json.loads(output)["findings"]
                if f["check"] in NOVA_TOPICS and f["severity"] in ("warning", "broken")}

    new = [text for key, text in faults(after).items() if key not in faults(before)] if after else ["the check failed"]
    return f"the rule is taken out again ({new[0]}). Correct that, and {FORCE}" if new else ""


def reservation_summary(site: Any, why_not: str, is_written: bool) -> list[str]:
    """site is as for why_not_reserve, and has been read after any change."""
    def reserves(machine: Any) -> bool:
        return {rule["kind"] for rule in machine.get("rules", [])} in ({"ours"}, {"manual"}, {"ours", "manual"})

    apis = [m for m in site["machines"] if m.get("has_api", True)]  # one that could not be read may have nova-api
    lacking = [m["item"] for m in apis if not reserves(m)] + site["left_out"]
    if apis and not lacking:
        return ["Evacuations are now reserved: Nova refuses every user without the role evacuator."] * is_written
    if reserves(site["source"]):
        why_not = f"{site['source']['rules'][0]['file']} has the rule, but Nova may not. Run: {RECONFIGURE}"
    where = f"are not reserved on {', '.join(lacking)}" if lacking else "may not be reserved"
    return [f"WARNING: evacuations {where}, so 'nova host-evacuate' during a recovery can start instances twice: "
            f"{why_not or 'the playbook could not read the policy there'}."]


def release_summary(results: list[Any], under_kolla: bool, left_out: list[str]) -> list[str]:
    """Returns what is left to do after the module policy has taken its rule out."""
    files = sorted({rule["file"] for result in results for rule in result["rules"]})
    lines = [f"WARNING: {file} has a rule of yours for evacuations. Delete it if it refuses the administrators."
             for file in files]
    if left_out:
        lines.append(f"WARNING: Nova may still reserve evacuations on {', '.join(left_out)}. Leave out no nova-api.")
    if under_kolla and any(result["changed"] for result in results):
        lines.append(f"WARNING: Nova refuses the administrators' evacuations until you run: {RECONFIGURE}")
    return lines


class FilterModule:
    def filters(self) -> dict[str, Any]:
        filters: list[Any] = [why_not_reserve, first_failure, new_refusal, reservation_summary, release_summary]
        return {f.__name__: f for f in filters}
