"""Documents the action kolla."""

DOCUMENTATION = """
module: kolla
short_description: Run kolla-ansible as the operator's shell would, or judge its settings
description:
  - Runs on the machine that runs Ansible, with the user, directory, environment and vault passwords of this run.
author: nova-evac
options:
  step:
    description:
      - C(switches) finds the settings that would start the role hacluster, or override ours.
      - C(try) has kolla-ansible run a playbook that only logs in to the machines.
      - C(run) runs the role hacluster. Fencing must be off.
      - C(prometheus) runs the role prometheus.
    choices: [switches, try, run, prometheus]
    type: str
    required: true
  config: {description: The directory with globals.yml., type: path, required: true}
  command: {description: The command that runs kolla-ansible., type: list, elements: str}
  switched_on: {description: The switches that the inventory has on., type: list, elements: str}
"""

RETURN = """
problems: {description: What C(switches) or C(try) has found., type: list, returned: success}
"""
