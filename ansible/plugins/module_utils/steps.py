"""Has nova-evac take a step of a playbook. Package pkg/command/playbook describes the steps."""
from __future__ import annotations

import json
import re
import subprocess
from pathlib import Path
from typing import Any, Sequence

from ansible_collections.nova_evac.ha.plugins.module_utils.command import last_lines

# Runs the program that precedes the request on standard input, and deletes it. $0 is its size.
RUN_COPY = ('copy=$(mktemp -p /var/tmp) && trap "rm -f $copy" EXIT && '
            'head -c "$0" >"$copy" && chmod 700 "$copy" && "$copy" "$@"')


class Failure(Exception):
    pass


def take_step(step: str, request: dict[str, Any], program: str, container: Sequence[str] = ()) -> Any:
    """Returns the step's result. container is the command that runs another one there, for a copy of the program."""
    try:
        copy = Path(program).read_bytes() if container else b""
        command = [*container, "sh", "-c", RUN_COPY, str(len(copy))] if container else [program]
        ran = subprocess.run([*command, "playbook", step], input=copy + json.dumps(request).encode(),
                             capture_output=True, check=False)
    except OSError as error:
        raise Failure(f"nova-evac does not run: {error}") from None
    if ran.returncode == 0:
        return json.loads(ran.stdout)
    advice = " If this nova-evac is older than the playbooks, run the playbook install first." * (ran.returncode == 2)
    raise Failure(f"{last_lines(ran.stderr.decode(errors='replace'), 2).removeprefix('nova-evac: ')}.{advice}")


def in_variables(text: str) -> str:
    """Names the program's parameters as an inventory does."""
    text = re.sub(r"\b(region_name|endpoint_type|insecure)\b", r"nova_evac_parameters.\1", text)
    text = re.sub(r"(?<![\w/])(cacert|auth_url)\b", r"nova_evac_\1", text)
    return text.replace("its password", "nova_evac_password")
