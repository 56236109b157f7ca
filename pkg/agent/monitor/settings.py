"""Prints the settings that say where nova-compute keeps disks. Standard input has a settingsRequest: see compute.go.

It runs under Nova's Python, which may be 3.6. Importing Nova itself would take seconds.
"""
import glob
import importlib.util
import json
import os
import sys
from typing import Any, Dict, List

from oslo_config import cfg  # type: ignore

# Kolla's kolla_set_configs writes this file after it has copied the configuration.
KOLLA_COMMAND = "/run_command"


def source_arguments(arguments: List[str]) -> List[str]:
    """Returns --config-file and --config-dir with their paths. Other options are unknown without Nova."""
    kept = []
    rest = iter(arguments)
    for argument in rest:
        if argument.startswith("--config-"):
            option, has_value, value = argument.partition("=")
            path = value if has_value else next(rest, "")
            if not os.path.isabs(path):
                sys.exit(f"nova-compute was started with the relative path {path}")
            kept += [option, path]
    return kept


def base_directory() -> str:
    """Returns Nova's default state_path: the directory that has its package."""
    package = importlib.util.find_spec("nova")
    return os.path.dirname(os.path.dirname(package.origin)) if package and package.origin else ""


def load(arguments: List[str], host_name: str) -> Any:
    conf = cfg.ConfigOpts()
    groups: Dict[Any, Dict[str, Any]] = {
        None: {"host": host_name, "compute_driver": "", "pybasedir": base_directory(),
               "state_path": "$pybasedir", "instances_path": "$state_path/instances"},
        "libvirt": {"images_type": "default", "images_volume_group": "", "images_rbd_pool": "rbd",
                    "images_rbd_ceph_conf": "", "rbd_user": ""},
    }
    for group, defaults in groups.items():
        conf.register_opts([cfg.StrOpt(name, default=value) for name, value in defaults.items()], group)
    try:
        conf(source_arguments(arguments), project="nova", prog="nova-compute")
    except cfg.ConfigFileParseError as error:  # its text quotes the line, which may have a password
        sys.exit(f"{error.config_file} is malformed")
    return conf


def place(conf: Any) -> Dict[str, str]:
    libvirt = conf.libvirt
    if libvirt.images_type == "rbd":
        return {"kind": "ceph", "name": libvirt.images_rbd_pool, "ceph_user": libvirt.rbd_user,
                "ceph_conf": libvirt.images_rbd_ceph_conf}
    if libvirt.images_type == "lvm":
        return {"kind": "lvm", "name": libvirt.images_volume_group}
    return {"kind": "files", "name": conf.instances_path}


def last_change(conf: Any) -> Dict[str, Any]:
    """Returns a change: see belief.go. Call it after the files are read, so that it shows a write in between."""
    sources = [*conf.config_file, *conf.config_dirs]
    sources += [path for directory in conf.config_dirs for path in glob.glob(os.path.join(directory, "*.conf"))]
    states = [(path, state) for path in sources for state in (os.stat(path), os.lstat(path))]
    changed_at, changed_file = max(((state.st_ctime_ns, path) for path, state in states), default=(0, ""))
    return {"changed_file": changed_file, "changed_at": changed_at,
            "written_at": max((state.st_mtime_ns for _, state in states), default=0),
            "is_under_kolla": "KOLLA_CONFIG_STRATEGY" in os.environ,
            "kolla_copied_at": os.stat(KOLLA_COMMAND).st_mtime_ns if os.path.exists(KOLLA_COMMAND) else 0}


def main() -> None:
    request = json.load(sys.stdin)
    conf = load(request.get("arguments", []), request["host_name"])
    json.dump({"is_libvirt": conf.compute_driver.startswith("libvirt."), "host": conf.host, **place(conf),
               **last_change(conf)}, sys.stdout)


main()
