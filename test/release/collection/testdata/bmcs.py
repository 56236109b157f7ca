"""IPMI BMCs on loopback, for the user "fence". Prints their ports as JSON, by name."""
import json
import sys
import uuid

from pyghmi.ipmi import bmc

OPERATOR, INSUFFICIENT_PRIVILEGE = 3, 0xd4
GET_SYSTEM_GUID = (6, 0x37)


class BMC(bmc.Bmc):
    def __init__(self, password="bmc-secret", power="on", privilege=None):
        self.power, self.privilege = power, privilege
        super().__init__({"fence": password}, port=0, address="127.0.0.1")
        self.port = self.serversocket.getsockname()[1]  # pyghmi finds a session by this

    def handle_raw_request(self, request, session):
        if (request["netfn"], request["command"]) == GET_SYSTEM_GUID:
            session.send_ipmi_response(data=list(uuid.UUID(sys.argv[1]).bytes_le))
        elif self.privilege in (None, session.maxpriv):
            super().handle_raw_request(request, session)
        else:
            session.send_ipmi_response(code=INSUFFICIENT_PRIVILEGE)

    def get_power_state(self):
        return self.power


bmcs = {"first": BMC(), "second": BMC(), "dark": BMC(power="off"), "operator": BMC(privilege=OPERATOR),
        "quoted": BMC(password='"own"')}
# pyghmi watches the later sockets only once the first has had a packet.
first = bmcs["first"].serversocket
first.sendto(b"\0", first.getsockname())
print(json.dumps({name: one.port for name, one in bmcs.items()}), flush=True)
bmc.Bmc.listen()
