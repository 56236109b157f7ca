#!/usr/bin/env bash
# demo.sh [INSTANCES]: a compute host dies, and then the controller that evacuates it. The other controller finishes,
# and finds the two instances that do not work. The cloud is simulated, and the records are in a file.
set -u
cd "$(dirname "$0")/.." || exit
n=${1:-24}
[ "$n" -ge 3 ] 2>/dev/null || { echo "demo: give at least 3 instances" >&2; exit 2; }
dir=$(mktemp -d) pids=()
cleanup() {
    for p in "${pids[@]}"; do kill -9 "$p" 2>/dev/null; done
    wait 2>/dev/null
    rm -rf "$dir"
}
trap cleanup EXIT
trap 'exit 130' INT TERM
bold='' plain=''
if [ -t 1 ] && [ -z "${NO_COLOR:-}" ] && [ "${TERM:-}" != dumb ]; then bold=$'\033[1m' plain=$'\033[0m'; fi
say() { echo; printf "$bold%s$plain\n" "$@"; }
quote() { fold -s -w 98 | sed 's/^ */  /; s/ *$//'; }  # indents nova-evac's output, within 100 columns
fail() { tail -n 20 "$dir"/*.log >&2; echo "demo: FAILED: $*" >&2; exit 1; }
patience=300  # seconds for one step: generous, for busy machines
wait_for() {  # wait_for WHAT COMMAND...
    local end=$((SECONDS+patience)) what=$1; shift
    until "$@"; do [ $SECONDS -lt $end ] || fail "timed out waiting for $what"; sleep 0.2; done
}

echo "A simulated cloud has 4 compute hosts. Two controllers, ctl1 and ctl2, run the real nova-evac."
bin/novasim --listen 127.0.0.1:0 --hosts compute-1,compute-2,compute-3,compute-4 \
    --instances compute-1=1:disk_locked --instances compute-1=1:port_unbound --instances "compute-1=$((n-2))" \
    --rebuild-time 2s --report-interval 2s --ready-file "$dir/url" >"$dir/novasim.log" 2>&1 & pids+=($!)
wait_for "the simulated cloud" test -s "$dir/url"
url=$(cat "$dir/url")
export OS_AUTH_URL=$url/v3 OS_USERNAME=admin OS_PASSWORD=secret OS_PROJECT_NAME=admin \
       OS_USER_DOMAIN_NAME=Default OS_PROJECT_DOMAIN_NAME=Default
unset OS_CLOUD
# http METHOD PATH BODY: prints the response's body, and fails unless the status is 200. Needs only bash.
http() {
    local addr=${url#http://} head status
    exec 3<>"/dev/tcp/${addr%:*}/${addr#*:}" || return 1
    printf '%s /control/%s HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s' "$1" "$2" "${#3}" "$3" >&3
    IFS= read -r status <&3
    while IFS= read -r head <&3 && [ "$head" != $'\r' ]; do :; done
    cat <&3; exec 3>&-
    case $status in *' 200 '*) ;; *) return 1;; esac
}

declare -A supervisor
for node in ctl1 ctl2; do
    bin/nova-evac supervise --records "$dir/records" --node $node --state-dir "$dir/$node" \
        --max-in-flight 6 --api-timeout 10 --verify-timeout 5 >"$dir/$node.log" 2>&1 & supervisor[$node]=$!; pids+=($!); disown
    wait_for "the supervisor of $node" test -S "$dir/$node/supervisor.sock"
done

# Rebuilds on compute-4 do not end before the crash. So the crash interrupts the evacuation, however late it comes.
http POST hosts/compute-4 '{"hang":true}' >/dev/null || fail "the simulated cloud does not answer"

say "1. compute-1 fails with $n instances, and is reported as fenced: nova-evac status --watch"
http POST hosts/compute-1 '{"power":"off"}' >/dev/null || fail "the simulated cloud does not answer"
printf '%s\n' action=off plug=compute-1 "records=$dir/records" "auth_url=$OS_AUTH_URL" username=admin password=secret \
    tenant_name=admin | bin/nova-evac fence >"$dir/fence.log" 2>&1 || fail "the fence agent failed"

claimed() { first=$(sed -n 's/.* owner=\([^ ]*\).*/\1/p' "$dir/records"); [ -n "$first" ]; }
wait_for "a claim" claimed
other=ctl1; [ "$first" = ctl1 ] && other=ctl2

# One live view runs through the crash. It asks the first supervisor, and after the crash reads only the records.
mkfifo "$dir/view"
bin/nova-evac status --watch --records "$dir/records" --state-dir "$dir/$first" >"$dir/view" & pids+=($!); disown
exec 4<"$dir/view"
line='' moved=0
follow() {  # shows the next line of the live view, without the verification, which step 4 shows
    local before=${line%% | *}
    IFS= read -r -t $patience line <&4 || fail "the live view has no news"
    [ "${line%% | *}" = "$before" ] || quote <<<"${line%% | *}"
    [[ $line =~ ([0-9]+)\ of\ $n\ instances ]] || return 0
    [ "${BASH_REMATCH[1]}" -ge "$moved" ] || fail "the live view's count has fallen"
    moved=${BASH_REMATCH[1]}
}
# Wait for no more than the first batch brings to compute-2 and compute-3.
until [ "$moved" -ge $((n < 12 ? 1 : 4)) ]; do follow; done

kill -9 "${supervisor[$first]}"
say "2. $first crashes in the middle of the evacuation (kill -9). $other takes over by itself." \
    "   It waits for $first's last requests to expire, and for heartbeats from the other hosts."
http POST hosts/compute-4 '{"hang":false}' >/dev/null || fail "the simulated cloud does not answer"
until [[ $line == 'compute-1: evacuated'* ]]; do follow; done

check=$(http GET check "") || fail "the simulated cloud does not answer"
[[ $check == *'"breaches":[]'* ]] || fail "an invariant was violated: $check"
[[ $check == *"\"evacuated\":$n,"* ]] || fail "not all $n instances were evacuated: $check"
accepted_from() { http GET requests "" | tr '{' '\n' | grep -c "(supervisor $1).*\"code\":200"; }
by_first=$(accepted_from "$first") by_other=$(accepted_from "$other")
[ $((by_first + by_other)) = "$n" ] || fail "Nova accepted $by_first and $by_other evacuations of $n instances"
say "3. Nova's own count: it accepted $by_first evacuations from $first, and $by_other from $other." \
    "   Each of the $n instances was evacuated exactly once, and none ever ran on two hosts."

say "4. ACTIVE does not mean working: the demo has locked vm-1's disk, and unbound vm-2's port." \
    "   nova-evac checks each instance's ports, volumes and I/O. From nova-evac status:"
on_other() { bin/nova-evac "$@" --records "$dir/records" --state-dir "$dir/$other"; }
verified() {
    on_other status >"$dir/status.log" 2>&1
    grep -q " $((n-2)) working, 2 need a look" "$dir/status.log" &&
        grep -q 'Suspected: vm-1 ' "$dir/status.log" && grep -q 'Broken: vm-2 ' "$dir/status.log"
}
wait_for "status to name the two faulty instances" verified
grep -E '^ +(Evacuated instances|Broken|Suspected):' "$dir/status.log" | quote

on_other report --output html compute-1 >demo-report.html || fail "the report failed"
say "Try next:"
cat <<END
  Open the timeline and its chart in a browser:  demo-report.html
  Break a real Pacemaker cluster, as root:       make lab-up
  Preview the evacuation of your own hosts:      nova-evac plan HOST (docs/installing.md)
END
