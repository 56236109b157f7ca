"""Has `nova-evac setup` remove a host or nova-evac itself, and words its refusals for a playbook."""
from __future__ import annotations

import json
import time
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore
from ansible_collections.nova_evac.ha.plugins.module_utils.command import last_lines

DOCUMENTATION = """
module: removal
short_description: Run C(nova-evac setup --remove-host) or C(nova-evac setup --remove)
description: Runs on a controller. In check mode, it fails for the same reasons, and changes nothing.
author: nova-evac
options:
  flags:
    description: The flags that select the removal.
    type: list
    elements: str
    required: true
  expected:
    description: The kinds of refusal that are no failure, such as C(controller). The program still changes nothing.
    type: list
    elements: str
    default: []
"""

RETURN = """
compute_is_up: {description: Whether Nova reports the host's nova-compute as up., type: bool, returned: success}
"""

PROGRAM = "/usr/sbin/nova-evac"
# The program's exit codes.
DONE, REFUSED, MISUSED, WOULD_CHANGE, CIB_BUSY = 0, 1, 2, 3, 5
ATTEMPTS, PAUSE_SECONDS = 4, 5


def refusals(report: dict[str, Any]) -> list[Any]:
    return [problem for problem in report["problems"] if problem["blocks"]]


def may_pass_later(code: int, report: dict[str, Any]) -> bool:
    """A supervisor may write to the CIB at the same moment. Nova's service_down_time may exceed the program's wait."""
    return code == CIB_BUSY or {refusal.get("kind") for refusal in refusals(report)} == {"compute_is_up"}


def failure(code: int, report: dict[str, Any], expected: list[str]) -> str:
    """Returns why the task fails, or an empty text."""
    if code in (DONE, WOULD_CHANGE):
        return ""
    if code == REFUSED and refusals(report):
        return "\n".join(refusal["text"] for refusal in refusals(report) if refusal.get("kind") not in expected)
    return str(report.get("error") or f"{PROGRAM} has exited with {code}")


def run_setup(module: AnsibleModule) -> tuple[int, dict[str, Any]]:
    command = [PROGRAM, "setup", "--output=json", "--diff" if module.check_mode else "--yes", *module.params["flags"]]
    code, out, err = module.run_command(command, expand_user_and_vars=False)
    if not out:
        advice = " If this nova-evac is older than the playbooks, run the playbook install first."
        module.fail_json(msg=f"{last_lines(err, 2)} (exit code {code}).{advice if code == MISUSED else ''}")
    return code, json.loads(out)


def main() -> None:
    module = AnsibleModule({
        "flags": {"type": "list", "elements": "str", "required": True},
        "expected": {"type": "list", "elements": "str", "default": []},
    }, supports_check_mode=True)
    code, report = run_setup(module)
    changed = report["changed"]
    for _ in range(ATTEMPTS - 1):
        if not may_pass_later(code, report):
            break
        time.sleep(PAUSE_SECONDS)
        code, report = run_setup(module)
        changed = changed or report["changed"]
    for note in report["notes"]:
        module.warn(note)
    if why := failure(code, report, module.params["expected"]):
        module.fail_json(msg=why, changed=changed)
    module.exit_json(changed=changed, compute_is_up=report.get("compute_is_up", False))


if __name__ == "__main__":
    main()
