#!/usr/bin/env bash
# run.sh [guests|all]: what `make test` runs before each submission, `make test-guests` and
# `make test-all`. As root it installs what it needs and leaves nothing out; otherwise it says what
# it left out. With CI=true nothing may be. With RESUME=yes, `all` does not repeat what has passed
# on this commit. `make test` prints only the logs of the parts that fail; the others print all
# logs, which have the labs' figures.
set -u
cd "$(dirname "$0")/.."
all= guests=
case ${1:-} in all) all=1;; guests) guests=1;; '') ;; *) echo "usage: run.sh [guests|all]" >&2; exit 2;; esac
export NOVA_EVAC_TESTS=all  # see test/suite
export NOVA_EVAC_LAB=${NOVA_EVAC_LAB:-$(($$ % 100000))}  # others may run these tests beside us
passed=0 failed=0 skipped=0 left=() why=()
part_log=$(mktemp)
part() {  # part NAME COMMAND...
    local name=$1 t=$SECONDS took= reason=; shift
    printf '== %s: ' "$name"
    if "$@" >"$part_log" 2>&1; then
        passed=$((passed+1))
        echo "passed in ${took:-$((SECONDS-t))} s"
        [ -z "$all$guests" ] || cat "$part_log"
    else
        failed=$((failed+1))
        why+=("failed: $name${reason:+$'\n'$reason}")
        echo "FAILED after ${took:-$((SECONDS-t))} s"
        cat "$part_log"
    fi
}
leave() { skipped=$((skipped+1)); left+=("$1"); [ "${CI:-}" != true ] || failed=$((failed+1)); }

formatted() { reason=$(gofmt -l .); [ -z "$reason" ]; }
static() { readelf -d bin/nova-evac | grep -q "no dynamic section"; }

declare -A log=() pid=() begun=() stamp=()
trap 'rm -f "$part_log" "${log[@]}" "${log[@]/%/.passed}"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP
mortal="setpriv --pdeathsig TERM"  # it ends with whoever began it, in whatever way that ends
stamps=  # the directory that notes what has passed on this commit; none if the checkout differs from it
if [ -n "$all" ] && changes=$(git status --porcelain 2>/dev/null) && [ -z "$changes" ]; then
    stamps=$(git rev-parse --git-common-dir)/test-all/$(git rev-parse HEAD)-$(id -u)
    [ "${RESUME:-}" = yes ] || rm -rf "$stamps"
    mkdir -p "$stamps"
fi
begin() {  # begin NAME COMMAND...: outcome NAME waits for it, and prints what it said
    local name=$1; shift
    log[$name]=${log[$name]:-$(mktemp)} begun[$name]=$EPOCHSECONDS
    stamp[$name]=${log[$name]}.passed; rm -f "${stamp[$name]}"
    if [ -n "$stamps" ]; then
        stamp[$name]=$stamps/$name  # a lab's command has this run's name in it, and differs each time
        [ "$name" != tended ] || stamp[$name]+=-$(sha256sum <<<"$*" | cut -c1-16)
    fi
    if [ -s "${stamp[$name]}" ]; then set -- cat "${stamp[$name]}"
    else set -- bash -c '"$@" && date "+not repeated: it passed on this commit on %F at %R" >"$0"' "${stamp[$name]}" $mortal "$@"; fi
    $mortal setsid "$@" >"${log[$name]}" 2>&1 & pid[$name]=$!
}
idle_ticks() { awk '$1 == "cpu" { print $5 }' /proc/stat; }  # in hundredths of a second
has_capacity() {  # for another lab: fewer than two run, or the CPUs are idle for a fifth of ten seconds
    local before
    [ "$(jobs -rp | wc -l)" -ge 2 ] || return 0
    before=$(idle_ticks)
    sleep 10 & wait $!
    [ $(($(idle_ticks)-before)) -ge $((200*$(nproc))) ] && [ "$(jobs -rp | wc -l)" -lt 6 ]  # each takes gigabytes
}
lab() {  # begin, as soon as there is capacity: labs that compete for the CPUs take longer together
    [ -n "$stamps" -a -s "$stamps/$1" ] || until has_capacity; do :; done
    begin "$@"
}
outcome() {  # it sets took and reason, for part
    # The stamp tells the result: bash forgets a child's exit status when the process ids wrap around.
    wait "${pid[$1]}" 2>/dev/null
    cat "${log[$1]}"; took=$(($(stat -c %Y "${log[$1]}")-begun[$1]))
    [ ! -s "${stamp[$1]}" ] || return 0
    reason=$(awk -f test/failures.awk "${log[$1]}" | cut -c1-300)
    reason=${reason:-$(tail -n 5 "${log[$1]}")}
    return 1
}
tended() {  # a signal to this script is heard at once
    local rc=0
    begin tended "$@"; outcome tended || rc=$?
    took=  # part knows better: a command that says nothing leaves no time
    return $rc
}
summary() {
    [ ${#why[@]} = 0 ] || printf '%s\n' "${why[@]}"
    for l in "${left[@]+"${left[@]}"}"; do echo "left out: $l"; done
    echo "$passed passed, $failed failed, $skipped skipped"
    [ $failed = 0 ]
}

# Go's cache keeps packages apart by their flags. With those of `make build`, each is compiled once.
own_flags=$(go env GOFLAGS)
export GOFLAGS="$own_flags -trimpath"
root=; [ "$(id -u)" != 0 ] || root=1
e2e=(go test -vet=off -exec "$mortal" -count=1 -parallel 16 -timeout 3h -v ./test/e2e)  # tests that wait for their turn count, too
site=(go test -exec "$mortal" -count=1 -timeout 2h -v ./test/site)
# What would hurt most if it broke. Only the power cut has the real Nova, and real guests: a Nova costs minutes of CPU.
takeover='^(agents|the_owner.s_controller)' power_cut='^a_host_loses_its_power'
labs=()
own_lab() {  # own_lab NAME COMMAND...: begin it in a lab of its own, unless it has begun
    local name=$1; shift
    [ -z "${pid[$name]:-}" ] || return 0
    # Seven characters: a lab's name has twelve at most, and "_nova" may follow.
    lab "$name" env NOVA_EVAC_LAB="$(printf '%.5s%02x' "$NOVA_EVAC_LAB" ${#labs[@]})" "$@"
    labs+=("$name")
}
begin_tests() { local name; for name; do own_lab "$name" "${e2e[@]}" -run "^$name\$"; done; }
begin_site_tests() { local name; for name; do own_lab "site-$name" "${site[@]}" -run "^$name\$"; done; }
tests_of() { go test -list '^Test' "$1" | grep '^Test'; }
await_tests() { local name; for name in "${labs[@]}"; do part "on the lab: $name" outcome "$name"; done; }
if [ -n "$guests" ]; then
    [ -n "$root" ] || { echo "real guests need root" >&2; exit 1; }
    part "install what real guests need" test/lab/guests/install.sh ceph ovn
    begin_tests TestGuestsOnCeph TestGuestsLoseTheirStorage TestGuestsOnLibvirt TestDrainOnCeph TestDrainOnLocalDisks
    await_tests; summary; exit
fi
# The race detector is the one thing that needs cgo and a C compiler. Each test has one CPU:
# with two, the detector itself (Go 1.26.8, "CHECK failed: tsan_rtl.cpp:346") ends a third of
# the runs of ./pkg/supervisor, also where nothing of ours is wrong.
roomy=(env GOGC=400)  # by default, the compiler, the linters and the simulations collect small heaps all the time
race=("${roomy[@]}" CGO_ENABLED=1 go test -vet=off -p 4 -parallel 8 -timeout 3h -race -exec "$mortal env GOMAXPROCS=1")  # many of them wait, and labs take the CPUs
plain=("${roomy[@]}" go test -vet=off -p 4 -parallel 8 -timeout 40m -exec "$mortal")
units=$(go list ./...) || exit 1
units=$(grep -vE '/(pkg/broker|test/(chaos|e2e|packages|site|upgrade))$' <<<"$units")  # these have parts of their own
# Where goroutines meet. The supervisor's tests run the engine and the other loops, too. Its other files and its long
# tests simulate hours of the same loops. They run without the race detector, except in `all`.
meet='/pkg/(cib|control|instancemonitor|nova)$'
meetings=$(sed -nE 's/^func ((Test|Fuzz|Example)\w*)\(.*/\1/p' pkg/{cib,control,instancemonitor,nova}/*_test.go \
    pkg/supervisor/{census,commands,control,dead_destinations,fencing,gate,guard,guests,host_power,lost_hosts}_test.go \
    pkg/supervisor/{lost_requests,maintenance,names,notifications,owner,power,probes,queues,record_cache}_test.go \
    pkg/supervisor/{remaining_instances,returning,shared_query,supervisor,sweep,watch}_test.go) || exit 1
long='^Test(ANightWithoutQuorumIsAFewLinesOfLog|AnOperatorsResumeEndsWhenTheHostBootsOnceMore)$'

# The longest labs, which mostly wait, and the tests of the packages run while all else does.
[ -z "$root" ] || part "install what the tests need" test/lab/install.sh chromium fonts-dejavu-core shellcheck flake8 mypy ansible-lint ${all:+spin}
[ -z "$root" ] || part "install what real guests need" test/lab/guests/install.sh ${all:+ceph ovn}
[ -z "$root" ] || [ -z "$all" ] || part "build the image of the emulated machines" tended test/lab/kernel/image.sh
# Go commands that start together do not wait for each other: each would compile the same packages.
part "compile" tended "${roomy[@]}" go list -export -test -f '{{""}}' ./...
# Before all else: beside the other tests, its RabbitMQ does not start within five minutes.
if [ -n "$all" ] && command -v gcc >/dev/null; then broker=("${race[@]}"); else broker=("${plain[@]}"); fi
part "the purge of queues on a real RabbitMQ cluster" tended "${broker[@]}" ./pkg/broker
if [ -n "$root" ] && [ -n "$all" ]; then
    begin_tests TestClusterWithRealNova TestBadDays
elif [ -n "$root" ]; then
    lab main "${e2e[@]}" -run "TestClusterWithSimulatedCloud/$takeover"
    lab libvirt "${e2e[@]}" -run "^TestGuestsOnLibvirt\$/$power_cut"
fi
command -v chromium >/dev/null || leave "the report's page in a browser: there is no chromium"
if ! command -v gcc >/dev/null; then leave "the race detector: there is no gcc"; race=("${plain[@]}"); fi
if [ -n "$all" ]; then begin units "${race[@]}" $units
else
    begin units "${plain[@]}" $(grep -vE "$meet" <<<"$units")
    begin meet "${race[@]}" -run "^(${meetings//$'\n'/|})\$" -skip "$long" $(grep -E "$meet" <<<"$units") ./pkg/supervisor
fi
part "gofmt" formatted
part "go.mod is tidy" tended go mod tidy -diff
part "go vet" tended "${roomy[@]}" go vet ./...
# `go tool` would ignore -trimpath.
part "staticcheck" tended "${roomy[@]}" go run honnef.co/go/tools/cmd/staticcheck ./...
if command -v shellcheck flake8 mypy ansible-lint | wc -l | grep -qx 4; then part "shell, Python and Ansible files" tended test/lint.sh
else leave "the shell, Python and Ansible files: there is no shellcheck, flake8, mypy or ansible-lint"; fi
if command -v readelf >/dev/null; then part "one static binary" static
else leave "whether the binary is static: there is no readelf"; fi
# Only `all` tests the simulation itself: that it finds the harm when a guard is off, and that it replays. The seed of
# each guard runs here too, with the guard on, and adds to the random schedules.
schedules=(-short -seeds 25 -skip 'Replays?Exactly|Finds?TheViolation')
[ -z "$all" ] || schedules=(-seeds 100 -skip TestASeedReplaysExactly)
part "simulation" tended "${plain[@]}" ./test/chaos "${schedules[@]}"
[ -z "$all" ] || part "schedules replay exactly" tended "${plain[@]}" ./test/chaos -seeds 50 -run TestASeedReplaysExactly
part "demo" tended make --no-print-directory demo
part "unit tests" outcome units

if [ -z "$all" ]; then
    part "unit tests where goroutines meet, with the race detector" outcome meet
    if [ -n "$root" ]; then
        part "the main job with real guests" outcome libvirt
        part "the agents and a takeover with the real Pacemaker" outcome main
    else
        leave "the real Pacemaker, the real Nova and real guests: they need root"
    fi
else
    part "some schedules, with the race detector" tended "${race[@]}" -run 'TestChaos$' ./test/chaos -seeds 20
    part "the Ansible collection, with its slow tests" tended "${plain[@]}" ./test/collection -slow
    if command -v spin gcc | wc -l | grep -qx 2; then part "the models" tended test/models/run.sh
    else leave "the models: there is no spin or gcc"; fi
    if git cat-file -e be46dcd^{commit} 2>/dev/null && git cat-file -e 2cb2d71^{commit} 2>/dev/null; then
        part "older versions beside this one" tended go test -exec "$mortal" -count=1 -parallel 16 -timeout 40m ./test/upgrade
    else
        leave "older versions beside this one: the repository does not have their commits, 'git fetch --unshallow' gets them"
    fi
    if command -v dpkg-deb rpm man | wc -l | grep -qx 3; then
        # The Makefile alone has to make the build reproducible.
        part "packages" tended env GOFLAGS="$own_flags" go test -exec "$mortal" -count=1 -timeout 40m -v ./test/packages
        [ -n "$root" ] || leave "the packages in a clean Debian 12 and 13: they need root"
    else
        leave "the packages: there is no dpkg-deb, rpm or man"
    fi
fi
if [ -n "$all" ] && [ -n "$root" ]; then
    tests=$(tests_of ./test/e2e) && site_tests=$(tests_of ./test/site) || exit 1
    # The longest ones come first.
    begin_tests TestKernelPanics TestKernelOfRemoteNodeWithSBD
    begin_tests TestNetworkFailures TestSilentHostsThatAreDead
    begin_tests TestStorageNetworkExample TestHostThatDoesNotBoot TestGuestsOnCeph TestClusterWithSimulatedCloud TestGuestsOnLibvirt TestSeveralFailures
    begin_site_tests TestHostsGoAway TestSite TestOperations $site_tests
    own_lab site-TestAnsibleUnderKolla-docker "${site[@]}" -run '^TestAnsibleUnderKolla$' -engine docker
    # check is tested in TestPatching, TestBMC, TestRole and TestPlanComesTrue.
    lab setup-13 test/lanes/run.sh trixie -test.run '^Test(Setup|Patience|Unfenced|Patching|BMC|Role|PlanComesTrue)$'
    lab network-13 test/lanes/run.sh trixie -test.run '^TestNetworkFailures$'
    lab conformance-13 test/lanes/run.sh trixie -test.run '^TestConformance'
    lab main-13 test/lanes/run.sh trixie -test.run "TestClusterWithRealNova/($takeover|$power_cut|^pcs_makes)"
    lab plane-13 test/lanes/run.sh trixie -test.run '^TestControlPlaneFails$/^(hyperconverged|together)$'
    begin_tests $tests
    await_tests
    part "Debian 13: the conformance suite on Nova 31" outcome conformance-13
    part "Debian 13: the main job with Pacemaker 3 and Nova 31" outcome main-13
    part "Debian 13: a controller takes its part of Nova with it" outcome plane-13
    part "Debian 13: network failures" outcome network-13
    part "Debian 13: setup, check, the grace period and failed fencing" outcome setup-13
elif [ -n "$all" ]; then
    leave "the real cluster, the real Nova, real guests, emulated machines, and Debian 13: they need root"
fi

summary
