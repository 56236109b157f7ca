# nfpm: a controller.
name: nova-evac
arch: ${GOARCH}
version: ${PACKAGE_VERSION}
version_schema: none
release: "1"
section: admin
maintainer: nova-evac <nova-evac@users.noreply.github.com>
homepage: https://github.com/nova-evac/nova-evac
license: Apache-2.0
description: |-
  evacuate the instances of fenced OpenStack compute hosts: controllers
  Instance high availability for OpenStack on Pacemaker. The fence agent
  fence_nova_evac records a fenced compute host, and the resource agent
  ocf:openstack:nova-evacuate has Nova evacuate its instances. Install it on
  all controllers.
umask: 0o022
contents:
  - {src: nova-evac, dst: /usr/sbin/fence_nova_evac, type: symlink, file_info: {mode: 0o777}}
  - {src: nova-evac, dst: /usr/sbin/fence_nova_patience, type: symlink, file_info: {mode: 0o777}}
  - {src: nova-evac, dst: /usr/sbin/fence_nova_rejoin, type: symlink, file_info: {mode: 0o777}}
  - {src: ../../../../sbin/nova-evac, dst: /usr/lib/ocf/resource.d/openstack/nova-evacuate, type: symlink, file_info: {mode: 0o777}}
  - {src: logrotate, dst: /etc/logrotate.d/nova-evac, type: config|noreplace, file_info: {mode: 0o644}}
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/nova-evac.conf, type: config|noreplace, file_info: {mode: 0o644}}
  - {src: "nova-evac-check.*", dst: /usr/lib/systemd/system/, file_info: {mode: 0o644}}
  - {src: ../nova-evac-check.timer, dst: /usr/lib/systemd/system/timers.target.wants/nova-evac-check.timer, type: symlink, file_info: {mode: 0o777}}
  - {src: nova-evac-keep-parked.service, dst: /usr/lib/systemd/system/nova-evac-keep-parked.service, file_info: {mode: 0o644}}
  - {src: ../nova-evac-keep-parked.service, dst: /usr/lib/systemd/system/pacemaker.service.wants/nova-evac-keep-parked.service, type: symlink, file_info: {mode: 0o777}}
  # for the passwords' files that the configuration names
  - {dst: /etc/nova-evac, type: dir, file_info: {mode: 0o700}}
  - {src: "${PAGES}/fence_nova_evac.8.gz", dst: /usr/share/man/man8/fence_nova_evac.8.gz, expand: true, file_info: {mode: 0o644}}
  - {src: "${PAGES}/fence_nova_patience.8.gz", dst: /usr/share/man/man8/fence_nova_patience.8.gz, expand: true, file_info: {mode: 0o644}}
  - {src: "${PAGES}/fence_nova_rejoin.8.gz", dst: /usr/share/man/man8/fence_nova_rejoin.8.gz, expand: true, file_info: {mode: 0o644}}
  - {src: "${PAGES}/ocf_openstack_nova-evacuate.7.gz", dst: /usr/share/man/man7/ocf_openstack_nova-evacuate.7.gz, expand: true, file_info: {mode: 0o644}}
  - {src: copyright, dst: /usr/share/doc/nova-evac/copyright, packager: deb, file_info: {mode: 0o644}}
  - {src: ../../../LICENSE, dst: /usr/share/licenses/nova-evac/LICENSE, packager: rpm, file_info: {mode: 0o644}}
  - {src: "${PAGES}/docs/*.md", dst: /usr/share/doc/nova-evac/, expand: true, file_info: {mode: 0o644}}
  - {src: "${PAGES}/docs/reference/*.md", dst: /usr/share/doc/nova-evac/reference/, expand: true, file_info: {mode: 0o644}}
  - {src: "${PAGES}/docs/runbooks/*.md", dst: /usr/share/doc/nova-evac/runbooks/, expand: true, file_info: {mode: 0o644}}
  - {src: "../../../docs/monitoring/*", dst: /usr/share/doc/nova-evac/monitoring/, file_info: {mode: 0o644}}
  - {src: "../../../crm-examples/nova-evac.*", dst: /usr/share/doc/nova-evac/examples/, file_info: {mode: 0o644}}
  - {src: "../../../crm-examples/nova-compute-gate.*", dst: /usr/share/doc/nova-evac/examples/, file_info: {mode: 0o644}}
  - {src: ../../../crm-examples/computes-outside.crm, dst: /usr/share/doc/nova-evac/examples/computes-outside.crm, file_info: {mode: 0o644}}
  - {src: ../../../crm-examples/instance-rules.crm, dst: /usr/share/doc/nova-evac/examples/instance-rules.crm, file_info: {mode: 0o644}}
  - {src: "../../../crm-examples/patience.*", dst: /usr/share/doc/nova-evac/examples/, file_info: {mode: 0o644}}
  - {src: ../../../crm-examples/ceph-locks.sh, dst: /usr/share/doc/nova-evac/examples/ceph-locks.sh, file_info: {mode: 0o755}}
  - {src: ../../../crm-examples/purge-queue.sh, dst: /usr/share/doc/nova-evac/examples/purge-queue.sh, file_info: {mode: 0o755}}
  - {src: ../../../crm-examples/moving-over.crm, dst: /usr/share/doc/nova-evac/examples/moving-over.crm, file_info: {mode: 0o644}}
  - {src: ../../../crm-examples/needrestart-pacemaker-remote.conf, dst: /usr/share/doc/nova-evac/examples/needrestart-pacemaker-remote.conf, file_info: {mode: 0o644}}
  - {src: ../../../crm-examples/pacemaker-remote-depart.conf, dst: /usr/share/doc/nova-evac/examples/pacemaker-remote-depart.conf, file_info: {mode: 0o644}}
  - {src: ../../../crm-examples/second-level.crm, dst: /usr/share/doc/nova-evac/examples/second-level.crm, file_info: {mode: 0o644}}
  - {src: "../../../crm-examples/storage-network.*", dst: /usr/share/doc/nova-evac/examples/, file_info: {mode: 0o644}}
scripts: {postinstall: start-check-timer.sh, preremove: refuse-removal.sh, postremove: forget-controller.sh}
overrides:
  deb: {depends: ["nova-evac-common (= ${PACKAGE_VERSION}-1)", pacemaker, pacemaker-cli-utils], recommends: [logrotate]}
  rpm: {depends: ["nova-evac-common = ${PACKAGE_VERSION}-1", pacemaker, pacemaker-cli], recommends: [logrotate]}
rpm: {buildhost: localhost, summary: "Evacuate the instances of fenced OpenStack compute hosts: controllers"}
deb: {compression: xz}
