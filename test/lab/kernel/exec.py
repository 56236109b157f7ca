#!/usr/bin/python3
"""exec.py SOCKET COMMAND... - run a command in an emulated machine, through QEMU's guest agent.

The command has no input. Its output appears when it has ended."""
import base64
import fcntl
import json
import socket
import sys
import time

ANSWER_SECONDS = 30


def ask(path, request, arguments):
    """Return the agent's answer. QEMU serves one client at a time, so each request has its own connection."""
    tag = str(time.time_ns())
    with open(path + ".lock", "w") as lock, socket.socket(socket.AF_UNIX) as agent:
        fcntl.flock(lock, fcntl.LOCK_EX)
        agent.settimeout(ANSWER_SECONDS)
        agent.connect(path)
        agent.sendall(json.dumps({"execute": request, "arguments": arguments, "id": tag}).encode() + b"\n")
        for line in agent.makefile(errors="replace"):
            if tag not in line:  # an answer to a client that has given up
                continue
            answer = json.loads(line)
            if "error" in answer:
                raise OSError(answer["error"]["desc"])
            return answer["return"]
    raise OSError("the machine was reset or powered off")


def run(path, command):
    """Return the command's exit code, as a shell would."""
    process = ask(path, "guest-exec", {"path": command[0], "arg": command[1:], "capture-output": True})
    while True:
        time.sleep(0.3)
        status = ask(path, "guest-exec-status", process)
        if status["exited"]:
            break
    sys.stdout.buffer.write(base64.b64decode(status.get("out-data", "")))
    sys.stderr.buffer.write(base64.b64decode(status.get("err-data", "")))
    return 128 + status["signal"] if "signal" in status else status["exitcode"]


if len(sys.argv) < 3:
    sys.exit("an emulated machine has no interactive shell: name a command")
try:
    sys.exit(run(sys.argv[1], sys.argv[2:]))
except OSError as error:
    sys.exit(f"{sys.argv[1]}: {error}")
