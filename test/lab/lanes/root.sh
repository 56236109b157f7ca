#!/bin/bash
# root.sh [--bare] SUITE: make, or complete, the Debian root of a suite with all that the lab
# needs, and print its directory. Mirror, proxy and keys are those of this machine's apt. The
# first time takes about four minutes; the root is kept in NOVA_EVAC_ROOTS. With --bare it is
# another root, with nothing in it but Debian's minimum: the first one begins as a copy of it.
. "$(dirname "$0")/lib.sh"
bare=; [ "${1:-}" != --bare ] || { bare=1; shift; }
suite=${1:?usage: root.sh [--bare] SUITE}
[ "$(id -u)" = 0 ] || die "must be root"
root=$ROOTS/$suite${bare:+-bare}
mkdir -p "$ROOTS"
exec 9>"$root.lock"
# Tests that run in the root hold the lock shared, for longer than one can wait. They have completed it.
if ! flock --nonblock 9 && flock --shared --wait 1800 9 && [ -d "$root" ]; then echo "$root"; exit; fi
flock --wait 1800 9 || die "$root has been in use for half an hour"
make() {
    rm -rf "${root:?}.new"
    if [ -n "$bare" ]; then minimum || return 1; else
        local from; from=$("$LANES/root.sh" --bare "$suite") || return 1
        cp -a "$from" "$root.new" || return 1
    fi
    install "$root.new" && mv "$root.new" "$root"
}
minimum() {
    command -v debootstrap >/dev/null ||
        apt-get -o DPkg::Lock::Timeout=300 -qq install -y --no-install-recommends debootstrap >/dev/null || return 1
    [ -n "$(ls /var/lib/apt/lists/*Packages* 2>/dev/null)" ] || apt-get update -qq || return 1
    local mirror script proxies
    mirror=$(apt-get indextargets --format '$(ORIGIN)|$(LABEL)|$(SITE)' 'Created-By: Packages' | sed -n 's/^Debian|Debian|//p' | head -n 1)
    [ -n "$mirror" ] || die "no source of this machine's apt is a Debian archive"
    # debootstrap knows the suites of its own time, and all of them are made as sid is
    script=/usr/share/debootstrap/scripts/$suite; [ -e "$script" ] || script=${script%/*}/sid
    proxies=$(apt-config shell http_proxy Acquire::http::Proxy https_proxy Acquire::https::Proxy)
    eval "$proxies"; export http_proxy https_proxy
    bound debootstrap --variant=minbase --include=ca-certificates "$suite" "$root.new" "$mirror" "$script" >"$root.log" 2>&1 ||
        { tail -n 5 "$root.log" >&2; return 1; }
    printf '#!/bin/sh\nexit 101\n' >"$root.new/usr/sbin/policy-rc.d"; chmod 755 "$root.new/usr/sbin/policy-rc.d"
    # The mirror may be a snapshot, whose Release file has expired.
    { apt-config dump Acquire | grep -v '^Acquire::IndexTargets'; echo 'Acquire::Check-Valid-Until "false";'; } >"$root.new/etc/apt/apt.conf.d/90machine"
    # Nobody misses a root that a crash of the machine has spoilt.
    echo force-unsafe-io >"$root.new/etc/dpkg/dpkg.cfg.d/90machine"
    rm -rf "$root.new"/var/lib/apt/lists/*
}
install() {
    cp -L /etc/resolv.conf /etc/hosts "$1/etc/"
    if [ -z "$bare" ]; then
        "$LANES/in.sh" --write "$1" sh -c 'test/lab/plane/install.sh && apt-get clean' >&2
    elif [ -z "$(ls "$1"/var/lib/apt/lists/*Packages* 2>/dev/null)" ]; then
        "$LANES/in.sh" --write "$1" apt-get update -qq >&2
    fi
}
if [ -d "$root" ]; then install "$root"; else make || die "could not make a root of $suite; see $root.log"; fi
echo "$root"
