"""Tries a new transport_url before it replaces the one that works."""
from __future__ import annotations

import json
import os
from pathlib import Path
from tempfile import TemporaryDirectory

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: broker
short_description: Fail unless nova-evac could purge the hosts' queues with a new transport_url
description: Runs on a controller, and changes nothing. It accepts the first URL, which C(nova-evac setup) tries.
author: nova-evac
options:
  login: {description: As in the module nova., type: dict, required: true}
  password: {description: The password of that user., type: str, required: true}
  transport_url: {description: The URL to try., type: str, required: true}
  program: {description: The path of nova-evac., type: str, required: true}
"""

IN_USE = Path("/etc/nova-evac/transport.conf")


def main() -> None:
    module = AnsibleModule({
        "login": {"type": "dict", "required": True},
        "password": {"type": "str", "required": True, "no_log": True},
        "transport_url": {"type": "str", "required": True, "no_log": True},
        "program": {"type": "str", "required": True},
    }, supports_check_mode=True)
    conf = f"[DEFAULT]\ntransport_url = {module.params['transport_url']}\n"
    is_new = IN_USE.exists() and IN_USE.read_text().rstrip() != conf.rstrip()
    if not is_new or not os.path.exists(module.params["program"]):
        module.exit_json(changed=False)
    with TemporaryDirectory(dir="/run") as directory:
        files = {"password_file": module.params["password"] + "\n", "transport_url_file": conf}
        for name, content in files.items():
            Path(directory, name).touch(mode=0o600)
            Path(directory, name).write_text(content)
        options = {**module.params["login"], **{name: f"{directory}/{name}" for name in (*files, "records")}}
        _, out, err = module.run_command([module.params["program"], "check", "--output=json",
                                          *(f"--{name.replace('_', '-')}={value}" for name, value in options.items())])
    findings = [f for f in json.loads(out or "{}").get("findings", []) if f["check"] == "queues"]
    if not any(finding["severity"] == "fine" for finding in findings):
        why = findings[0]["found"] if findings else err.strip() or "Nova has no compute host that is up"
        module.fail_json(msg=f"nova_evac_transport_url does not work: {why}")
    module.exit_json(changed=False)


if __name__ == "__main__":
    main()
