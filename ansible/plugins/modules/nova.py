"""The playbooks' requests to Nova, without the OpenStack SDK."""
from __future__ import annotations

import json
import time
from typing import Any
from urllib.error import HTTPError
from urllib.parse import quote

from ansible.module_utils.basic import AnsibleModule  # type: ignore
from ansible.module_utils.urls import open_url  # type: ignore

DOCUMENTATION = """
module: nova
short_description: Declare shared disks in Nova, or migrate a host's instances away
description: Runs on a controller. A host may be named with or without its domain.
author: nova-evac
options:
  login:
    description:
      - nova-evac's parameters C(auth_url), C(username), C(project_name), C(user_domain) and C(project_domain).
      - Optionally C(cacert), C(region_name) and C(endpoint_type).
    type: dict
    required: true
  shared_disks:
    description: The aggregate of each host, or an empty text. Nothing is ever removed from an aggregate.
    type: dict
  drain:
    description: Disable this host, and live-migrate its active and paused instances, one at a time.
    type: str
  enable:
    description: Enable this host if I(drain) has disabled it.
    type: str
  timeout:
    description: The seconds that one migration may take.
    type: int
    default: 1800
"""

PASSWORD_FILE = "/etc/nova-evac/password"
SHARED_DISKS = "nova-evac:shared_disks"
DRAINED = "drained by the playbook nova_evac.ha.patch"
TASK, HOST = "OS-EXT-STS:task_state", "OS-EXT-SRV-ATTR:host"
POLL_SECONDS = 2


class Failure(Exception):
    pass


class Nova:
    def __init__(self, login: dict[str, str], dry_run: bool) -> None:
        self.login, self.dry_run, self.changed = login, dry_run, False
        self.authenticate()

    def send(self, method: str, url: str, body: Any, headers: dict[str, str]) -> Any:
        return open_url(url, method=method, data=None if body is None else json.dumps(body), timeout=75,
                        ca_path=self.login.get("cacert"), headers={"Content-Type": "application/json", **headers})

    def authenticate(self) -> None:
        login = self.login
        with open(PASSWORD_FILE, encoding="utf-8") as file:
            password = file.read().rstrip("\n")
        user = {"name": login["username"], "domain": {"name": login["user_domain"]}, "password": password}
        project = {"name": login["project_name"], "domain": {"name": login["project_domain"]}}
        keystone = login["auth_url"].rstrip("/")
        answer = self.send("POST", keystone + ("" if keystone.endswith("/v3") else "/v3") + "/auth/tokens", {"auth": {
            "identity": {"methods": ["password"], "password": {"user": user}}, "scope": {"project": project}}}, {})
        self.headers = {"X-Auth-Token": answer.headers["X-Subject-Token"], "X-OpenStack-Nova-API-Version": "2.53"}
        interface = login.get("endpoint_type", "internal").replace("URL", "")
        urls = {e["url"] for service in json.load(answer)["token"]["catalog"] if service["type"] == "compute"
                for e in service["endpoints"]
                if e["interface"] == interface and login.get("region_name") in (None, e.get("region"))}
        if len(urls) != 1:
            raise Failure(f"the catalogue has {len(urls)} {interface} endpoints of Nova, and not one")
        self.url = urls.pop().rstrip("/")

    def request(self, method: str, path: str, body: Any = None) -> Any:
        try:
            answer = self.send(method, self.url + path, body, self.headers)
        except HTTPError as error:
            if error.code != 401:
                raise
            self.authenticate()  # migrations may outlast a token
            answer = self.send(method, self.url + path, body, self.headers)
        return json.loads(answer.read() or "null")

    def change(self, method: str, path: str, body: Any) -> Any:
        self.changed = True
        return None if self.dry_run else self.request(method, path, body)

    def services(self, names: list[str]) -> list[Any]:
        listed = self.request("GET", "/os-services?binary=nova-compute")["services"]
        services = []
        for name in names:
            found = ([s for s in listed if s["host"] == name]
                     or [s for s in listed if name == s["host"].split(".")[0] or s["host"] == name.split(".")[0]])
            if len(found) != 1:
                raise Failure(f"{name} matches {len(found)} of Nova's compute hosts, and not one")
            services += found
        return services


def declare_shared_disks(nova: Nova, by_node: dict[str, str]) -> None:
    declared = {s["host"]: name for s, name in zip(nova.services(list(by_node)), by_node.values())}
    existing = {a["name"]: a for a in nova.request("GET", "/os-aggregates")["aggregates"]}
    for name in sorted(set(declared.values()) - {""}):
        hosts = sorted(host for host in declared if declared[host] == name)
        aggregate = existing.get(name)
        if aggregate is None:
            created = nova.change("POST", "/os-aggregates", {"aggregate": {"name": name}})
            aggregate = {"id": created and created["aggregate"]["id"], "hosts": [], "metadata": {}}
        is_marked = aggregate["metadata"].get(SHARED_DISKS) == "true"
        # A host that does not share the disks would get instances without their data. A marked aggregate may have
        # the hosts of another cluster.
        others = [host for host in aggregate["hosts"] if host not in hosts and (host in declared or not is_marked)]
        if others:
            raise Failure(f"the aggregate {name} has {', '.join(others)}, for which the inventory does not declare it: "
                          "correct the inventory or the aggregate, or choose another name")
        action = f"/os-aggregates/{aggregate['id']}/action"
        for host in hosts:
            if host not in aggregate["hosts"]:
                nova.change("POST", action, {"add_host": {"host": host}})
        if not is_marked:
            nova.change("POST", action, {"set_metadata": {"metadata": {SHARED_DISKS: "true"}}})


def drain(nova: Nova, name: str, timeout: int) -> None:
    service, = nova.services([name])
    host = service["host"]
    if service["status"] == "enabled":
        nova.change("PUT", f"/os-services/{service['id']}", {"status": "disabled", "disabled_reason": DRAINED})

    def await_no_task(server: Any) -> Any:
        deadline = time.monotonic() + timeout
        while (server := nova.request("GET", f"/servers/{server['id']}")["server"])[TASK]:
            if time.monotonic() > deadline:
                raise Failure(f"instance {server['id']} is still {server[TASK]} after {timeout} seconds")
            time.sleep(POLL_SECONDS)
        return server

    # The list is read again after each instance, because users go on working.
    while True:
        servers = nova.request("GET", f"/servers/detail?all_tenants=1&host={quote(host)}")["servers"]
        server = next((s for s in servers if s[TASK] or s["status"] in ("ACTIVE", "PAUSED")), None)
        if server is None or nova.dry_run:
            return
        if server[TASK]:
            await_no_task(server)
            continue
        nova.change("POST", f"/servers/{server['id']}/action",
                    {"os-migrateLive": {"host": None, "block_migration": "auto"}})
        server = await_no_task(server)
        if server[HOST] == host or server["status"] == "ERROR":
            raise Failure(f"the migration has failed; to see why: openstack server event list {server['id']}")


def enable(nova: Nova, name: str) -> None:
    service, = nova.services([name])
    if service["disabled_reason"] == DRAINED:
        nova.change("PUT", f"/os-services/{service['id']}", {"status": "enabled"})


def main() -> None:
    actions = ("shared_disks", "drain", "enable")
    module = AnsibleModule({
        "login": {"type": "dict", "required": True},
        "shared_disks": {"type": "dict"},
        "drain": {"type": "str"},
        "enable": {"type": "str"},
        "timeout": {"type": "int", "default": 1800},
    }, mutually_exclusive=[actions], required_one_of=[actions], supports_check_mode=True)
    try:
        nova = Nova(module.params["login"], module.check_mode)
        if module.params["drain"]:
            drain(nova, module.params["drain"], module.params["timeout"])
        elif module.params["enable"]:
            enable(nova, module.params["enable"])
        else:
            declare_shared_disks(nova, module.params["shared_disks"])
    except HTTPError as error:
        module.fail_json(msg=f"{error.filename}: {error.code} {error.read(1000).decode(errors='replace')}")
    except (Failure, OSError) as error:
        module.fail_json(msg=str(error))
    module.exit_json(changed=nova.changed)


if __name__ == "__main__":
    main()
