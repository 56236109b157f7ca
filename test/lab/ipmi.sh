#!/bin/bash
# ipmi.sh NODE busy|silent SECONDS - a fault of the node's IPMI BMC (up.sh --ipmi), from now on
#   busy    it refuses new sessions, as one does whose sessions are all taken
#   silent  it does not answer
# A fault replaces the one before it, so 0 seconds end a fault.
# ipmi.sh NODE log panic|ierr|memory|boot [AGE_SECONDS] - adds an entry to the BMC's event log (SEL)
. "$(dirname "$0")/cluster/lib.sh"
[[ ${*:2} =~ ^((busy|silent)\ [0-9]+|log\ (panic|ierr|memory|boot)(\ [0-9]+)?)$ ]] ||
    die "usage: ipmi.sh NODE busy|silent SECONDS, or ipmi.sh NODE log panic|ierr|memory|boot [AGE_SECONDS]"
need "$1"
pid_alive "$DIR/ipmi.pid" || die "lab $LAB has no IPMI BMCs: up.sh --ipmi"
if [ "$2" = log ]; then
    echo "$((EPOCHSECONDS - ${4:-0})) $3" >>"$DIR/nodes/$1/bmc-log"
    exit
fi
f=$DIR/nodes/$1/ipmi-fault now=$EPOCHREALTIME
echo "$2 $((${now%[.,]*} + $3)).${now#*[.,]}" >"$f.tmp" && mv "$f.tmp" "$f"
