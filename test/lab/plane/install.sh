#!/bin/bash
# install.sh: what the lab needs, with --control-plane too.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
"$LABDIR/install.sh" haproxy keepalived galera-4 memcached rsync lsof || exit
exec 8>"$CACHE/install.lock"
flock -w 900 8 || die "another install has run for 15 minutes"
[ ! -d "$CACHE/galera" ] || exit 0
# Galera's scripts for a state transfer are in mariadb-server, whose installation would create a database and a service.
work=$(mktemp -d "$CACHE/galera.XXXXXX") || exit
trap 'rm -rf "$work"' EXIT
cd "$work" && apt-get -o APT::Sandbox::User=root download -qq mariadb-server && dpkg -x ./*.deb files &&
    mv files/usr/bin "$CACHE/galera"
