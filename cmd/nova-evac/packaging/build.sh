#!/bin/bash
# build.sh DIRECTORY: the Debian and RPM packages of bin/nova-evac, and the Ansible collection. `make packages` calls it,
# with VERSION, SOURCE_DATE_EPOCH, STAMP and TAGS in the environment.
set -euo pipefail
[ $# = 1 ] || { sed -n '2,3s/^# //p' "$0" >&2; exit 2; }
mkdir -p "$1"; dist=$(cd "$1" && pwd)
cd "$(dirname "$0")"
source=../../..
PAGES=$(mktemp -d); trap 'rm -rf "$PAGES"' EXIT
BIN=$source/bin
GOARCH=$(go env GOARCH)
export PAGES BIN GOARCH SOURCE_DATE_EPOCH PACKAGE_VERSION

PACKAGE_VERSION=$(./version.sh "$VERSION" "$SOURCE_DATE_EPOCH")

# The pages are written on this machine, also where the binary is for another one.
(cd $source && GOOS='' GOARCH='' CGO_ENABLED=0 \
    go run -trimpath -buildvcs=false -ldflags "$STAMP" ./cmd/nova-evac documentation "$PAGES")
cp $source/CHANGELOG.md "$PAGES/changelog"
# The pages' links lead to what is installed beside them, and else to the project's home.
home=https://github.com/nova-evac/nova-evac/blob/HEAD
mkdir -p "$PAGES/docs/reference" "$PAGES/docs/runbooks"
for page in "$source"/docs/{,reference/,runbooks/}*.md; do
    up=; case $page in */reference/*|*/runbooks/*) up=../;; esac
    sed -E "s#\]\($up\.\./crm-examples#](${up}examples#g; s#\]\($up\.\./#]($home/#g; s#\]\(${up}dev/#]($home/docs/dev/#g; s#\]\(([a-z/-]+\.png)#]($home/docs/\1#g" \
        "$page" >"$PAGES/docs/${page#"$source"/docs/}"
done
sed -E "s#\]\(([^):\#][^):]*)\)#]($home/\1)#g" $source/README.md >"$PAGES/README.md"
./licenses.sh -tags "$TAGS" >"$PAGES/third-party-licenses"
gzip -9 -n "$PAGES"/*.[1-9] "$PAGES/changelog"
sed 's/^package=.*/package=nova-evac-compat/' refuse-removal.sh >"$PAGES/refuse-compat-removal.sh"

# nfpm is of the module here, so that nova-evac's own stays small.
nfpm=$PAGES/nfpm
GOOS='' GOARCH='' GOFLAGS='' CGO_ENABLED=0 go build -o "$nfpm" github.com/goreleaser/nfpm/v2/cmd/nfpm
for package in common controller compute compat; do
    for format in deb rpm; do
        # nfpm expands no variable in the path of a script.
        sed "s#\${PAGES}#$PAGES#g" $package.yaml | "$nfpm" package --config - --packager $format --target "$dist/"
    done
done

./collection.sh "$dist"

# The list covers every package in the directory, so that builds for several architectures can share one.
cd "$dist"
LC_ALL=C
sha256sum -- *.deb *.rpm *.tar.gz >SHA256SUMS
