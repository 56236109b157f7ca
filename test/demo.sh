#!/usr/bin/env bash
# demo.sh [INSTANCES]: a compute host dies, and then the controller that evacuates it. The other controller finishes,
# and finds the two instances that do not work. The cloud is simulated, and the records are in a file.
set -u
cd "$(dirname "$0")/.."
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
say() { printf '\n\033[1m%s\033[0m\n' "$*"; }
fail() { tail -n 20 "$dir"/*.log >&2; echo "demo: FAILED: $*" >&2; exit 1; }
gone() { ! kill -0 "$1" 2>/dev/null; }
wait_for() {  # wait_for WHAT COMMAND...: the timeout is generous, for busy machines
    local end=$((SECONDS+120)) what=$1; shift
    until "$@"; do [ $SECONDS -lt $end ] || fail "timed out waiting for $what"; sleep 0.1; done
}

say "A simulated cloud: 4 compute hosts, with $n instances on compute-1."
bin/novasim --listen 127.0.0.1:0 --hosts compute-1,compute-2,compute-3,compute-4 \
    --instances compute-1=1:disk_locked --instances compute-1=1:port_unbound --instances "compute-1=$((n-2))" \
    --rebuild-time 3s --ready-file "$dir/url" >"$dir/novasim.log" 2>&1 & pids+=($!)
wait_for "the simulated cloud" test -s "$dir/url"
url=$(cat "$dir/url")
export OS_AUTH_URL=$url/v3 OS_USERNAME=admin OS_PASSWORD=secret OS_PROJECT_NAME=admin \
       OS_USER_DOMAIN_NAME=Default OS_PROJECT_DOMAIN_NAME=Default
unset OS_CLOUD
# http METHOD PATH [BODY]: prints the response's body, and fails unless the status is 200. Needs only bash.
http() {
    local addr=${url#http://} head status
    exec 3<>"/dev/tcp/${addr%:*}/${addr#*:}" || return 1
    printf '%s /control/%s HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s' "$1" "$2" "${#3}" "$3" >&3
    IFS= read -r status <&3
    while IFS= read -r head <&3 && [ "$head" != $'\r' ]; do :; done
    cat <&3; exec 3>&-
    case $status in *' 200 '*) ;; *) return 1;; esac
}

say "Two controllers, ctl1 and ctl2, run nova-evac."
declare -A supervisor
for node in ctl1 ctl2; do
    bin/nova-evac supervise --records "$dir/records" --node $node --state-dir "$dir/$node" \
        --max-in-flight 6 --api-timeout 10 --verify-timeout 5 >"$dir/$node.log" 2>&1 & supervisor[$node]=$!; pids+=($!); disown
    wait_for "the supervisor of $node" test -S "$dir/$node/supervisor.sock"
done

say "compute-1 fails, and its $n instances go down. Pacemaker fences it and notifies nova-evac."
http POST hosts/compute-1 '{"power":"off"}' >/dev/null
printf 'action=off\nplug=compute-1\nrecords=%s\nauth_url=%s\nusername=admin\npassword=secret\ntenant_name=admin\n' "$dir/records" "$OS_AUTH_URL" |
    bin/nova-evac fence || fail "the fence agent failed"

owner() { sed -n 's/.* owner=\([^ ]*\).*/\1/p' "$dir/records"; }
claimed() { [ -n "$(owner)" ]; }
wait_for "a claim" claimed
first=$(owner) other=ctl1; [ "$first" = ctl1 ] && other=ctl2
say "$first evacuates the instances to the other hosts. Live view: nova-evac status --watch"
bin/nova-evac status --watch --records "$dir/records" --state-dir "$dir/$first" & watch=$!; pids+=($watch); disown
wait_for "a third of the instances" http GET "wait?evacuated_at_least=$((n/3))&timeout=60s" "" >/dev/null
kill "$watch"; wait_for "the live view to exit" gone "$watch"

say "A third of them are running again. Now $first crashes in the middle of the evacuation."
kill -9 "${supervisor[$first]}"
died=$SECONDS
taken() { [ "$(owner)" = "$other" ]; }
wait_for "$other to take over" taken
say "$other took over from $first after $((SECONDS-died)) s, and resumes the evacuation."
timeout 300 bin/nova-evac host --records "$dir/records" --state-dir "$dir/$other" compute-1 || fail "the evacuation failed"

check=$(http GET check "") || exit 1
case $check in *'"breaches":[]'*) ;; *) fail "an invariant was violated: $check";; esac
case $check in *"\"evacuated\":$n"*) ;; *) fail "not all $n instances were evacuated: $check";; esac
say "All $n instances are ACTIVE in Nova. Each was evacuated exactly once, with no split brain."

say "ACTIVE does not mean working, so nova-evac checks each instance's ports, volumes and I/O: nova-evac status"
verified() {
    bin/nova-evac status --records "$dir/records" --state-dir "$dir/$other" >"$dir/status.log" 2>&1
    grep -q " $((n-2)) working, 2 need a look" "$dir/status.log"
}
wait_for "the verification" verified
grep -q 'Suspected: .*vm-1\b' "$dir/status.log" && grep -q 'Broken: .*vm-2\b' "$dir/status.log" ||
    fail "status does not name the two faulty instances"
bin/nova-evac status --records "$dir/records" --state-dir "$dir/$other"
say "Both injected faults were found: vm-1 has a locked disk, and vm-2 an unbound port."

page=$PWD/demo-report.html
bin/nova-evac report --records "$dir/records" --state-dir "$dir/$other" --output html compute-1 >"$page" ||
    fail "the report failed"
bin/nova-evac report --records "$dir/records" --state-dir "$dir/$other" compute-1 | sed '/^$/,$d'
say "Try next:"
cat <<END
  Open the timeline and its chart in a browser:   $page
  Break a real Pacemaker cluster, as root:        make lab-up
  Preview the evacuation of your own hosts:       nova-evac plan, on a controller (docs/installing.md)
END
