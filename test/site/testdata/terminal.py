#!/usr/bin/python3
"""terminal.py SCRIPT: runs a script in a terminal, and answers each prompt for a vault's password."""
import os
import pty
import sys

pid, terminal = pty.fork()
if pid == 0:
    os.execvp("bash", ["bash", "-e", sys.argv[1]])
try:
    while text := os.read(terminal, 65536):
        sys.stdout.buffer.write(text.replace(b"\r", b""))
        if text.endswith(b"Vault password: "):
            os.write(terminal, b"vault-key\n")
except OSError:  # the script has closed the terminal
    pass
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
