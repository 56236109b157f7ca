"""Reads a Redfish BMC along the path that fence_redfish takes."""
from __future__ import annotations

import json
import ssl
from base64 import b64encode
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPException, HTTPSConnection
from typing import Any
from urllib.parse import urljoin, urlsplit
from uuid import UUID

from ansible_collections.nova_evac.ha.plugins.module_utils.cib import YES

MAX_REDIRECTS = 3


@dataclass
class System:
    """A machine of a BMC. Its uuid is empty if the BMC does not tell it."""
    uuid: bytes
    uri: str = ""
    can_be_switched: bool = True


def uuid_bytes(text: str) -> bytes:
    try:
        return UUID(text).bytes
    except ValueError:
        return b""


def get(options: dict[str, str], password: str, path: str) -> Any:
    """Of a redirect only the path counts, so the password never goes to another host."""
    host, port = options["ip"], options.get("ipport", "443")
    if host.count(":") == 1:
        host, port = host.split(":")
    tls = ssl.create_default_context()
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if options.get("ssl_insecure", "").lower() in YES:
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    login = b64encode(f"{options.get('username', '')}:{password}".encode()).decode()
    for _ in range(MAX_REDIRECTS + 1):
        with closing(HTTPSConnection(host.strip("[]"), int(port), timeout=60, context=tls)) as connection:
            connection.request("GET", path, headers={"Authorization": f"Basic {login}", "Accept": "application/json"})
            answer = connection.getresponse()
            if answer.status == 200:
                return json.load(answer)
            if answer.status // 100 != 3:
                break
            path = urlsplit(urljoin(path, answer.headers["Location"])).path
    raise HTTPException(f"GET {path}: {answer.status}")


def systems(options: dict[str, str], password: str) -> list[System]:
    """Returns the systems among which the agent chooses, or none if the BMC does not tell. It takes the last one."""
    named = {name.replace("-", "_"): value for name, value in options.items()}
    try:
        uris = [named.get("systems_uri", "")]
        if not uris[0]:
            collection = get(named, password, named.get("redfish_uri", "/redfish/v1"))["Systems"]["@odata.id"]
            uris = [member["@odata.id"] for member in get(named, password, collection)["Members"]]
        found = {uri: get(named, password, uri) for uri in uris}
        return [System(uuid_bytes(system.get("UUID") or ""), uri, "#ComputerSystem.Reset" in system.get("Actions", {}))
                for uri, system in found.items()]
    except (OSError, HTTPException, ValueError, LookupError, TypeError, AttributeError):
        return []
