"""Reads nova-compute's configuration files as oslo.config does."""
from __future__ import annotations

import re
from string import Template

DIRECTORY = "/etc/nova"
# By section and name. state_path has no useful default: it is the directory of Nova's code.
DEFAULTS = {
    ("DEFAULT", "instances_path"): "$state_path/instances",
    ("libvirt", "images_type"): "default",
    ("libvirt", "images_rbd_pool"): "rbd",
    ("libvirt", "images_rbd_ceph_conf"): "",
    ("libvirt", "rbd_user"): "",
    ("libvirt", "images_volume_group"): "",
}


class ConfError(Exception):
    """Never quotes a line, which may have a password."""


def sources(arguments: list[str]) -> list[str]:
    """Returns the files and directories that a daemon with these arguments reads. A later one overrides the others."""
    given = re.findall(r"(?:^|\0)--config-(file|dir)[=\0]([^\0]+)", "\0".join(arguments))
    kinds = {kind for kind, _ in given}
    defaults = [f"{DIRECTORY}/{name}.conf{ending}" for kind, ending in [("file", ""), ("dir", ".d")]
                for name in ("nova", "nova-compute") if kind not in kinds]
    return defaults + [path for _, path in given]


class Conf:
    def __init__(self) -> None:
        self.values = dict(DEFAULTS)

    def add(self, path: str, text: str) -> None:
        section, is_in_value = "", False
        for number, line in enumerate(map(str.rstrip, re.split(r"\r\n?|\n", text)), 1):
            if is_in_value and line.startswith((" ", "\t")):
                continue  # none of the options above has several lines
            is_in_value = False
            if header := re.fullmatch(r"\[(.+)\]", line):
                section = header[1] if header[1] == "DEFAULT" else header[1].lower()
            elif section and (assignment := re.fullmatch(r"([^\s#;\[=:][^=:]*)[=:]\s*(.*)", line)):
                self.values[section, assignment[1].strip()] = re.sub(r"""^(["'])(.*)\1$""", r"\2", assignment[2])
                is_in_value = True
            elif line and not line.startswith(("#", ";")):
                raise ConfError(f"line {number} of {path} is malformed")

    def get(self, section: str, name: str, users: tuple[str, ...] = ()) -> str:
        """Returns a value with its $references replaced. users are the options that refer to this one."""
        if (section, name) not in self.values or name in users:
            raise ConfError(f"Nova's configuration has no value for {name}")

        def replace(reference: re.Match[str]) -> str:
            other = reference["named"] or reference["braced"]
            if not other:
                return "$"
            return self.get(section if (section, other) in self.values else "DEFAULT", other, (*users, name))

        return Template.pattern.sub(replace, self.values[section, name])
