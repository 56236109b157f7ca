#!/usr/bin/env bash
# run.sh: verify the models with spin, and compare each result with results.txt.
# run.sh MODEL [OPTION...]: verify one model, and print its shortest counterexample.
set -euo pipefail
models=$(cd "$(dirname "$0")" && pwd)
for tool in spin gcc; do
    command -v $tool >/dev/null || { echo "run.sh: $tool is missing: apt-get install $tool" >&2; exit 1; }
done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

verify() {  # verify MODEL [OPTION...] sets result and states, and writes the file trace
    local model=$1.pml; shift
    rm -f ./*
    cp "$models/$model" .
    spin "${@/#/-D}" -a "$model" >&2
    gcc -w -DSAFETY -DBFS -DNOREDUCE -o pan pan.c
    ./pan -n -w22 >report
    states=$(awk '/states, stored/ { print $1 }' report)
    result=incomplete
    : >trace
    if [ -e "$model.trail" ]; then
        spin "${@/#/-D}" -t -T -B "$model" | sed '/^RESULT /q' >trace || :
        result=$(sed -n 's/^RESULT //p' trace)
    elif grep -q 'errors: 0$' report && ! grep -qi 'not completed\|too small\|out of memory' report; then
        result=safe
    fi
}

if [ $# -gt 0 ]; then
    verify "$@"
    cat trace
    echo "$result, $states states"
    exit
fi
rc=0
while read -r -a row; do
    verify "${row[0]}" "${row[@]:2}"
    printf '%-9s %-18s %9s states  %s\n' "${row[0]}" "$result" "$states" "${row[*]:2}"
    if [ "$result" != "${row[1]}" ]; then
        echo "FAIL: expected ${row[1]}"
        sed 's/^/    /' trace
        rc=1
    fi
done < <(grep '^[a-z]' "$models/results.txt")
exit $rc
