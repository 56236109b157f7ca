#!/bin/bash
# record.sh: how the real fence_compute and fence_evacuate (Debian's fence-agents) answer, against
# a simulated cloud: predecessors.txt, which TestItAnswersAsItsPredecessor compares with ours.
# Needs bin/novasim, python3-novaclient, python3-keystoneclient, curl and jq; no root.
set -euo pipefail
cd "$(dirname "$0")"
work=$(mktemp -d); cloud=
trap '[ -z "$cloud" ] || kill "$cloud"; rm -rf "$work"' EXIT
# Python 3.11 has no inspect.getargspec any more, and without it they fail in every call.
echo 'import inspect; inspect.getargspec = getattr(inspect, "getargspec", inspect.getfullargspec)' >"$work/sitecustomize.py"
printf '#!/bin/sh\nfor last; do :; done\necho "$last" >%s/attribute\n' "$work" >"$work/attrd_updater"; chmod +x "$work/attrd_updater"
ask() {  # ask AGENT PARAMETERS
    local agent=$1; shift
    printf '%s\n' "auth_url=$url/v3" login=admin passwd=secret tenant_name=admin "$@" |
        PATH=$work:$PATH PYTHONPATH=$work PYTHONDONTWRITEBYTECODE=1 timeout 45 /usr/bin/python3 "/usr/sbin/$agent" 2>/dev/null
}
while IFS='|' read -r name agent before parameters; do
    [ -n "$name" ] || continue
    ../../../../bin/novasim --listen 127.0.0.1:0 --hosts compute-1,compute-2 >"$work/url" & cloud=$!
    until [ -s "$work/url" ]; do sleep 0.1; done
    url=$(cat "$work/url"); rm -f "$work/attribute"
    [ -z "$before" ] || ask fence_compute action="$before" port=compute-1 >/dev/null
    code=0; out=$(ask "$agent" $parameters) || code=$?
    [ $code != 124 ] || code='none in 45 s'
    echo "== $name"
    echo "$agent|$before|$parameters"
    echo "exit $code"
    [ -z "$out" ] || sed 's/^/> /' <<<"$out"
    curl -s --noproxy '*' "$url/control/state" | jq -r '.hosts[0] | "compute-1 is \(.status), forced_down \(.forced_down)"'
    kill "$cloud"; wait "$cloud" 2>/dev/null || :; cloud=; : >"$work/url"
done <<'CASES' >predecessors.txt
off of a host|fence_compute||action=off port=compute-1
off by its full name|fence_compute||action=off port=compute-1.example.org domain=example.org
off again|fence_compute|off|action=off port=compute-1
off with Keystone away|fence_compute||action=off port=compute-1 auth_url=http://127.0.0.1:9/v3
off of a host that Nova does not know|fence_compute||action=off port=nowhere
off of no host|fence_compute||action=off
off with record_only=1|fence_compute||action=off port=compute-1 record_only=1
off with record_only=2|fence_compute||action=off port=compute-1 record_only=2
reboot|fence_compute||action=reboot port=compute-1
status of a host that is up|fence_compute||action=status port=compute-1
status of a host that was fenced|fence_compute|off|action=status port=compute-1
status of a host that Nova does not know|fence_compute||action=status port=nowhere
monitor|fence_compute||action=monitor
monitor with Keystone away|fence_compute||action=monitor auth_url=http://127.0.0.1:9/v3
list|fence_compute||action=list
list-status|fence_compute||action=list-status
validate-all|fence_compute||action=validate-all port=compute-1
an unknown action|fence_compute||action=dance port=compute-1
on of a host that was never fenced|fence_compute||action=on port=compute-1
evacuate a host that is up|fence_evacuate||action=off port=compute-1
evacuate a host that was fenced|fence_evacuate|off|action=off port=compute-1
let a host in|fence_evacuate|off|action=on port=compute-1
CASES
