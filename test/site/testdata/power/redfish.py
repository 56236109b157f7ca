#!/usr/bin/python3
"""redfish.py NODE UUID PASSWORD CERTIFICATE - a Redfish BMC on port 8443, for the user "fence".

The lab's BMC switches the power."""
import base64
import json
import socket
import ssl
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

node, uuid, password, certificate = sys.argv[1:]
SYSTEM = "/redfish/v1/Systems/1"
RESET = SYSTEM + "/Actions/ComputerSystem.Reset"


def ask(action):
    with socket.create_connection(("bmc", 6230)) as bmc:
        bmc.sendall(f"{action} {node}\n".encode())
        return bmc.makefile().readline().split()[-1]


class Handler(BaseHTTPRequestHandler):
    def answer(self, respond):
        allowed = self.headers["Authorization"] == "Basic " + base64.b64encode(f"fence:{password}".encode()).decode()
        body = json.dumps(respond() if allowed else {"error": {"code": "Base.1.0.GeneralError"}}).encode()
        self.send_response(200 if allowed else 401)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.answer({
            "/redfish/v1": lambda: {"Systems": {"@odata.id": "/redfish/v1/Systems"}},
            "/redfish/v1/Systems": lambda: {"Members": [{"@odata.id": SYSTEM}]},
            SYSTEM: lambda: {"UUID": uuid, "PowerState": ask("status").title(),
                             "Actions": {"#ComputerSystem.Reset": {"target": RESET}}},
        }[self.path])

    def do_POST(self):
        kind = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["ResetType"]
        self.answer(lambda: {"result": ask({"On": "on", "ForceOff": "off"}[kind])})


server = ThreadingHTTPServer(("", 8443), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(certificate)
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
