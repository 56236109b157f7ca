#!/usr/bin/env bash
# lint.sh: check the shell files with shellcheck, the Python files with flake8, and the types of
# those outside the tests with mypy. The files in lint-exempt.txt are older than these checks.
# ansible-lint checks the collection.
set -euo pipefail
cd "$(dirname "$0")/.."

shell=() python=() typed=()
while IFS= read -r file; do
    IFS= read -r -n 100 first <"$file" || :
    if [[ $file == *.sh || $file == *.bash || $first =~ ^#!.*[/\ ](ba|da)?sh( |$) ]]; then
        shell+=("$file")
    elif [[ $file == *.py || $first == '#!'*python* ]]; then
        python+=("$file")
        [[ $file == test/* || $file == */testdata/* || $file == ansible/* ]] || typed+=("$file")
    fi
done < <(  # not git ls-files: a source archive has no repository
    find . \( -name .git -o -path ./bin -o -path ./dist -o -path ./vendor \) -prune -o -type f -printf '%P\n' |
        grep -vxFf test/lint-exempt.txt | sort)

rc=0
check() {  # check TOOL ARGUMENT...
    if ! command -v "$1" >/dev/null; then
        echo "lint.sh: $1 is missing: apt-get install $1" >&2; rc=1
    else
        "$@" || rc=1
    fi
}
[ ${#shell[@]} = 0 ] || check shellcheck --external-sources --source-path=SCRIPTDIR "${shell[@]}"
[ ${#python[@]} = 0 ] || check flake8 --max-line-length=120 "${python[@]}"
# ansible-lint finds the roles and modules only in an installed collection, and must not download one.
collections=$(mktemp -d); trap 'rm -rf "$collections"' EXIT
mkdir -p "$collections/ansible_collections/nova_evac"
cp -RL ansible "$collections/ansible_collections/nova_evac/ha"
mypy=(mypy --strict --namespace-packages --no-error-summary --cache-dir="$collections/mypy")
MYPYPATH=$collections check "${mypy[@]}" --package ansible_collections.nova_evac.ha.plugins
for file in "${typed[@]}"; do check "${mypy[@]}" "$file"; done  # one at a time: mypy refuses two programs of one name
cd "$collections/ansible_collections/nova_evac/ha"
ANSIBLE_COLLECTIONS_PATH=$collections XDG_CACHE_HOME=$collections/cache LC_ALL=C.UTF-8 \
    check ansible-lint --offline --strict -q playbooks roles
exit $rc
