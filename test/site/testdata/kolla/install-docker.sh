#!/bin/bash
# install-docker.sh - installs Docker on a machine of the site, and gives it the image that Podman has.
set -euo pipefail
mkdir -p /etc/docker
# Its overlay needs the directory that is not on one. A machine cannot raise its limits, and has no firewall.
cat >/etc/docker/daemon.json <<END
{"data-root": "/var/lib/containers/docker", "bridge": "none", "iptables": false, "ip6tables": false, "ip-forward": false,
 "default-ulimits": {"nofile": {"Name": "nofile", "Hard": 20000, "Soft": 20000}}}
END
apt-get -qq install -o DPkg::Options::=--force-unsafe-io --no-install-recommends docker.io docker-cli >/dev/null
tar -c -C /srv/store/overlay/*/diff --exclude ./usr/share/doc --exclude ./usr/share/locale . |
    docker import --change 'ENTRYPOINT ["dumb-init", "--single-child", "--"]' - registry.example.org/hacluster-pacemaker:1
