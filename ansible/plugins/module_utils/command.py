"""Runs commands with a time limit, from any thread. AnsibleModule.run_command can do neither."""
from __future__ import annotations

import subprocess


def run(command: list[str], stdin: str = "", seconds: int = 60) -> subprocess.CompletedProcess[str]:
    """A command that cannot start or does not end has the exit code 1, and the reason as its standard error."""
    try:
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                   text=True, errors="replace")
    except OSError as error:
        return subprocess.CompletedProcess(command, 1, "", str(error))
    try:
        out, err = process.communicate(stdin, seconds)
    except subprocess.TimeoutExpired:
        process.kill()  # subprocess.run would now wait for it, and on a mount that hangs it may never end
        return subprocess.CompletedProcess(command, 1, "", f"no answer in {seconds} seconds")
    return subprocess.CompletedProcess(command, process.returncode, out, err)


def last_lines(output: str, count: int) -> str:
    """Returns the end of a command's output as one line."""
    return "; ".join([line.strip() for line in output.splitlines() if line.strip()][-count:]).rstrip(".")
