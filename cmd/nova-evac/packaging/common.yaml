# nfpm: github.com/goreleaser/nfpm. What both nova-evac and nova-evac-compute need: one file can
# be of one package only, and both can be installed on one machine.
name: nova-evac-common
arch: ${GOARCH}
version: ${PACKAGE_VERSION}
version_schema: none
release: "1"
section: admin
maintainer: nova-evac <nova-evac@users.noreply.github.com>
homepage: https://github.com/nova-evac/nova-evac
license: Apache-2.0
description: |-
  evacuate the instances of fenced OpenStack compute hosts: the program
  Instance high availability for OpenStack on Pacemaker. This package contains
  the nova-evac program, its manual page and shell completions. Also install
  nova-evac on controllers, or nova-evac-compute on compute hosts that need
  the gate.
umask: 0o022
contents:
  - {src: "${BIN}/nova-evac", dst: /usr/sbin/nova-evac, expand: true, file_info: {mode: 0o755}}
  - {src: "${PAGES}/nova-evac.8.gz", dst: /usr/share/man/man8/nova-evac.8.gz, expand: true, file_info: {mode: 0o644}}
  - {src: "${PAGES}/nova-evac.fish", dst: /usr/share/fish/vendor_completions.d/nova-evac.fish, expand: true, file_info: {mode: 0o644}}
  - {src: completion.bash, dst: /usr/share/bash-completion/completions/nova-evac, file_info: {mode: 0o644}}
  - {src: completion.zsh, dst: /usr/share/zsh/vendor-completions/_nova-evac, packager: deb, file_info: {mode: 0o644}}
  - {src: completion.zsh, dst: /usr/share/zsh/site-functions/_nova-evac, packager: rpm, file_info: {mode: 0o644}}
  - {src: nova_evac.py, dst: /usr/lib/python3/dist-packages/sos/report/plugins/nova_evac.py, packager: deb, file_info: {mode: 0o644}}
  # where sos has its plugins depends on the version of Python
  - {src: nova_evac.py, dst: /usr/share/nova-evac/sos/nova_evac.py, packager: rpm, file_info: {mode: 0o644}}
  - {src: supportconfig, dst: /usr/lib/supportconfig/plugins/nova-evac, packager: rpm, file_info: {mode: 0o755}}
  - {src: copyright, dst: /usr/share/doc/nova-evac-common/copyright, packager: deb, file_info: {mode: 0o644}}
  - {src: ../../../LICENSE, dst: /usr/share/licenses/nova-evac-common/LICENSE, packager: rpm, file_info: {mode: 0o644}}
  - {src: "${PAGES}/third-party-licenses", dst: /usr/share/doc/nova-evac-common/third-party-licenses, packager: deb, expand: true, file_info: {mode: 0o644}}
  - {src: "${PAGES}/third-party-licenses", dst: /usr/share/licenses/nova-evac-common/third-party-licenses, packager: rpm, expand: true, file_info: {mode: 0o644}}
  - {src: "${PAGES}/README.md", dst: /usr/share/doc/nova-evac-common/README.md, expand: true, file_info: {mode: 0o644}}
  - {src: "${PAGES}/changelog.gz", dst: /usr/share/doc/nova-evac-common/changelog.gz, expand: true, file_info: {mode: 0o644}}
scripts: {preremove: refuse-removal.sh}
overrides:
  # the cluster's tools; a machine without a cluster does with --records or with Nova
  deb: {recommends: [pacemaker-cli-utils], scripts: {postremove: forget-compiled.sh}}
  rpm: {recommends: [pacemaker-cli]}
rpm: {buildhost: localhost, summary: "Evacuate the instances of fenced OpenStack compute hosts: the program"}
deb: {compression: xz}
