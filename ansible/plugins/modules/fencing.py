"""Stores the passwords of an inventory's fence devices, and has nova-evac try or configure those."""
from __future__ import annotations

import os
import re
import shlex
from pathlib import Path
from typing import Any
from xml.etree.ElementTree import tostring

from ansible.module_utils.basic import AnsibleModule  # type: ignore
from ansible_collections.nova_evac.ha.plugins.module_utils.cib import read_any
from ansible_collections.nova_evac.ha.plugins.module_utils.problems import problem
from ansible_collections.nova_evac.ha.plugins.module_utils.steps import Failure, take_step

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
  machines: {description: Each machine's C(nova_evac_fencing)., type: list, elements: dict, required: true}
  broken: {description: The nodes whose devices are neither tried nor changed., type: list, elements: str, default: []}
  confirmed: {description: The nodes whose devices may be corrected unproven., type: list, elements: str, default: []}
  program: {description: The nova-evac to run., type: path, default: /usr/sbin/nova-evac}
  prefix: {description: For C(try) the command that runs Pacemaker's tools., type: list, elements: str, default: []}
  agent_prefix: {description: The same for the fence agents if that differs., type: list, elements: str, default: []}
  stored_cib: {description: The file that C(try) reads if no cluster runs., type: str, default: ""}
"""

RETURN = """
problems: {description: All that the step try has found., type: list, returned: unless the step is cut short}
lacks: {description: The agents that it could not try., type: str, returned: with problems}
notes: {description: What an operator should know., type: list, returned: with problems}
"""

SCRIPTS = "/etc/nova-evac/fencing"
SHARED_SCRIPT = "/etc/nova-evac/ipmi-password"  # that of the manual's devices
SECRET = re.compile("password|(.+_)?passwd")


def text(value: Any) -> str:
    """Agents ignore white space at the end of a value, and a vaulted one often ends with a line break."""
    return str(int(value) if isinstance(value, bool) else value).rstrip()


def device_of(node: str, given: dict[str, Any], level: int = 1, position: int = 1) -> dict[str, Any]:
    """Returns a Device of pkg/command/playbook."""
    options = {name: text(value) for name, value in given.items() if value not in ("", None)}
    what = f"the BMC of {node}" if level == 1 else f"device {position} of level {level} of {node}"
    if not re.fullmatch(r"fence_\w+", agent := options.pop("agent", "")):
        raise Failure(f"{what} needs an agent, such as fence_ipmilan.")
    if "community" in options:
        raise Failure(f"{what}: a community would be readable in the CIB. Use SNMPv3, with a password.")
    if any("\n" in value for value in options.values()):
        raise Failure(f"{what}: a value has a line break.")
    if level == 1 and not options.get("password"):
        raise Failure(f"{what} has no nova_evac_bmc_password.")
    secrets = {name: options.pop(name) for name in list(options) if SECRET.fullmatch(name)}
    return {"node": node, "agent": agent, "level": level, "position": position, "options": options, "secrets": secrets,
            "scripts": {f"{name}_script": f"{SCRIPTS}/{node}-{level}-{position}-{name}" for name in secrets}}


def devices_of(machine: dict[str, Any]) -> list[dict[str, Any]]:
    devices = [device_of(machine["node"], machine["bmc"])] if machine["bmc"]["ip"] else []
    for level, given in enumerate(machine["levels"], start=2):
        if not isinstance(given, list) or not all(isinstance(one, dict) for one in given):
            raise Failure("nova_evac_fence_levels must be a list of lists of devices.")
        devices += [device_of(machine["node"], one, level, n) for n, one in enumerate(given, start=1)]
    return devices


def write_script(path: str, secret: str, dry_run: bool) -> bool:
    """Returns whether the script is new or differs."""
    script = f"#!/bin/sh\nprintf '%s\\n' {shlex.quote(secret)}\n"
    differs = not os.path.exists(path) or Path(path).read_text(encoding="utf-8") != script
    if differs and not dry_run:
        os.makedirs(SCRIPTS, mode=0o700, exist_ok=True)
        Path(path + ".new").touch(mode=0o700)
        Path(path + ".new").write_text(script, encoding="utf-8")
        os.rename(path + ".new", path)
    return differs


def take(params: Any, devices: list[Any], dry_run: bool) -> Any:
    machines = params["machines"]
    passwords = {text(m["bmc"]["password"]) for m in machines if m["bmc"]["password"] != ""}
    shared = passwords.pop() if len(passwords) == 1 else ""
    if params["step"] == "store":
        scripts = {path: secret for d in devices for path, secret in zip(d["scripts"].values(), d["secrets"].values())
                   if d["node"] not in params["broken"] or not os.path.exists(path)}
        scripts.update({SHARED_SCRIPT: shared} if shared else {})
        return {"changed": any([write_script(*script, dry_run) for script in scripts.items()]), "problems": []}
    request = {"dry_run": dry_run, "devices": devices, "broken": params["broken"], "confirmed": params["confirmed"]}
    if params["step"] == "configure":
        return take_step("configure", request, params["program"])
    return take_step("try", {
        **request, "machines": {m["node"]: m["uuid"] for m in machines}, "in_image": bool(params["prefix"]),
        "deviceless": [m["node"] for m in machines if not m["bmc"]["ip"] and not m["levels"]],
        "cib": tostring(read_any(params["prefix"], params["stored_cib"]), encoding="unicode"),
        "shared_password": shared if shared and write_script(SHARED_SCRIPT, shared, dry_run=True) else "",
    }, params["program"], params["agent_prefix"] or params["prefix"])


def main() -> None:
    names = {"type": "list", "elements": "str", "default": []}
    module = AnsibleModule({
        "step": {"type": "str", "required": True, "choices": ["try", "store", "configure"]},
        "machines": {"type": "list", "elements": "dict", "required": True},
        "broken": names, "confirmed": names, "prefix": names, "agent_prefix": names,
        "program": {"type": "path", "default": "/usr/sbin/nova-evac"},
        "stored_cib": {"type": "str", "default": ""},
    }, supports_check_mode=True)
    devices, problems = [], []
    for machine in module.params["machines"]:
        try:
            devices += devices_of(machine)
        except Failure as error:
            problems.append(problem(machine["node"], str(error)))
    try:
        result = take(module.params, devices, module.check_mode)
    except (Failure, OSError) as error:
        module.fail_json(msg=str(error))
    result["problems"] = problems + result["problems"]
    if result["problems"]:
        module.fail_json(msg="\n".join(p["text"] for p in result["problems"]), **result)
    module.exit_json(**result)


if __name__ == "__main__":
    main()
