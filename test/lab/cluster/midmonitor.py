#!/usr/bin/python3
"""midmonitor.py CONTROLLER_PORT CONTROLLER_IP HOST_PORT - unplug a controller in the middle of a monitor.

It runs in the hub; the ports are those of the hub's bridge. A controller sends each monitor of a
remote node in two TCP segments: a short header, and the body when the host has acknowledged the
header, 40 ms later. This takes the controller's port down between the two."""
import fcntl, socket, struct, sys, time

controller_port, controller, host_port = sys.argv[1], socket.inet_aton(sys.argv[2]), sys.argv[3]
ETH_P_ALL, SIOCGIFFLAGS, SIOCSIFFLAGS, IFF_UP = 3, 0x8913, 0x8914, 1
REMOTE_PORT = 3121
LONGEST_HEADER = 100  # 40 bytes, in a TLS record

wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL))
wire.bind((host_port, 0))


def plug(up):
    name = controller_port.encode()
    flags = struct.unpack_from("16sH", fcntl.ioctl(wire, SIOCGIFFLAGS, struct.pack("16s24x", name)))[1]
    fcntl.ioctl(wire, SIOCSIFFLAGS, struct.pack("16sH22x", name, flags | IFF_UP if up else flags & ~IFF_UP))


def segment(seconds):
    """The size of the next segment with data from the controller to pacemaker_remote; 0 if none comes in time."""
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        wire.settimeout(left)
        try:
            frame = wire.recv(128)
        except TimeoutError:
            break
        if frame[12:14] != b"\x08\x00" or frame[23] != socket.IPPROTO_TCP or frame[26:30] != controller:
            continue
        total, port, offset = struct.unpack_from("!H18xH8xB", frame, 16)  # the IP header has no options
        size = total - 20 - (offset >> 4) * 4
        if port == REMOTE_PORT and size:
            return size
    return 0


deadline = time.monotonic() + 60
while time.monotonic() < deadline:
    if 0 < segment(1) <= LONGEST_HEADER:
        plug(False)
        if not segment(0.2):
            sys.exit()
        plug(True)  # too late, the body has passed
sys.exit("no monitor could be cut in two within 60 s")
