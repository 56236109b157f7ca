"""Looks at nova-compute's storage, and writes its host's mark. Standard input has a lookRequest: see compute.go.

It runs under Nova's Python, which may be 3.6. Its cost does not grow with the number of instances in the storage.
"""
import contextlib
import json
import os
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Dict, Iterator, List, Optional, Tuple, Union

# The root disk, the first ephemeral disk, and that disk's older name. Swap and config drives have nothing to lose.
DISKS = ("disk", "disk.eph0", "disk.local")
TIME = re.compile(r"[1-9][0-9]{0,10}")
# In a silence, a host writes its time also under this prefix and its name. That is no host's name, so 0.9.0 skips it.
SILENT = ".silent."


class Directory:
    """A mark is an empty file HOST@TIME in a directory of its own.

    It only lists directories. A client of NFS asks its server whenever it opens one, so no cache can answer. And no
    file is opened, which could wait for a lease of the failed host.
    """

    def __init__(self, path: str) -> None:
        if not os.path.isabs(path):
            sys.exit(f"instances_path is the relative path {path}")
        self.path = os.path.realpath(path)
        os.close(os.open(self.path, os.O_RDONLY | os.O_DIRECTORY))  # NFS then forgets which names it has missed here
        self.marks_path = os.path.join(self.path, ".nova-evac-marks")

    def entries(self) -> Iterator[Tuple[str, str]]:
        with contextlib.suppress(FileNotFoundError):
            for name in os.listdir(self.marks_path):
                host, _, time = name.rpartition("@")
                yield host, time

    def marks(self) -> List[Tuple[str, str]]:
        return [*self.entries(), *self.entries()]  # a listing can miss a file that is being renamed

    def files_of(self, hosts: List[str]) -> List[str]:
        return [f"{self.marks_path}/{host}@{time}" for host, time in self.entries()
                if host in hosts and TIME.fullmatch(time)]

    def write(self, host: str, time: int, retired: List[str]) -> None:
        with contextlib.suppress(FileExistsError):
            os.mkdir(self.marks_path)
        new, old = f"{self.marks_path}/{host}@{time}", self.files_of([host])
        if old:
            os.rename(old[0], new)  # that works also if the storage is full
        else:
            os.close(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644))
        for path in self.files_of([host, *retired]):
            if path != new:
                with contextlib.suppress(OSError):  # another host has deleted it, or it is damaged
                    os.unlink(path)

    def has_disk(self, instance: str) -> Optional[bool]:
        """Returns None if there may be a disk, but Nova could not use it."""
        directory = os.path.join(self.path, instance)
        try:
            names = os.listdir(directory)
        except FileNotFoundError:
            return False
        except OSError:
            return None
        if not any(disk in names for disk in DISKS):
            return False
        return True if os.access(directory, os.W_OK) else None

    def have_disks(self, instances: List[str]) -> List[Optional[bool]]:
        found: List[Optional[bool]] = []
        with ThreadPoolExecutor(8) as threads:  # each costs some round trips
            for first in range(0, len(instances), 1000):  # map keeps 2 KB for each, until all are done
                found += threads.map(self.has_disk, instances[first:first + 1000])
        return found


class Pool:
    """The marks are the keys of one object. The images' names are the keys of another, which `rbd ls` lists."""

    MARKS = "nova-evac.marks"
    PAGE = 1000
    path = ""

    def __init__(self, settings: Dict[str, str]) -> None:
        import rados  # type: ignore
        self.rados = rados
        # A site's ceph.conf may give each client a socket and a log, and each look would leave those behind.
        self.cluster = rados.Rados(rados_id=settings["ceph_user"] or None, conffile=settings["ceph_conf"],
                                   conf={"admin_socket": "", "log_file": ""})
        self.cluster.connect()
        self.pool = self.cluster.open_ioctx(settings["name"])

    def servers(self) -> List[str]:
        """Returns the addresses that Nova writes into a guest's definition (nova/storage/rbd_utils.py)."""
        code, output, complaint = self.cluster.mon_command(json.dumps({"prefix": "mon dump", "format": "json"}), b"")
        if code:
            sys.exit(f"list Ceph's monitors: {complaint}")
        return [monitor["addr"].rpartition("/")[0] for monitor in json.loads(output)["mons"]]

    def read(self, name: str, query: Any, *arguments: Any) -> Dict[str, bytes]:
        values: Dict[str, bytes] = {}
        with self.rados.ReadOpCtx() as operation, contextlib.suppress(self.rados.ObjectNotFound):
            pairs, _ = query(operation, *arguments)
            self.pool.operate_read_op(operation, name)
            while True:
                with contextlib.suppress(UnicodeDecodeError):  # a damaged key
                    values.update(pairs)
                    break
        return values

    def marks(self) -> List[Tuple[str, str]]:
        values: Dict[str, bytes] = {}
        while True:
            page = self.read(self.MARKS, self.pool.get_omap_vals, max(values, default=""), "", self.PAGE)
            if page.keys() <= values.keys():
                return [(host, (time or b"").decode(errors="replace")) for host, time in values.items()]
            values.update(page)

    def write(self, host: str, time: int, retired: List[str]) -> None:
        with self.rados.WriteOpCtx() as operation:
            self.pool.set_omap(operation, (host,), (str(time).encode(),))
            if retired:
                self.pool.remove_omap_keys(operation, tuple(retired))
            self.pool.operate_write_op(operation, self.MARKS)

    def have_disks(self, instances: List[str]) -> List[Optional[bool]]:
        keys = tuple(f"name_{instance}_{disk}" for instance in instances for disk in DISKS)
        images = self.read("rbd_directory", self.pool.get_omap_vals_by_keys, keys) if keys else {}
        return [any(f"name_{instance}_{disk}" in images for disk in DISKS) for instance in instances]


def write_mark(request: Dict[str, Any], storage: Union[Directory, Pool]) -> None:
    host, time = request["settings"]["host"], request["write"]
    retired = [prefix + other for other in request["retired"] or [] if other != host for prefix in ("", SILENT)]
    if request["in_silence"]:
        # It comes first, so that no reader finds the new mark without it. A full storage still takes the mark.
        with contextlib.suppress(OSError):
            storage.write(SILENT + host, time, [])
    else:
        retired.append(SILENT + host)
    storage.write(host, time, retired)


def look(request: Dict[str, Any], storage: Union[Directory, Pool]) -> Dict[str, Any]:
    instances = request["instances"] or []
    if request["write"]:
        write_mark(request, storage)
    disks = list(zip(instances, storage.have_disks(instances)))
    entries = sorted((int(time), writer) for writer, time in storage.marks() if TIME.fullmatch(time))
    marks = {writer: time for time, writer in entries}
    servers = storage.servers() if request["lists_servers"] and isinstance(storage, Pool) else []
    return {"directory": storage.path, "marks": marks, "servers": servers,
            "in_silence": [writer for writer, time in marks.items() if marks.get(SILENT + writer, 0) >= time],
            "found": [instance for instance, has_disk in disks if has_disk],
            "unknown": [instance for instance, has_disk in disks if has_disk is None]}


def main() -> None:
    request = json.load(sys.stdin)
    settings = request["settings"]
    try:
        storage: Union[Directory, Pool] = Pool(settings) if settings["kind"] == "ceph" else Directory(settings["name"])
        print(json.dumps(look(request, storage)), flush=True)
    except OSError as error:  # without the file's name, which changes with the time
        sys.exit(error.strerror or str(error))
    os._exit(0)  # disconnecting from Ceph would only take time


main()
