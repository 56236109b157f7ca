---
argument_specs:
  main:
    short_description: Reboot a compute host in a maintenance, and wait until it is protected again
    options:
      nova_evac_patch_migrate:
        description: >-
          Required for compute hosts. With true, their instances are live-migrated first, and the playbook stops if a
          guest remains. With false, they are down during the reboot.
        type: bool
      nova_evac_patch_move_back:
        description: >-
          With nova_evac_patch_migrate, live-migrate the instances back after each host's checks. Nothing moves back
          after a failure.
        type: bool
      nova_evac_patch_copy_local_disks:
        description: Let the migrations copy local disks. Nova can lose the disk of a guest that powers off during the copy.
        type: bool
      nova_evac_patch_allow_down:
        description: >-
          The instances that may go down with their host if they cannot migrate, by the selectors of instance_rules, such
          as name:test-*.
        type: list
        elements: str
      nova_evac_patch_controllers:
        description: Also reboot the controllers that are no compute hosts. All controllers then come first.
        type: bool
      nova_evac_patch_tasks:
        description: A file of your tasks, such as a package upgrade. They run in the maintenance, before the reboot.
        type: path
      nova_evac_patch_checks:
        description: >-
          A file of your tasks that wait for the database and the storage. They run before and after the reboot of
          a controller.
        type: path
      nova_evac_patch_host_checks:
        description: >-
          A file of your tasks that wait for what any compute host may serve, such as Ceph's OSDs. They run before and
          after the maintenance of every host. Required if a host has Ceph's OSDs.
        type: path
      nova_evac_patch_timeout:
        description: >-
          The seconds that a reboot, or the migration of one instance, may take. By default a reboot has 1800, and only
          Nova limits a migration.
        type: int
