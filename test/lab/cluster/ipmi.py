#!/usr/bin/python3
"""ipmi.py DIR IP PORT - an IPMI 2.0 BMC for each node of the lab, for the real fence_ipmilan.

Each listens at IP, on UDP port 7000 plus the last number of its node's address, for the user
"fence" with the password "secret", or the one in the node's file bmc-password. The file bmc-uuid has its
machine's UUID, if it is to tell that. The fake BMC at IP:PORT (bmc.py) switches the power, so that
one log has all power cuts. ipmi.sh injects faults, and adds entries to the event log (SEL), through
files in the node's directory."""
import os, socket, struct, sys, threading, time, uuid
from pyghmi.ipmi import bmc

lab, ip, port = sys.argv[1], sys.argv[2], int(sys.argv[3])

RMCP_PLUS, OPEN_SESSION, SESSION_OPENED = 0x06, 0x10, 0x11
GET_SYSTEM_GUID = (0x06, 0x37)
NO_RESOURCES = 0x01  # the status of a BMC whose sessions are all taken
STORAGE, GET_SEL_INFO, RESERVE_SEL, GET_SEL_ENTRY, GET_SEL_TIME = 0x0A, 0x40, 0x42, 0x43, 0x48
FIRST, LAST, NOT_PRESENT = 0x0000, 0xFFFF, 0xCB
# What follows an entry's time: generator, revision, sensor type, sensor, event type, and three bytes of data.
EVENTS = {
    "panic": bytes.fromhex("4100 03 20 73 6f a17973"),  # as Linux sends it after sysrq c
    "ierr": bytes.fromhex("2000 04 07 60 6f 00ffff"),
    "memory": bytes.fromhex("0100 04 0c 02 6f a10001"),  # uncorrectable
    "boot": bytes.fromhex("0100 04 1d 03 6f 01ffff"),  # after a hard reset
}


def read(path):
    try:
        with open(path) as f:
            return f.read()
    except OSError:
        return ""


class NodeBMC(bmc.Bmc):
    def __init__(self, node):
        self.node, self.dir = node, f"{lab}/nodes/{node}"
        self.switching = None  # the thread that switches the power, and the state to report until it ends
        number = int(read(f"{self.dir}/ip").rsplit(".", 1)[1])
        super().__init__({"fence": "secret"}, port=7000 + number, address=ip)

    def log(self, text):
        print(time.strftime("%H:%M:%S"), self.node, text, flush=True)

    def fault(self):
        words = read(f"{self.dir}/ipmi-fault").split()
        return words[0] if words and time.time() < float(words[1]) else None

    def sessionless_data(self, data, sockaddr):
        fault, packet = self.fault(), bytes(data)
        self.authdata["fence"] = read(f"{self.dir}/bmc-password") or "secret"
        if fault == "busy" and packet[4:6] == bytes([RMCP_PLUS, OPEN_SESSION]):
            self.log("is busy, and refuses a session")
            tag, client_session = packet[16:17], packet[20:24]
            payload = tag + bytes([NO_RESOURCES, 0, 0]) + client_session
            header = packet[:4] + bytes([RMCP_PLUS, SESSION_OPENED]) + bytes(8) + len(payload).to_bytes(2, "little")
            self.serversocket.sendto(header + payload, sockaddr)
        elif fault != "silent":
            super().sessionless_data(data, sockaddr)

    def handle_raw_request(self, request, session):
        guid = read(f"{self.dir}/bmc-uuid")
        if self.fault() == "silent":
            return
        if guid and (request["netfn"], request["command"]) == GET_SYSTEM_GUID:
            session.send_ipmi_response(data=list(uuid.UUID(guid).bytes_le))  # in the order of SMBIOS
        elif request["netfn"] == STORAGE:
            session.send_ipmi_response(**self.sel(request["command"], bytes(request["data"])))
        else:
            super().handle_raw_request(request, session)

    def sel(self, command, data):
        lines = [line.split() for line in read(f"{self.dir}/bmc-log").splitlines()]
        records = [struct.pack("<HBI", n, 2, int(at)) + EVENTS[event] for n, (at, event) in enumerate(lines, 1)]
        if command == GET_SEL_INFO:
            added = int(lines[-1][0]) if lines else 0xFFFFFFFF
            return {"data": list(struct.pack("<BHHIIB", 0x51, len(records), 0xFFFF, added, 0xFFFFFFFF, 0x02))}
        if command == RESERVE_SEL:
            return {"data": [1, 0]}
        if command == GET_SEL_TIME:
            return {"data": list(struct.pack("<I", int(time.time())))}
        if command != GET_SEL_ENTRY:
            return {"code": 0xC1}
        wanted = int.from_bytes(data[2:4], "little")
        n = {FIRST: 1, LAST: len(records)}.get(wanted, wanted)
        if not 1 <= n <= len(records):
            return {"code": NOT_PRESENT}
        return {"data": list(struct.pack("<H", n + 1 if n < len(records) else LAST) + records[n - 1])}

    def get_power_state(self):
        # A node is not off before its guests are, which end a moment after its init.
        if self.switching and self.switching[0].is_alive():
            return self.switching[1]
        pid, _, started = read(f"{self.dir}/pid").strip().partition(" ")
        stat = read(f"/proc/{pid}/stat").rpartition(") ")[2].split() if pid else []
        return "on" if stat and stat[0] not in "ZX" and stat[19] == started else "off"

    def switch(self, action):
        def ask():
            with socket.create_connection((ip, port)) as s:
                s.sendall(f"{action} {self.node}\n".encode())
                self.log(f"{action}: {s.makefile().readline().strip()}")
        # One thread serves all BMCs, and must not wait.
        self.switching = threading.Thread(target=ask), self.get_power_state()
        self.switching[0].start()

    def power_off(self):
        self.switch("off")

    def power_on(self):
        self.switch("on")


bmcs = [NodeBMC(node) for node in os.listdir(f"{lab}/nodes")]
# pyghmi's I/O thread began to wait when only the first socket existed. It watches the others once that one gets a packet.
bmcs[0].serversocket.sendto(b"\0", bmcs[0].serversocket.getsockname())
print("ready", flush=True)
bmc.Bmc.listen()
