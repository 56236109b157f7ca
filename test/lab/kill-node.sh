#!/bin/bash
# kill-node.sh NODE [crash|power|unplug|replug|freeze|thaw|hang|panic]
#   crash  (default) kill -9 the node's init: every process of it dies at once,
#          its network namespace (addresses!) stays until it is fenced
#   power  power cut: cable first, then the same, then the addresses are gone
#   unplug / replug  the cable only: the node runs on, isolated
#   freeze / thaw    SIGSTOP / SIGCONT every process of the node
#   hang   unplug and freeze: it is silent with its power on, as after a kernel panic. novasim ends its heartbeats
#   panic  a real kernel panic of an emulated machine. Any other node hangs, and its BMC logs a panic (up.sh --ipmi)
. "$(dirname "$0")/cluster/lib.sh"
n=${1:?usage: kill-node.sh NODE [mode]}
need "$n"
# One process finds them: a node that hangs must stop before it notices that its cable is out.
all() { local p; p=$(node_pid "$n") || die "$n is not running"; pgrep --ns "$p" --nslist pid; }
panics() { grep -c 'Kernel panic' "$DIR/nodes/$n/kernel.log"; }
panics_exceed() { [ "$(panics)" -gt "$1" ]; }
# novasim sends the heartbeats for an emulated machine's nova-compute, and has to be told of the cable.
runs_compute() { is_emulated "$n" && "$LABDIR/exec.sh" "$n" systemctl --quiet is-active nova-compute 2>/dev/null; }
case ${2:-crash} in
crash)  power_lock "$n"; node_kill "$n" && cloud_power off "$n" 9>&-;;
power)  "$LABDIR/power.sh" off "$n";;
unplug) link_set "$n" down && if is_emulated "$n"; then novasim_host "$n" '{"compute":"kill"}'; fi;;
replug) link_set "$n" up && if runs_compute; then novasim_host "$n" '{"compute":"start"}'; fi;;
panic)  if ! is_emulated "$n"; then "$LABDIR/ipmi.sh" "$n" log panic && exec "$0" "$n" hang; exit; fi
        before=$(panics)
        # Not through exec.sh: this command must have no way to reach a node that shares our kernel. It never answers.
        "$LABDIR/kernel/exec.py" "$DIR/nodes/$n/agent" sh -c 'echo c >/proc/sysrq-trigger' >/dev/null 2>&1 &
        wait_for 60 panics_exceed "$before" || die "the kernel of $n has not panicked"
        cloud_power off "$n";;
freeze) pids=$(all) || exit 1; for p in $pids; do kill -STOP "$p" 2>/dev/null; done; true;;
hang)   if [[ $n = compute-* && $(cloud) = novasim ]]; then novasim_host "$n" '{"compute":"kill"}' || exit; fi
        link_set "$n" down && exec "$0" "$n" freeze;;
thaw)   pids=$(all) || exit 1; for p in $pids; do kill -CONT "$p" 2>/dev/null; done; true;;
*) die "unknown mode $2";;
esac
