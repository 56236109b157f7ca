#!/bin/sh
# sources.sh ETC: prepares an image's build for installing packages. A file site.* beside this script replaces the
# sources in the directory ETC. It then fails if the packages of a source would not be verified: Kolla's published
# images keep such a mirror, and the container gets the passwords of the administrator and of all BMCs.
set -eu
etc=$1
for own in "${0%/*}"/site.*; do
    [ -e "$own" ] || continue
    rm -f "$etc"/apt/sources.list "$etc"/apt/sources.list.d/* "$etc"/yum.repos.d/*
    case $own in
    *.repo) install -m 0644 "$own" "$etc/yum.repos.d/";;
    *) install -m 0644 "$own" "$etc/apt/sources.list.d/";;
    esac
done

is_unverified() {
    case $1 in
    */apt/*) grep -Eiq '^[^#]*(trusted|allow-insecure|allow-weak)(=|:[[:space:]]*)"?(yes|true|on|with|enable|1)' "$1";;
    *) awk -F '[ \t]*=[ \t]*' '
        /^\[/ { section++ }
        tolower($2) ~ /^(0|no|false|off)/ { off[section, $1] = 1 }
        END { for (n = 1; n <= section; n++) if (off[n, "gpgcheck"] && !off[n, "enabled"]) exit 0; exit 1 }' "$1";;
    esac
}

status=0
for file in "$etc"/apt/sources.list "$etc"/apt/sources.list.d/*.list "$etc"/apt/sources.list.d/*.sources \
    "$etc"/yum.repos.d/*.repo "$etc"/dnf/dnf.conf; do
    if [ -e "$file" ] && is_unverified "$file"; then
        echo "unverified source: $file" >&2
        status=1
    fi
done
exit $status
