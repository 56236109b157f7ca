"""Runs kolla-ansible, and judges its settings. modules/kolla.py documents it.

A module on localhost would run in the collection's directory, without the vault's password, and under sudo if the
inventory sets ansible_become.
"""
from __future__ import annotations

import os
import re
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Iterator

from ansible.errors import AnsibleError  # type: ignore
from ansible.plugins.action import ActionBase  # type: ignore
from ansible_collections.nova_evac.ha.plugins.module_utils.command import last_lines
from ansible_collections.nova_evac.ha.plugins.module_utils.problems import Problem, problem

FILES = Path(__file__).parents[2] / "roles/install/files"
OUR_SETTINGS = {f"hacluster_pacemaker_{name}" for name in ("image", "tag", "image_full", "extra_volumes")}
MACHINE = "localhost"


def site_files(config: Path) -> list[Path]:
    """Returns the files that kolla-ansible reads, in its order, without ours."""
    more = [path for path in config.glob("globals.d/*") if path.suffix in (".yml", ".yaml", ".json")]
    return [config / "globals.yml", *sorted(path for path in more if path.name != "nova-evac.yml")]


def errors_in(output: str) -> str:
    errors = re.findall(r"(?m)^(?:fatal:|failed:|\[?ERROR|[\w -]+: error:).{,500}", output)
    return last_lines("\n".join(errors) or output, 3)


class ActionModule(ActionBase):  # type: ignore
    _requires_connection = False

    def run(self, tmp: Any = None, task_vars: Any = None) -> dict[str, Any]:
        args = self._task.args
        if args["step"] == "switches":
            return {"problems": list(self.judge_switches(Path(args["config"]), args["switched_on"]))}
        inventories = [f"--inventory={source}" for source in task_vars["ansible_inventory_sources"]]
        command = [*args["command"], *inventories, "--configdir", args["config"]]
        if args["step"] == "try":
            return {"problems": list(self.try_command(command, task_vars.get("ansible_limit")))}
        if self._task.check_mode:
            return {"changed": True}
        role = ["prometheus"] if args["step"] == "prometheus" else ["hacluster", "-e", "enable_hacluster=true"]
        code, output = self.execute([*command, "--tags", *role])
        self._display.v(output)
        return {"changed": True, "failed": code != 0, "msg": errors_in(output) if code else ""}

    def execute(self, command: list[str], **variables: str) -> tuple[int, str]:
        """Returns the exit code and all output. The vault's passwords go through files that exist only in memory."""
        environment = {**os.environ, "ANSIBLE_NOCOLOR": "1", "ANSIBLE_FORCE_COLOR": "0", **variables}
        environment["PATH"] = os.pathsep.join([*os.get_exec_path(), os.path.dirname(sys.executable)])  # its venv
        with ExitStack() as files:
            identities = []
            for label, secret in self._loader._vault.secrets or []:
                file = files.enter_context(open(os.memfd_create("vault"), "wb", buffering=0))
                os.fchmod(file.fileno(), 0o600)  # Ansible would execute it otherwise
                file.write(secret.bytes)
                identities.append(f"{label or 'default'}@/proc/{os.getpid()}/fd/{file.fileno()}")
            if identities:
                environment.update(ANSIBLE_VAULT_IDENTITY_LIST=",".join(identities), ANSIBLE_ASK_VAULT_PASS="0")
            try:
                done = subprocess.run([os.path.expanduser(os.path.expandvars(str(word))) for word in command],
                                      env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                      stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
            except OSError as error:
                return 1, str(error)
        return done.returncode, done.stdout

    def try_command(self, command: list[str], limit: str | None) -> Iterator[Problem]:
        # The tag and the switch keep Kolla's roles from running even if a site's wrapper drops the playbook.
        trial = ["--playbook", f"{FILES}/kolla-trial.yml", "--tags", "nova-evac-trial", "-e", "enable_hacluster=false"]
        code, output = self.execute([*command, *trial, *(["--limit", limit] if limit else [])])
        if code != 0:
            yield problem(MACHINE, f"kolla-ansible fails before it changes anything: {errors_in(output)}. "
                          "Run the playbook where kolla-ansible works, or correct nova_evac_kolla_command.")

    def judge_switches(self, config: Path, switched_on: list[str]) -> Iterator[Problem]:
        """globals.d/nova-evac.yml exists in one checkout only. A run from another must not start the role either."""
        if not (config / "globals.yml").exists():
            yield problem(MACHINE, f"{config} has no globals.yml. Set nova_evac_kolla_config.")
            return
        settings = {}
        for path in site_files(config):
            try:
                settings[path] = set(self._loader.load_from_file(str(path)) or ())
            except AnsibleError as error:  # its further lines quote the file, which may have passwords
                yield problem(MACHINE, f"{path} cannot be read: {str(error).splitlines()[0]}. "
                              "Correct it, or give this run its vault's password.", is_tolerable=True)
        # As Kolla would: its defaults, then the inventory, then these files. A value in them may refer to any other.
        code, output = self.execute([
            sys.executable, "-m", "ansible", "adhoc", "localhost", "--inventory=localhost,", "-m", "debug",
            "-a", "msg=switched-{{ 'on' if enable_hacluster | bool or enable_masakari_hostmonitor | bool else 'off' }}",
            f"-e@{FILES}/kolla-defaults.yml", *(f"-e{name}=true" for name in switched_on),
            *(f"-e@{path}" for path, names in settings.items() if names)], ANSIBLE_LOAD_CALLBACK_PLUGINS="0")
        are_off = code == 0 and "switched-off" in output
        if code != 0:
            yield problem(MACHINE, "enable_hacluster or enable_masakari_hostmonitor cannot be evaluated from "
                          f"{config}: {errors_in(output)}. Give both a plain value there.", is_tolerable=True)
        elif not are_off:
            yield problem(MACHINE, "without globals.d/nova-evac.yml, kolla-ansible may run the role hacluster, which "
                          "can power off every compute host, or Masakari's host monitor. Set enable_hacluster and "
                          "enable_masakari_hostmonitor to false in your globals.yml.", is_tolerable=True)
        for path, names in settings.items():
            rivals = names & (OUR_SETTINGS if are_off else OUR_SETTINGS | {"enable_hacluster"})
            if rivals and path.parent != config:
                yield problem(MACHINE, f"{path} could override nova-evac.yml. Remove {', '.join(sorted(rivals))}.")
