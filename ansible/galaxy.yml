---
# `make packages` builds the archive, with nova-evac's version. It reads the values that fit on one line.
namespace: nova_evac
name: ha
version: 0.0.0
readme: README.md
description: Installs and maintains nova-evac, on Debian packages or under kolla-ansible
repository: https://github.com/nova-evac/nova-evac
authors: [nova-evac]
license: [Apache-2.0]
tags: [cloud, infrastructure]
