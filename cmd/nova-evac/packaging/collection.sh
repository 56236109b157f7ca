#!/bin/bash
# collection.sh DIRECTORY: the archive of the Ansible collection, as `ansible-galaxy collection build` lays it out.
# That command would make Ansible a dependency of the build, and its archives are not reproducible. build.sh calls
# this, with VERSION and SOURCE_DATE_EPOCH in the environment.
set -euo pipefail
export LC_ALL=C
dist=$(cd "$1" && pwd)
source=$(cd "$(dirname "$0")/../../.." && pwd)
: "${VERSION:?}"
version=${VERSION#v}
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+([-+][0-9A-Za-z.+-]+)?$ ]] || version=0.0.0  # Ansible needs a semantic version
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
cd "$work"
cp -RL "$source"/ansible/{README.md,inventories,meta,playbooks,plugins,roles} "$source/LICENSE" .
find . -name __pycache__ -prune -exec rm -r {} +

entry() {
    if [ -d "$1" ]; then
        printf '{"name": "%s", "ftype": "dir", "chksum_type": null, "chksum_sha256": null, "format": 1}' "$1"
    else
        printf '{"name": "%s", "ftype": "file", "chksum_type": "sha256", "chksum_sha256": "%s", "format": 1}' \
            "$1" "$(sha256sum <"$1" | cut -d ' ' -f 1)"
    fi
}
value() { sed -n "s/^$1: //p" "$source/ansible/galaxy.yml" | sed -E 's/^\[(.*)\]$/["\1"]/; T text; s/, /", "/g; b; :text s/.*/"&"/'; }

mapfile -t paths < <(find . -mindepth 1 -printf '%P\n' | sort)
{
    printf '{"format": 1, "files": [\n%s' "$(entry .)"
    for path in "${paths[@]}"; do printf ',\n%s' "$(entry "$path")"; done
    printf '\n]}\n'
} >FILES.json
{
    printf '{"format": 1, "file_manifest_file": %s, "collection_info": {\n' "$(entry FILES.json)"
    for key in namespace name readme description repository authors license tags; do
        printf '"%s": %s,\n' $key "$(value $key)"
    done
    printf '"version": "%s", "dependencies": {}}}\n' "$version"
} >MANIFEST.json
tar --create --format=gnu --no-recursion --owner=0 --group=0 --numeric-owner --mode='a=rX,u+w' \
    --mtime="@${SOURCE_DATE_EPOCH:-0}" MANIFEST.json FILES.json "${paths[@]}" | gzip -9 -n >"$dist/nova_evac-ha-$version.tar.gz"
