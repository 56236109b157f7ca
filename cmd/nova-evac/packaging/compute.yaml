# nfpm: a compute host whose nova-compute waits behind the gate.
name: nova-evac-compute
arch: ${GOARCH}
version: ${PACKAGE_VERSION}
version_schema: none
release: "1"
section: admin
maintainer: nova-evac <nova-evac@users.noreply.github.com>
homepage: https://github.com/nova-evac/nova-evac
license: Apache-2.0
description: |-
  evacuate the instances of fenced OpenStack compute hosts: the gate
  Keeps nova-compute on a fenced host from starting until its instances have
  moved, and keeps Pacemaker from fencing a host that reboots or shuts down.
  Starts the instance monitor, which listens on TCP port 3122, and finds the
  instances' disks. Has the kernel log its panics in the BMC. Contains systemd
  drop-ins and the resource agent ocf:openstack:nova-evac-gate. Install it on
  all compute hosts.
umask: 0o022
contents:
  - {dst: /etc/nova-evac, type: dir, file_info: {mode: 0o700}}
  - {src: ../../../../sbin/nova-evac, dst: /usr/lib/ocf/resource.d/openstack/nova-evac-gate, type: symlink, file_info: {mode: 0o777}}
  - {src: ../../../crm-examples/nova-compute-gate.conf, dst: /usr/lib/systemd/system/nova-compute.service.d/nova-evac-gate.conf, packager: deb, file_info: {mode: 0o644}}
  - {src: ../../../crm-examples/nova-compute-gate.conf, dst: /usr/lib/systemd/system/openstack-nova-compute.service.d/nova-evac-gate.conf, packager: rpm, file_info: {mode: 0o644}}
  - {src: ../../../crm-examples/nova-compute-stops-first.conf, dst: /usr/lib/systemd/system/nova-compute.service.d/50-pacemaker.conf, packager: deb, file_info: {mode: 0o644}}
  - {src: ../../../crm-examples/nova-compute-stops-first.conf, dst: /usr/lib/systemd/system/openstack-nova-compute.service.d/50-pacemaker.conf, packager: rpm, file_info: {mode: 0o644}}
  - {src: nova-evac-announce-gate.service, dst: /usr/lib/systemd/system/nova-evac-announce-gate.service, file_info: {mode: 0o644}}
  - {src: nova-evac-announce-gate.timer, dst: /usr/lib/systemd/system/nova-evac-announce-gate.timer, file_info: {mode: 0o644}}
  - {src: ../nova-evac-announce-gate.timer, dst: /usr/lib/systemd/system/timers.target.wants/nova-evac-announce-gate.timer, type: symlink, file_info: {mode: 0o777}}
  - {src: nova-evac-instance-monitor.service, dst: /usr/lib/systemd/system/nova-evac-instance-monitor.service, file_info: {mode: 0o644}}
  - {src: nova-evac-log-panics.service, dst: /usr/lib/systemd/system/nova-evac-log-panics.service, file_info: {mode: 0o644}}
  - {src: ../nova-evac-log-panics.service, dst: /usr/lib/systemd/system/multi-user.target.wants/nova-evac-log-panics.service, type: symlink, file_info: {mode: 0o777}}
  - {src: nova-evac-restart@.service, dst: /usr/lib/systemd/system/nova-evac-restart@.service, file_info: {mode: 0o644}}
  - {src: ../nova-evac-restart@.service, dst: /usr/lib/systemd/system/nova-compute.service.wants/nova-evac-restart@nova-compute.service, type: symlink, packager: deb, file_info: {mode: 0o777}}
  - {src: ../nova-evac-restart@.service, dst: /usr/lib/systemd/system/openstack-nova-compute.service.wants/nova-evac-restart@openstack-nova-compute.service, type: symlink, packager: rpm, file_info: {mode: 0o777}}
  - {src: ../../../crm-examples/pacemaker-remote-depart.conf, dst: /usr/lib/systemd/system/pacemaker_remote.service.d/nova-evac-depart.conf, file_info: {mode: 0o644}}
  - {src: "${PAGES}/ocf_openstack_nova-evac-gate.7.gz", dst: /usr/share/man/man7/ocf_openstack_nova-evac-gate.7.gz, expand: true, file_info: {mode: 0o644}}
  - {src: copyright, dst: /usr/share/doc/nova-evac-compute/copyright, packager: deb, file_info: {mode: 0o644}}
  - {src: ../../../LICENSE, dst: /usr/share/licenses/nova-evac-compute/LICENSE, packager: rpm, file_info: {mode: 0o644}}
  - {src: ../../../crm-examples/nova-compute-gate.crm, dst: /usr/share/doc/nova-evac-compute/examples/nova-compute-gate.crm, file_info: {mode: 0o644}}
scripts: {preinstall: stamp-gate.sh, postinstall: announce-gate.sh, preremove: withdraw-gate.sh, postremove: forget-compute.sh}
overrides:
  deb: {depends: ["nova-evac-common (= ${PACKAGE_VERSION}-1)"], recommends: ["pacemaker-remote | pacemaker"]}
  rpm: {depends: ["nova-evac-common = ${PACKAGE_VERSION}-1"], recommends: [pacemaker-remote]}
rpm: {buildhost: localhost, summary: "Evacuate the instances of fenced OpenStack compute hosts: the gate"}
deb: {compression: xz}
