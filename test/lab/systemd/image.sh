#!/bin/bash
# image.sh SUITE [deploy] - build the Debian root that the machines of `up.sh --systemd` boot, and print its
# directory. It is kept in NOVA_EVAC_ROOTS, and rebuilt when a file in image/ changes. With
# `deploy` it is a second image on top of that one, with Ansible and Podman.
# shellcheck source=test/lab/lanes/lib.sh
. "$(dirname "$0")/../lanes/lib.sh"
suite=${1:?usage: image.sh SUITE [deploy]}
recipe=test/lab/systemd/image
image=$ROOTS/$suite-site-$(cat "$SOURCE/$recipe"/* | sha256sum | cut -c1-12)
mkdir -p "$ROOTS"
exec 9>"$ROOTS/$suite-site.lock"
flock --wait 1800 9 || die "another build of the image has run for half an hour"
if [ ! -d "$image" ]; then
    bare=$("$LANES/root.sh" --bare "$suite")
    rm -rf "$image.new"
    cp -a "$bare" "$image.new"
    "$LANES/in.sh" --write "$image.new" "$recipe/customize.sh" >&2
    mv "$image.new" "$image"
fi
if [ -n "${2:-}" ]; then
    base=$image recipe=test/lab/systemd/deploy
    image=$base-deploy-$(sha256sum <"$SOURCE/$recipe/customize.sh" | cut -c1-12)
    # Labs that need only the first image do not wait for this one.
    exec 9>"$ROOTS/$suite-deploy.lock"
    flock --wait 1800 9 || die "another build of the image has run for half an hour"
    if [ ! -d "$image" ]; then
        bare=$("$LANES/root.sh" --bare "$suite")
        rm -rf "$image.new"
        cp -a "$base" "$image.new"
        mkdir "$image.new/srv/archive"
        tar -c -C "$bare" etc/apt var/lib/apt/lists | tar -x -C "$image.new/srv/archive"
        cp -L /etc/resolv.conf "$image.new/etc/"
        "$LANES/in.sh" --write "$image.new" "$recipe/customize.sh" >&2
        rm -r "$image.new/srv/archive"
        : >"$image.new/etc/resolv.conf"
        mv "$image.new" "$image"
    fi
fi
echo "$image"
