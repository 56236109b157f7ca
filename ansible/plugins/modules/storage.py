"""Finds out where a compute host keeps its instances' disks, and which other hosts see them."""
from __future__ import annotations

import json
import os
import pwd
import re
import uuid
from pathlib import Path, PurePosixPath
from typing import Any, NamedTuple

from ansible.module_utils.basic import AnsibleModule  # type: ignore
from ansible_collections.nova_evac.ha.plugins.module_utils.command import last_lines, run
from ansible_collections.nova_evac.ha.plugins.module_utils.nova_conf import Conf, ConfError, sources

DOCUMENTATION = """
module: storage
short_description: Look at the storage of a compute host's instances
description:
  - Acts as nova-compute's user, and under Kolla in its container. A mount that hangs costs only a timeout.
  - It changes nothing but its probe file, also in check mode. The filter C(judge_storage) judges its results.
author: nova-evac
options:
  step:
    description:
      - C(mark) reads Nova's configuration. It asks Ceph for its fsid, or writes a probe file to Nova's directory.
      - C(look) looks for the probe files of all hosts.
      - C(clean) removes this host's probe file, and old ones that an interrupted run has left.
    choices: [mark, look, clean]
    required: true
  engine: {description: Kolla's container engine., type: str, default: ""}
  storage: {description: The result of C(mark)., type: dict, default: {}}
  probes: {description: The names of all probe files., type: list, elements: str, default: []}
"""

RETURN = """
storage:
  description: The host's storage. A text is empty if it is unknown, or does not apply.
  type: dict
  returned: by mark and look
  contains:
    kind: {description: "C(directory), C(ceph) or C(lvm).", type: str}
    place: {description: "The directory, the pool or the volume group.", type: str}
    fsid: {description: That of Ceph's cluster., type: str}
    probe: {description: The name of the probe file that this host has written., type: str}
    seen: {description: The probe files that it sees. None unless C(look) has had an answer., type: str}
    mount: {description: "The kind and path of the host's mount that has the directory, for the gate.", type: str}
    missing_mounts: {description: Those for which the gate would wait now., type: list}
    error: {description: What has failed., type: str}
"""

CONTAINER = "nova_compute"
GATE_MOUNTS = "/etc/nova-evac/gate-mounts"  # as in pkg/pacemaker/cluster/mounts.go
PROBE = ".nova-evac-probe-"
SECONDS = 30
# Prints the name and the text of each file that exists, and of each directory's files.
PRINT_FILES = """LC_ALL=C; for source; do for file in "$source" "$source"/*.conf; do
    if [ -f "$file" ]; then printf '%s\\0' "$file"; cat "$file" || exit; printf '\\0'; fi; done; done"""


class Failure(Exception):
    pass


class Mount(NamedTuple):
    path: str
    kind: str
    device: str


def output_of(command: list[str], stdin: str = "") -> str:
    done = run(command, stdin, SECONDS)
    if done.returncode != 0:
        raise Failure(last_lines(done.stderr, 1) or f"exit code {done.returncode}")
    return done.stdout


class Compute:
    """Runs commands as nova-compute would. An NFS server may refuse root, and a container has its own mounts."""

    def __init__(self, engine: str) -> None:
        self.engine = engine
        self.arguments: list[str] = []
        self.prefix = [engine, "exec", "--interactive", CONTAINER] if engine else self.find_daemon()

    def find_daemon(self) -> list[str]:
        """Notes the daemon's arguments, and returns a command that runs another one as its user."""
        pid = run(["systemctl", "show", "--property=MainPID", "--value", "nova-compute.service"]).stdout.strip()
        try:
            self.arguments = Path(f"/proc/{pid or 0}/cmdline").read_text(errors="replace").split("\0")
            user = re.findall(r"(?m)^Uid:\s+(\d+)", Path(f"/proc/{pid}/status").read_text(errors="replace"))[0]
            account = pwd.getpwuid(int(user))
        except (OSError, KeyError):  # it does not run
            account = next((a for a in pwd.getpwall() if a.pw_name == "nova"), pwd.getpwuid(os.getuid()))
        if os.getuid() != 0:
            return []
        return ["setpriv", f"--reuid={account.pw_uid}", f"--regid={account.pw_gid}", "--init-groups", "--reset-env"]

    def shell(self, script: str, *arguments: str, stdin: str = "") -> str:
        return output_of([*self.prefix, "sh", "-c", f"cd /; {script}", "sh", *arguments], stdin)

    def conf(self) -> Conf:
        conf, wanted = Conf(), sources(self.arguments)
        parts = self.shell(PRINT_FILES, *wanted).split("\0")[:-1]
        if not parts:
            raise Failure(f"nova-compute has no configuration, such as {wanted[0]}")
        for path, text in zip(parts[::2], parts[1::2]):
            conf.add(path, text)
        return conf

    def mount_of(self, directory: str) -> Mount | None:
        """Returns the host's mount that has a directory of nova-compute's, unless no gate could wait for it."""
        own = mounts(Path("/proc/self/mountinfo").read_text(errors="replace"))
        if not self.engine:
            return innermost(own, directory)
        volumes = json.loads(output_of([self.engine, "container", "inspect", CONTAINER]))[0]["Mounts"]
        around = [v for v in volumes if PurePosixPath(directory).is_relative_to(v["Destination"])]
        if not around:
            return None
        volume = max(around, key=lambda v: len(v["Destination"]))
        source = output_of(["realpath", volume["Source"]]).rstrip("\n")
        mount = innermost(own, str(source / PurePosixPath(directory).relative_to(volume["Destination"])))
        inside = innermost(mounts(self.shell("cat /proc/self/mountinfo")), directory)
        if mount is None or inside is None or mount.device != inside.device:
            return None
        return None if mount.path == source and self.is_mounted_by_engine(volume) else mount

    def is_mounted_by_engine(self, volume: Any) -> bool:
        """Such a volume is mounted only when a container starts, which is after the gate."""
        if volume["Type"] != "volume":
            return False
        details = json.loads(output_of([self.engine, "volume", "inspect", volume["Name"]]))[0]
        return bool(details["Driver"] != "local" or details.get("Options"))


def mounts(mountinfo: str) -> list[Mount]:
    """Parses proc_pid_mountinfo(5). An automounter's entry only stands in for a mount."""
    rows = re.findall(r"(?m)^\S+ \S+ (\S+) \S+ (\S+) .*? - (\S+)", mountinfo)
    return [Mount(re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), path), kind, device)
            for device, path, kind in rows if kind != "autofs"]


def innermost(table: list[Mount], directory: str) -> Mount | None:
    """Of two mounts at one path, the later one is visible."""
    around = [mount for mount in reversed(table) if PurePosixPath(directory).is_relative_to(mount.path)]
    return max(around, key=lambda mount: len(mount.path)) if around else None


def writable_mounts(mountinfo: str) -> list[Mount]:
    """Returns the mounts that are not read-only, and that no later one hides."""
    rows = {row[0]: row for row in map(str.split, mountinfo.splitlines())}

    def is_reached(row: list[str]) -> bool:
        siblings = [other for other in rows.values() if other[1] == row[1] and other[4] not in ("/", row[4])]
        parent = rows.get(row[1], row)
        is_covered = any(PurePosixPath(row[4]).is_relative_to(other[4]) for other in siblings)
        return not is_covered and (parent is row or is_reached(parent))

    def is_usable(row: list[str]) -> bool:
        is_beneath = any(other[1] == row[0] and other[4] == row[4] for other in rows.values())
        return "ro" not in f"{row[5]},{row[-1]}".split(",") and not is_beneath and is_reached(row)

    return mounts("\n".join(" ".join(row) for row in rows.values() if is_usable(row)))


def missing_mounts() -> list[str]:
    """Returns the paths for which the gate would wait, as pkg/agent/gate/mount.go reads its file."""
    if not os.path.isfile(GATE_MOUNTS):
        return []
    table = writable_mounts(Path("/proc/self/mountinfo").read_text(errors="replace"))
    present = {(kind, m.path) for m in table for kind in ("", m.kind.replace("nfs4", "nfs"))}

    def is_present(kind: str, path: str) -> bool:
        try:  # realpath may hang, so it comes last, and has a limit
            return (kind, os.path.normpath(path)) in present or \
                (kind, output_of(["realpath", "-m", path]).rstrip("\n")) in present
        except Failure:
            return False

    wanted = re.findall(r"(?m)^[ \t]*(?:([^\s#/]\S*)[ \t]+)?(/.*?)\s*$", Path(GATE_MOUNTS).read_text(errors="replace"))
    return [path for kind, path in wanted if not is_present(kind.replace("nfs4", "nfs"), path)]


def ask_ceph(compute: Compute, conf: Conf) -> str:
    """Returns the cluster's fsid from a monitor. ceph.conf need not have it."""
    values = {"id": conf.get("libvirt", "rbd_user"), "conf": conf.get("libvirt", "images_rbd_ceph_conf")}
    options = [word for name, value in values.items() if value for word in (f"--{name}", value)]
    try:
        return compute.shell('exec ceph "$@"', "fsid", f"--connect-timeout={SECONDS // 2}", *options).strip()
    except Failure as failure:
        raise Failure(f"ceph fsid: {failure}") from None


def mark(compute: Compute, storage: dict[str, Any]) -> None:
    conf = compute.conf()
    images_type = conf.get("libvirt", "images_type")
    if images_type == "rbd":
        storage.update(kind="ceph", place=conf.get("libvirt", "images_rbd_pool"))
        storage["fsid"] = ask_ceph(compute, conf)
    elif images_type == "lvm":
        storage.update(kind="lvm", place=conf.get("libvirt", "images_volume_group"))
    else:
        storage.update(kind="directory", place=conf.get("DEFAULT", "instances_path"))
        probe = PROBE + uuid.uuid4().hex  # no client of NFS has cached that such a file does not exist
        try:
            real = compute.shell('cd -P "$1" && true >"$2" && pwd -P', storage["place"], probe).rstrip("\n")
        except Failure as failure:
            raise Failure(f"cannot write to {storage['place']}: {str(failure).rpartition(': ')[2]}") from None
        storage["probe"] = probe
        mount = compute.mount_of(real)
        if mount and mount.path != "/":
            storage["mount"] = f"{mount.kind} {mount.path}"


def look(compute: Compute, storage: dict[str, Any], probes: list[str]) -> None:
    """A host without its mount often cannot write to the directory beneath, but it can tell what it does not see."""
    script = 'while read -r name; do if [ -e "$1/$name" ]; then echo "$name"; fi; done'
    # One text, since Ansible is slow with a long list for each host.
    storage["seen"] = compute.shell(script, storage["place"], stdin="".join(f"{name}\n" for name in probes))


def clean(compute: Compute, storage: dict[str, Any]) -> None:
    compute.shell('cd "$1" && rm -f "$2" && find . -maxdepth 1 -type f -name "$3*" -mmin +1440 -delete',
                  storage["place"], storage["probe"], PROBE)


def main() -> None:
    module = AnsibleModule({
        "step": {"choices": ["mark", "look", "clean"], "required": True},
        "engine": {"type": "str", "default": ""},
        "storage": {"type": "dict", "default": {}},
        "probes": {"type": "list", "elements": "str", "default": []},
    }, supports_check_mode=True)
    step, compute = module.params["step"], Compute(module.params["engine"])
    storage: dict[str, Any] = dict.fromkeys(["kind", "place", "fsid", "probe", "mount", "error"], "")
    storage.update({"seen": None, "missing_mounts": missing_mounts(), **module.params["storage"]})
    try:
        if step == "mark":
            mark(compute, storage)
        elif step == "look":
            look(compute, storage, module.params["probes"])
        else:
            clean(compute, storage)
    except (Failure, ConfError) as error:
        storage["error"] = storage["error"] or str(error)
    module.exit_json(changed=False, storage=storage)


if __name__ == "__main__":
    main()
