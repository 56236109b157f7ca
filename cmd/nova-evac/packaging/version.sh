#!/bin/sh
# version.sh: the version of this tree. ../VERSION says 0.1.0 in that release's tree, and 0.1.0+dev in
# later ones; tags do not matter. A later or modified tree names its commit, so that the newer one is
# the newer package: 0.1.0+20260301030000.0123abcd4567. Without git it is 0.1.0+0.unknown, which dpkg
# and rpm both sort between the two. versionOf in ../version.go does the same for 'go install'.
#
# version.sh VERSION SECONDS: the packages' version for one that a packager gives, such as what
# `git describe` says. v1.2.3-rc1 is 1.2.3~rc1, before 1.2.3; five commits after v1.2.3 is
# 1.2.3+5.g0123abc; a mere commit is older than every release. No hyphen may stay: it parts version
# and release.
set -eu
if [ $# = 2 ]; then
    case $1 in
    v[0-9]*|[0-9]*.*) echo "${1#v}" | sed -E 's/-([0-9]+-g[0-9a-f]+(-dirty)?|dirty)$/+\1/; s/^([^-+]*)-/\1~/; s/-/./g';;
    *) echo "0~$(date -u -d "@${2:-0}" +%Y%m%d%H%M%S).$1" | sed 's/-/./g';;
    esac
    exit
fi
cd "$(dirname "$0")/.."
tree=$(cat VERSION)
release=${tree%+dev}
build=0.unknown dirty=
if [ -e ../../.git ] && commit=$(git rev-parse --verify --short=12 HEAD); then
    [ -z "$(git status --porcelain --untracked-files=no)" ] || dirty=.dirty
    build=$(TZ=UTC git log -1 --format=%cd --date=format-local:%Y%m%d%H%M%S).$commit$dirty
fi
if [ "$tree" = "$release" ] && [ -z "$dirty" ]; then
    echo "$release"
else
    echo "$release+$build"
fi
