#!/bin/bash
# image.sh SUITE - build the Debian root that the machines of `up.sh --systemd` boot, and print its
# directory. It is kept in NOVA_EVAC_ROOTS, and rebuilt when a file in image/ changes.
# shellcheck source=test/lanes/lib.sh
. "$(dirname "$0")/../../lanes/lib.sh"
suite=${1:?usage: image.sh SUITE}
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
echo "$image"
