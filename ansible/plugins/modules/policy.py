"""Reads and writes the rule of Nova's policy that reserves evacuations."""
from __future__ import annotations

import re
from pathlib import Path

from ansible.module_utils.basic import AnsibleModule  # type: ignore
from ansible_collections.nova_evac.ha.plugins.module_utils.command import run

DOCUMENTATION = """
module: policy
short_description: Find, write or take out the rule that reserves evacuations
description: It changes only its own line, which a comment marks. A machine without nova-api is left alone.
author: nova-evac
options:
  state: {description: Without it the module only reads., type: str, choices: [present, absent]}
  kolla_directory:
    description: Under Kolla, the directory of policy.yaml. By default, nova.conf says which files nova-api reads.
    type: path
"""

RETURN = """
has_api: {description: Whether nova-api's package or I(kolla_directory) exists., type: bool, returned: success}
host: {description: The name of the machine's services in Nova. Not under Kolla., type: str, returned: success}
rules: {description: The C(file) and C(kind) of each line that now sets the rule., type: list, returned: success}
"""

NOVA_CONF = Path("/etc/nova/nova.conf")
PACKAGES = ("nova-api", "nova-api-os-compute")
DROP_IN = "50_nova-evac.yaml"
# As in pkg/openstack/nova/evacuation_policy.go.
NAME, RULE = "os_compute_api:os-evacuate", "role:admin and role:evacuator"
OUR_LINE = f'"{NAME}": "{RULE}"  # written by nova_evac.ha'
SETS_RULE = re.compile(rf"""[^#]*{NAME}["']?\s*:(\s|["']|$)""")


class Failure(Exception):
    pass


def has_package() -> bool:
    return "installed" in run(["dpkg-query", "--show", r"--showformat=${db:Status-Status}\n", *PACKAGES]).stdout.split()


def packaged_files() -> tuple[list[Path], Path, str]:
    """Returns the files that nova-api reads, the one for our rule, and the host. See oslo.policy's load_rules."""
    from oslo_config import cfg  # type: ignore
    conf = cfg.ConfigOpts()
    conf.register_opt(cfg.StrOpt("host", default=run(["uname", "-n"]).stdout.strip()))
    conf.register_opts([cfg.StrOpt("policy_file"), cfg.MultiStrOpt("policy_dirs", default=["policy.d"])], "oslo_policy")
    try:
        conf([], project="nova", default_config_files=[str(NOVA_CONF)], default_config_dirs=[f"{NOVA_CONF}.d"])
        policy, host = conf.oslo_policy, conf.host
        names = [policy.policy_file] if policy.policy_file else ["policy.yaml", "policy.json"]
        files = [Path(found) for found in map(conf.find_file, names) if found][:1]
        directories = [Path(conf.find_file(name) or NOVA_CONF.parent / name) for name in policy.policy_dirs]
    except cfg.Error:  # its text may quote a line with a password
        raise Failure(f"{NOVA_CONF} is missing or malformed") from None
    files += [path for directory in directories for path in sorted(directory.glob("[!.]*")) if path.is_file()]
    return files, directories[-1] / DROP_IN, host


def kolla_files(directory: Path) -> tuple[list[Path], Path]:
    """Kolla uses the first of these that exists."""
    files = [path for path in (directory / "policy.yaml", directory / "policy.json") if path.exists()][:1]
    return files, files[0] if files else directory / "policy.yaml"


def lines_of(file: Path) -> list[str]:
    return file.read_bytes().decode().splitlines(keepends=True) if file.exists() else []


def rules_in(files: list[Path]) -> list[dict[str, str]]:
    """The kind of a rule is ours, manual if the site has written the manual's rule, or other."""
    def kind(line: str) -> str:
        if line.strip() == OUR_LINE:
            return "ours"
        return "manual" if re.search(rf"""{NAME}["']?\s*:\s*["']{RULE}["']""", line) else "other"

    return [{"file": str(file), "kind": kind(line)}
            for file in files for line in lines_of(file) if SETS_RULE.match(line)]


def with_rule(file: Path) -> str:
    """A file that Nova cannot parse would fail each of its requests."""
    import yaml  # type: ignore
    old = "".join(lines_of(file))
    new = old + ("\n" if old and not old.endswith("\n") else "") + OUR_LINE + "\n"
    try:
        if file.suffix != ".json" and yaml.safe_load(new) == {**(yaml.safe_load(old) or {}), NAME: RULE}:
            return new
    except (yaml.YAMLError, TypeError):
        pass
    raise Failure(f"{file} is no plain YAML, to which a line could be added")


def write(file: Path, text: str) -> None:
    """An existing file keeps its mode and owner. A new one is readable from its first moment, whatever the umask."""
    if file.exists():
        file.write_bytes(text.encode())
        return
    for directory in reversed([parent for parent in file.parents if not parent.exists()]):
        directory.mkdir()
        directory.chmod(0o755)
    hidden = file.with_name(f".{file.name}")  # oslo.policy skips it
    hidden.write_bytes(text.encode())
    hidden.chmod(0o644)
    hidden.replace(file)


def take_out(file: Path) -> None:
    """Our directory and Kolla's file stay: without them, a nova-api or its container would keep the old rules."""
    rest = "".join(line for line in lines_of(file) if line.strip() != OUR_LINE)
    if not rest and file.name == DROP_IN:
        file.unlink()
    else:
        write(file, rest)


def main() -> None:
    module = AnsibleModule({
        "state": {"type": "str", "choices": ["present", "absent"]},
        "kolla_directory": {"type": "path"},
    }, supports_check_mode=True)
    state, kolla = module.params["state"], module.params["kolla_directory"]
    if not kolla and not has_package():
        module.exit_json(changed=False, has_api=False, host="", rules=[])
    try:
        files, target, host = (*kolla_files(Path(kolla)), "") if kolla else packaged_files()
        rules = before = rules_in(files)
        if state == "present" and not before:
            text, rules = with_rule(target), [{"file": str(target), "kind": "ours"}]
            if not module.check_mode:
                write(target, text)
        if state == "absent":
            rules = [rule for rule in before if rule["kind"] != "ours"]
            for rule in before:
                if rule not in rules and not module.check_mode:
                    take_out(Path(rule["file"]))
    except (Failure, OSError, UnicodeError, ImportError) as error:
        module.fail_json(msg=str(error))
    module.exit_json(changed=rules != before, has_api=not kolla or Path(kolla).is_dir(), host=host, rules=rules)


if __name__ == "__main__":
    main()
