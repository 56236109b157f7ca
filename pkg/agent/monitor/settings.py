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


def main() -> None:
    request = json.load(sys.stdin)
    conf = load(request.get("arguments", []), request["host_name"])
    sources = [*conf.config_file, *conf.config_dirs]
    sources += [path for directory in conf.config_dirs for path in glob.glob(os.path.join(directory, "*.conf"))]
    # Unlike the mtime, the ctime also shows that an older file was moved into place.
    changed_at, changed_file = max(((os.stat(path).st_ctime, path) for path in sources), default=(0, ""))
    json.dump({"is_libvirt": conf.compute_driver.startswith("libvirt."), "host": conf.host, **place(conf),
               "changed_at": int(changed_at), "changed_file": changed_file}, sys.stdout)


main()
