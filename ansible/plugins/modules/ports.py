"""Tries the cluster's ports before its daemons run."""
from __future__ import annotations

import errno
import os
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: ports
short_description: Listen on ports for a while, or probe them
description: Without a listener, a firewall that rejects looks like an open one, and UDP cannot be probed at all.
author: nova-evac
options:
  step:
    description:
      - C(listen) starts a process that answers on the ports that have C(may_listen), for ten minutes at most.
      - C(close) ends that process. C(probe) tries the ports that C(listen) has returned on other machines.
    choices: [listen, probe, close]
    type: str
    required: true
  node: {description: This machine's name., type: str, required: true}
  ports: {description: Each has C(address) and C(protocol) and C(number)., type: list, elements: dict, default: []}
"""

RETURN = """
ports:
  description:
    - After C(listen), all ports. C(is_listening) says whether the process answers, and C(is_foreign) that the machine
      lacks the address.
    - After C(probe), the ports that are blocked, with C(source) and C(error).
  type: list
  returned: success
"""

TOKEN = b"nova-evac preflight"
LISTEN_SECONDS = 600
PROBE_SECONDS, PROBES = 2, 3


def new_socket(port: Any) -> socket.socket:
    return socket.socket(socket.AF_INET6 if ":" in port["address"] else socket.AF_INET,
                         socket.SOCK_STREAM if port["protocol"] == "TCP" else socket.SOCK_DGRAM)


def control_name(node: str) -> str:
    return f"\0nova-evac-preflight-{node}"[:100]  # an abstract socket, which leaves no file behind


def listen(node: str, ports: list[Any]) -> list[Any]:
    close(node)  # an interrupted run may have left one
    sockets = []
    for port in ports:
        port.update(is_listening=False, is_foreign=False)
        if not port["may_listen"]:
            continue
        try:
            sockets.append(bind(port))
            port["is_listening"] = True
        except OSError as error:  # usually the daemon itself has the port
            port["is_foreign"] = error.errno == errno.EADDRNOTAVAIL
    if sockets:
        control = socket.socket(socket.AF_UNIX)
        control.bind(control_name(node))
        control.listen()
        if os.fork() == 0:
            try:
                os.setsid()
                for descriptor in range(3):  # Ansible waits until these are closed
                    os.dup2(os.open(os.devnull, os.O_RDWR), descriptor)
                serve(control, sockets)
            finally:
                os._exit(0)
    return ports


def bind(port: Any) -> socket.socket:
    bound, is_tcp = new_socket(port), port["protocol"] == "TCP"
    bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, is_tcp)  # with UDP, it would take corosync's packets
    bound.bind((port["address"], port["number"]))
    if is_tcp:
        bound.listen()  # the kernel answers the probes
    return bound


def serve(control: socket.socket, sockets: list[socket.socket]) -> None:
    watched = [control, *(s for s in sockets if s.type == socket.SOCK_DGRAM)]
    end = time.monotonic() + LISTEN_SECONDS
    while (left := end - time.monotonic()) > 0:
        for ready in select.select(watched, [], [], left)[0]:
            if ready is control:
                for one in [*sockets, control]:
                    one.close()
                return
            with suppress(OSError):
                data, sender = ready.recvfrom(len(TOKEN))
                if data == TOKEN:
                    ready.sendto(b"ok", sender)


def close(node: str) -> None:
    """Returns when the ports are free."""
    with socket.socket(socket.AF_UNIX) as control, suppress(ConnectionError):
        control.settimeout(60)
        control.connect(control_name(node))
        control.recv(1)


def why_blocked(port: Any) -> str:
    """Returns an empty text unless the port is known to be blocked."""
    if port["protocol"] == "UDP" and not port["is_listening"]:
        return ""
    for _ in range(PROBES):
        try:
            with new_socket(port) as client:
                client.settimeout(PROBE_SECONDS)
                client.connect((port["address"], port["number"]))
                if port["protocol"] == "UDP":
                    client.send(TOKEN)
                    client.recv(2)
                return ""
        except OSError as error:
            if isinstance(error, ConnectionRefusedError) and not port["is_listening"]:
                return ""
            why = (error.strerror or "no answer").lower()
    return why


def probe(node: str, ports: list[Any]) -> list[Any]:
    with ThreadPoolExecutor(max_workers=128) as pool:
        return [{**port, "source": node, "error": why} for port, why in zip(ports, pool.map(why_blocked, ports)) if why]


def main() -> None:
    module = AnsibleModule({
        "step": {"type": "str", "required": True, "choices": ["listen", "probe", "close"]},
        "node": {"type": "str", "required": True},
        "ports": {"type": "list", "elements": "dict", "default": []},
    }, supports_check_mode=True)
    step, node = module.params["step"], module.params["node"]
    if step == "close":
        close(node)
        module.exit_json(changed=False, ports=[])
    module.exit_json(changed=False, ports=(listen if step == "listen" else probe)(node, module.params["ports"]))


if __name__ == "__main__":
    main()
