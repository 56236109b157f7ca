#!/bin/bash
# licenses.sh [BUILD-FLAG...]: print the licenses and notices of the modules that are compiled into nova-evac. Most of
# them must accompany a binary. It fails for a module without a license.
set -euo pipefail
shopt -s nullglob nocaseglob
cd "$(dirname "$0")/../../.."

modules=$(go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}' "$@" ./cmd/nova-evac |
    LC_ALL=C sort -u)
echo "nova-evac contains the following Go modules. It also contains Go's runtime and"
echo "standard library, which have the same license as golang.org/x/sys."
while read -r module version dir; do
    dir=${dir:-vendor/$module}
    licenses=("$dir"/{licen[cs]e,copying}*)
    [ ${#licenses[@]} != 0 ] || { echo "licenses.sh: $module has no license in $dir" >&2; exit 1; }
    for file in "${licenses[@]}" "$dir"/{notice,patents}*; do
        printf '\n======== %s %s: %s\n\n' "$module" "$version" "${file##*/}"
        cat "$file"
    done
done <<<"$modules"
