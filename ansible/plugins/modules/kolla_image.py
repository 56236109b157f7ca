"""Builds the image of Pacemaker's container."""
from __future__ import annotations

import re
import shutil
from pathlib import Path
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore
from ansible_collections.nova_evac.ha.plugins.module_utils.command import last_lines, run
from ansible_collections.nova_evac.ha.plugins.module_utils.pacemaker import why_too_old
from ansible_collections.nova_evac.ha.plugins.module_utils.problems import problem

DOCUMENTATION = """
module: kolla_image
short_description: Add the fence agents to Kolla's image, unless Pacemaker's container has the result already
description: Runs on a controller, and touches no container of the cluster. Its task needs C(no_log).
author: nova-evac
options:
  node: {description: This machine's name., type: str, required: true}
  engine: {description: Kolla's container engine., type: str, required: true}
  base: {description: Kolla's image., type: str, required: true}
  image: {description: The image to build., type: str, required: true}
  files: {description: The text of each file of the build. Sources may have passwords., type: dict, required: true}
  force: {description: Build it in any case., type: bool, default: false}
"""

RETURN = """
problems: {description: Why there is no usable image., type: list, returned: success}
exists: {description: Whether the image is as the inventory wants it., type: bool, returned: success}
is_in_use: {description: Whether Pacemaker's container has it., type: bool, returned: success}
"""

CONTEXT = Path("/opt/nova-evac/image")
SECONDS = 3600
# Those of apt, of dnf and of the Containerfile. The engine's own error only repeats the command.
ERROR = re.compile(r"(?:\bE: |Error: Unable|Error: Failed|cannot install fence_).*")


def inspect(engine: str, kind: str, field: str, name: str) -> str:
    return run([engine, kind, "inspect", "--format", "{{." + field + "}}", name]).stdout.strip()


def why_failed(base: str, output: str) -> str:
    output = re.sub(r"://[^/\s]*@", "://", output)
    if unverified := sorted(set(re.findall(r"unverified source: ([\w/.+-]+)", output))):  # see sources.sh
        return (f"the build of the image would install packages that nothing verifies, from {', '.join(unverified)} in "
                f"{base}. Give it signed sources with nova_evac_kolla_sources, or use an image with the fence agents.")
    errors = "\n".join(dict.fromkeys(ERROR.findall(output)))
    return (f"the image does not build: {last_lines(errors or output, 3)}. "
            "Check the names of the fence agents, and nova_evac_kolla_sources.")


def build(params: Any) -> str:
    """Returns why it has failed, or an empty text."""
    engine, base = params["engine"], params["base"]
    if not inspect(engine, "image", "Id", base) and (pull := run([engine, "pull", base], seconds=SECONDS)).returncode:
        return (f"{base} cannot be pulled: {last_lines(pull.stderr, 1)}. Correct nova_evac_kolla_image. If its "
                f"registry has a password, run as root on each controller: {engine} login {base.partition('/')[0]}")
    shutil.rmtree(CONTEXT, ignore_errors=True)
    CONTEXT.mkdir(mode=0o700, parents=True)
    for name, text in params["files"].items():
        (CONTEXT / name).write_text(text + "\n", encoding="utf-8")
    built = run([engine, "build", "--force-rm", "--network=host", f"--build-arg=KOLLA_IMAGE={base}",
                 f"--tag={params['image']}", f"--file={CONTEXT}/Containerfile", str(CONTEXT)], seconds=SECONDS)
    return why_failed(base, built.stdout + built.stderr) if built.returncode else ""


def main() -> None:
    module = AnsibleModule({
        **{name: {"type": "str", "required": True} for name in ("node", "engine", "base", "image")},
        "files": {"type": "dict", "required": True},
        "force": {"type": "bool", "default": False},
    }, supports_check_mode=True)
    node, engine, image = (module.params[name] for name in ("node", "engine", "image"))
    before, in_use = inspect(engine, "image", "Id", image), inspect(engine, "container", "Image", "hacluster_pacemaker")
    is_needed = module.params["force"] or not before or before != in_use
    if is_needed and not module.check_mode and (why := build(module.params)):
        module.exit_json(changed=False, problems=[problem(node, why)], exists=False, is_in_use=False)
    after = inspect(engine, "image", "Id", image)
    version = after and run([engine, "run", "--rm", "--network=host", image, "crm_mon", "--version"]).stdout
    too_old = why_too_old(version)
    problems = [problem(node, f"in nova_evac_kolla_image, {too_old}", is_tolerable=True)] if too_old else []
    module.exit_json(changed=not after or after != before, problems=problems, exists=bool(after),
                     is_in_use=bool(after) and after == in_use)


if __name__ == "__main__":
    main()
