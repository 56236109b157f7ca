package main

import (
	"testing"
	"time"
)

func TestTimesOfAFencing(t *testing.T) {
	const log = `Dec 26 16:40:00.000 ctl3 pacemaker-controld  [103] (controld_execute_fence_action) notice: Requesting fencing (off) of node compute-2 | action=9
Dec 26 16:46:50.753 ctl3 pacemaker-controld  [103] (log_executor_event) error: Result of monitor operation for compute-2 on ctl3: Timed Out after 10s
Dec 26 16:46:51.005 ctl3 pacemaker-controld  [103] (controld_execute_fence_action) notice: Requesting fencing (off) of node compute-24 | action=36
Dec 26 16:46:51.105 ctl3 pacemaker-controld  [103] (controld_execute_fence_action) notice: Requesting fencing (off) of node compute-2 | action=37
Dec 26 16:46:51.261 ctl3 pacemaker-fenced    [99] (log_async_result) notice: Operation 'off' [691] targeting compute-2 using ipmi-compute-2 returned 0 | call 6
Dec 26 16:46:51.373 ctl3 pacemaker-based     [98] (cib_perform_op) info: ++   <nvpair id="nova-evac-host-compute-2" name="host-compute-2"/>
Dec 26 16:46:51.369 ctl1 pacemaker-based     [99] (cib_perform_op) info: ++   <nvpair id="nova-evac-host-compute-2" name="host-compute-2"/>
`
	const ms = time.Millisecond
	cut := time.Date(2026, 12, 26, 16, 46, 40, 0, time.Local)
	want := hostTimes{noticed: 10753 * ms, fencing: 11105 * ms, off: 11261 * ms, recorded: 11369 * ms}
	if got, err := timesOf(log, "compute-2", cut); err != nil || got != want {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := timesOf(log, "compute-24", cut); err == nil {
		t.Error("a host without a record has times")
	}
}
