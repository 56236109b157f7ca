#!/bin/bash
# install.sh: what the lab needs, and Debian's Masakari. Only the benchmark of the peers runs this.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
# These carry the programs, ask no question and start nothing.
"$LABDIR/install.sh" python3-masakari python3-masakari-monitors tcpdump || exit
exec 8>"$CACHE/install.lock"
flock -w 900 8 || die "another install has run for 15 minutes"
[ ! -s "$CACHE/masakari-api-paste.ini" ] || exit 0
# masakari-api would ask questions; its api-paste.ini is all that is missing.
work=$(mktemp -d "$CACHE/masakari.XXXXXX") || exit
trap 'rm -rf "$work"' EXIT
cd "$work" && apt-get -o APT::Sandbox::User=root download -qq masakari-api && dpkg -x ./*.deb files &&
    mv files/etc/masakari/api-paste.ini "$CACHE/masakari-api-paste.ini"
