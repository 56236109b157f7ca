"""Runs commands with a time limit, from any thread. AnsibleModule.run_command can do neither."""
from __future__ import annotations

import subprocess


def run(command: list[str], stdin: str = "", seconds: int = 60) -> subprocess.CompletedProcess[str]:
    """A command that cannot start or does not end has the exit code 1, and the reason as its standard error."""
    try:
        return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=seconds,
                              errors="replace", check=False)
    except subprocess.TimeoutExpired:
        return subprocess.CompletedProcess(command, 1, "", f"no answer in {seconds} seconds")
    except OSError as error:
        return subprocess.CompletedProcess(command, 1, "", str(error))


def last_lines(output: str, count: int) -> str:
    """Returns the end of a command's output as one line."""
    return "; ".join([line.strip() for line in output.splitlines() if line.strip()][-count:]).rstrip(".")
