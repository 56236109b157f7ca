# nfpm: nova-evac under the names of the agents of before, for a configuration that has them.
name: nova-evac-compat
arch: ${GOARCH}
version: ${PACKAGE_VERSION}
version_schema: none
release: "1"
section: admin
maintainer: nova-evac <nova-evac@users.noreply.github.com>
homepage: https://github.com/nova-evac/nova-evac
license: Apache-2.0
description: |-
  evacuate the instances of fenced OpenStack compute hosts: drop-in names
  Installs nova-evac as a drop-in replacement for fence_compute, fence_evacuate
  and ocf:openstack:NovaEvacuate, so that a cluster that uses these agents can
  keep its configuration. Install it on all controllers.
umask: 0o022
contents:
  - {src: nova-evac, dst: /usr/sbin/fence_compute, type: symlink, file_info: {mode: 0o777}}
  - {src: nova-evac, dst: /usr/sbin/fence_evacuate, type: symlink, file_info: {mode: 0o777}}
  - {src: ../../../../sbin/nova-evac, dst: /usr/lib/ocf/resource.d/openstack/NovaEvacuate, type: symlink, file_info: {mode: 0o777}}
  - {src: copyright, dst: /usr/share/doc/nova-evac-compat/copyright, packager: deb, file_info: {mode: 0o644}}
  - {src: ../../../LICENSE, dst: /usr/share/licenses/nova-evac-compat/LICENSE, packager: rpm, file_info: {mode: 0o644}}
overrides:
  # Debian's fence-agents has some of these files, and a hundred agents that are needed.
  deb: {depends: ["nova-evac (= ${PACKAGE_VERSION}-1)"], scripts: {preinstall: divert.sh, preremove: refuse-removal.sh, postremove: undivert.sh}}
  rpm: {depends: ["nova-evac = ${PACKAGE_VERSION}-1"], conflicts: [fence-agents-compute], scripts: {preremove: "${PAGES}/refuse-compat-removal.sh"}}
rpm: {buildhost: localhost, summary: "Evacuate the instances of fenced OpenStack compute hosts: drop-in names"}
deb: {compression: xz}
