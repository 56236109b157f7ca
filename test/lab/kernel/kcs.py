#!/usr/bin/python3
"""kcs.py SOCKET PORT - connect the KCS interface of one run of QEMU to ipmi_sim, at a local TCP port.

ipmi_sim refuses the command Platform Event, which a real BMC logs. So that becomes Add SEL Entry on its way.
Everything else passes unchanged. OpenIPMI's lanserv/README.vm describes the frames."""
import re
import select
import socket
import sys
import time

END_OF_MESSAGE = b"\xa0"
FRAME = re.compile(rb"[^\xa0\xa1]*[\xa0\xa1]")
# Each is a network function, shifted as on the wire, and a command.
PLATFORM_EVENT, EVENT_REPLY = bytes([0x04 << 2, 0x02]), bytes([0x05 << 2, 0x02])
ADD_SEL_ENTRY = bytes([0x0a << 2, 0x44])
SYSTEM_EVENT, SYSTEM_INTERFACE = b"\x02", b"\xf0"


def decode(frame):
    """Return a message's sequence number, its command and its data."""
    plain = re.sub(rb"\xaa(.)", lambda m: bytes([m[1][0] & ~0x10]), frame[:-1], flags=re.DOTALL)
    return plain[:1], plain[1:3], plain[3:-1]


def encode(message):
    message += bytes([-sum(message) % 256])
    return re.sub(rb"[\xa0\xa1\xaa]", lambda m: bytes([0xaa, m[0][0] | 0x10]), message) + END_OF_MESSAGE


def connect_to_qemu(path):
    while True:
        qemu = socket.socket(socket.AF_UNIX)
        if qemu.connect_ex(path) == 0:
            return qemu
        qemu.close()
        time.sleep(0.1)


def relay(qemu, bmc):
    unread = {qemu: b"", bmc: b""}
    event = None  # the sequence number of an event that awaits its reply; KCS has one request at a time
    while True:
        source = select.select([qemu, bmc], [], [])[0][0]
        received = source.recv(4096)
        if not received:
            return
        unread[source] += received
        for frame in FRAME.findall(unread[source]):
            unread[source] = unread[source][len(frame):]
            sequence, command, data = decode(frame) if frame.endswith(END_OF_MESSAGE) else (b"", b"", b"")
            if source is qemu and command == PLATFORM_EVENT:
                event = sequence
                # The BMC fills in the entry's ID and its time.
                entry = bytes(2) + SYSTEM_EVENT + bytes(4) + data[:1] + SYSTEM_INTERFACE + data[1:]
                frame = encode(sequence + ADD_SEL_ENTRY + entry.ljust(16, b"\xff"))
            elif source is bmc and sequence == event:
                event = None
                frame = encode(sequence + EVENT_REPLY + data[:1])
            (bmc if source is qemu else qemu).sendall(frame)


with connect_to_qemu(sys.argv[1]) as machine, socket.create_connection(("127.0.0.1", int(sys.argv[2]))) as simulator:
    simulator.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    relay(machine, simulator)
