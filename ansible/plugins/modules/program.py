"""Has the new nova-evac try an inventory's settings, before they replace those that work."""
from __future__ import annotations

import json
import re
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Iterator
from xml.etree.ElementTree import fromstring

from ansible.module_utils.basic import AnsibleModule  # type: ignore
from ansible_collections.nova_evac.ha.plugins.module_utils.command import last_lines, run
from ansible_collections.nova_evac.ha.plugins.module_utils.problems import Problem, problem
from ansible_collections.nova_evac.ha.plugins.module_utils.steps import Failure, in_variables, take_step
from ansible_collections.nova_evac.ha.plugins.module_utils.suggest import advice

DOCUMENTATION = """
module: program
short_description: Ask nova-evac whether a login, a transport_url and parameters work
description: Runs on a controller, and changes nothing but the directory of I(file).
author: nova-evac
options:
  file: {description: The program. It is in a temporary directory., type: path, required: true}
  node: {description: This machine's name., type: str, required: true}
  login: {description: As in the module nova., type: dict, required: true}
  password: {description: The password of that user., type: str, required: true}
  cacert: {description: The text of the CA certificate., type: str}
  transport_url: {description: RabbitMQ's URL. The one that is in use is not tried., type: str}
  parameters: {description: Parameters of the resource nova-evacuate., type: dict, default: {}}
  shared_disks: {description: As in the module nova., type: dict, default: {}}
  refuse_masakari: {description: Whether a Masakari that may evacuate hosts is a problem., type: bool, default: false}
"""

RETURN = """
problems: {description: What does not work., type: list, returned: success}
"""

TRANSPORT_IN_USE = Path("/etc/nova-evac/transport.conf")
# The agent's code for a value that is wrong on every machine. A file that is not installed yet has another one.
OCF_ERR_CONFIGURED = 6
CHECK_SECONDS = 600
# setup joins the lines of these parameters, and refuses any other value that has several.
RULES = ("instance_rules", "instance_tiers", "restart_rules", "hang_rules")
# The agent only warns of two rules that run together, since a cluster may have them already. setup refuses them.
RUN_TOGETHER = re.compile(rf"(?:{'|'.join(RULES)}): .* is read as a part of the rule before it.*")


def new_transport(url: str | None) -> str:
    """Returns the file for a URL, or an empty text if there is nothing to try."""
    conf = f"[DEFAULT]\ntransport_url = {url}".rstrip()
    return "" if not url or TRANSPORT_IN_USE.exists() and TRANSPORT_IN_USE.read_text().rstrip() == conf else conf


def login_problems(node: str, findings: list[Any]) -> list[Problem]:
    return [problem(node, in_variables(f"nova-evac cannot use Nova. {f['found']}: {f['do']}."))
            for f in findings if f["severity"] == "broken" and f["check"] in ("login", "policy")]


def masakari_problems(findings: list[Any]) -> list[Problem]:
    """setup would refuse these too, but only when the cluster is built, and Kolla's role has turned its fencing off."""
    return [problem("inventory", f"{f['found']}. Stop and disable masakari-hostmonitor on every machine, and then set "
                    "nova_evac_masakari_monitor_stopped to true.")
            for f in findings if f["check"] == "masakari" and f["severity"] != "fine"]


def broker_problems(node: str, findings: list[Any], file: str) -> Iterator[Problem]:
    """file is the temporary copy of the URL, which the operator cannot correct."""
    queues = [f for f in findings if f["check"] == "queues"]
    if not any(f["severity"] == "fine" for f in queues):
        why = f"{queues[0]['found']}: {queues[0].get('do', '')}" if queues else "Nova has no host that is up"
        why = why.replace(file, "nova_evac_transport_url").replace(" with transport_url_file", "")
        yield problem(node, f"nova_evac_transport_url does not work. {why}.", not TRANSPORT_IN_USE.exists())


def as_stored(parameters: dict[str, Any]) -> dict[str, str]:
    """Returns the parameters that setup would store."""
    given = {name.replace("-", "_"): str(value).strip() for name, value in parameters.items()
             if value not in ("", None)}
    return {name: re.sub(r"[\s,]*[\r\n][\s,]*", ", ", value) if name in RULES else value
            for name, value in given.items()}


def parameter_problems(module: AnsibleModule, program: Path, login: dict[str, str]) -> Iterator[Problem]:
    agent = program.with_name("nova-evacuate")
    agent.symlink_to(program)
    known = [p.attrib["name"] for p in fromstring(run([str(agent), "meta-data"]).stdout).iter("parameter")]
    given = as_stored(module.params["parameters"])
    for name in sorted(name for name, value in given.items() if "\n" in value):
        yield problem("inventory", f"nova_evac_parameters.{name} has several lines. Put it on one.", True)
    for name in sorted(set(given) - set(known)):
        yield problem("inventory", f"nova_evac_parameters has the unknown {name}.{advice(name, known)}", True)
    variables = {f"OCF_RESKEY_{name}": str(value) for name, value in {**given, **login}.items() if name in known}
    code, _, err = module.run_command([str(agent), "validate-all"], environ_update=variables)
    if code == OCF_ERR_CONFIGURED:
        yield problem("inventory", f"correct nova_evac_parameters: {err.rpartition('ocf-exit-reason:')[2]}", True)
    for warning in RUN_TOGETHER.findall(err):
        yield problem("inventory", f"correct nova_evac_parameters: {warning}", True)


def main() -> None:
    module = AnsibleModule({
        "file": {"type": "path", "required": True},
        "node": {"type": "str", "required": True},
        "login": {"type": "dict", "required": True},
        "password": {"type": "str", "required": True, "no_log": True},
        "cacert": {"type": "str"},
        "transport_url": {"type": "str", "no_log": True},
        "parameters": {"type": "dict", "default": {}},
        "shared_disks": {"type": "dict", "default": {}},
        "refuse_masakari": {"type": "bool", "default": False},
    }, supports_check_mode=True)
    params, node = module.params, module.params["node"]
    program, transport = Path(params["file"]), new_transport(params["transport_url"])
    if (started := run([str(program), "version"])).returncode != 0:
        module.fail_json(msg=f"the new nova-evac does not run: {last_lines(started.stderr, 1)}. Build it again.")
    with TemporaryDirectory(dir="/dev/shm") as directory:  # the secrets never reach a disk
        options = dict(params["login"])
        files = {"password_file": params["password"], "cacert": params["cacert"], "transport_url_file": transport}
        for name in filter(files.get, files):
            options[name] = f"{directory}/{name}"
            Path(options[name]).touch(mode=0o600)
            Path(options[name]).write_text(files[name] + "\n", encoding="utf-8")
        flags = [f"--{name.replace('_', '-')}={value}" for name, value in options.items()]
        check = run([str(program), "check", "--output=json", f"--records={directory}/records", *flags],
                    seconds=CHECK_SECONDS)
        if check.stdout:
            findings = json.loads(check.stdout)["findings"]
            problems = login_problems(node, findings)
        else:
            problems = [problem(node, f"nova-evac cannot use Nova: {in_variables(last_lines(check.stderr, 1))}.")]
        can_log_in = not problems
        if transport and can_log_in:  # the queues are those of Nova's hosts
            problems += broker_problems(node, findings, options["transport_url_file"])
        if params["refuse_masakari"] and can_log_in:
            problems += masakari_problems(findings)
        if any(params["shared_disks"].values()) and can_log_in:
            request = {"dry_run": True, "login": options, "shared_disks": params["shared_disks"]}
            try:
                take_step("declare", request, str(program))
            except Failure as error:
                problems.append(problem(node, in_variables(str(error))))
        if params["parameters"]:
            problems += parameter_problems(module, program, options)
    module.exit_json(changed=False, problems=problems)


if __name__ == "__main__":
    main()
