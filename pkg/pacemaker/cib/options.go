package cib

import (
	"slices"
	"strings"
	"time"
)

// Harm is the worst that a wrong value of a cluster option does.
type Harm int

// The kinds of harm.
const (
	// Depends means that the value alone does not say. It is judged together with the fence devices.
	Depends Harm = iota
	// Hinders means that the recovery works, but is slower or has less to rely on.
	Hinders
	// Endangers means that some failures are not recovered, or that a healthy host may be fenced.
	Endangers
	// Defeats means that no host is evacuated, or not safely.
	Defeats
)

// Option is a cluster option that matters to nova-evac.
type Option struct {
	// Name is its name before Pacemaker 3.0.2. See Config.OptionName.
	Name string
	// Want is a good value. IsWrong reports whether a value, or Pacemaker's default, does Harm.
	Want    string
	IsWrong func(value string) bool
	Harm    Harm
	// Effect says what a wrong value does, as a clause.
	Effect string
	// WhySet is why setup sets the option. It is empty if setup leaves the option to the operator, who has changed a
	// good default, probably for the sake of other resources.
	WhySet string
}

// minFencingTimeout is the time that a power device and the hook need together: a BMC takes up to 15 seconds, and the
// hook up to 5 seconds for Nova.
const minFencingTimeout = 30 * time.Second

// Options is the one table from which setup, check and the manual have the cluster options. TestEveryOptionIsJudged
// lists Pacemaker's other options, each with the reason why it is not here.
var Options = []Option{
	{"stonith-enabled", "true", isFalse, Defeats, "no host is fenced or evacuated",
		"only fenced hosts are evacuated"},
	{"stonith-action", "off", isNot("off"), Depends, "a fenced compute host boots during its evacuation",
		"a fenced compute host must stay off until its instances have moved; nova-evac then powers it on"},
	{"stonith-timeout", "60s", isShorterThan(minFencingTimeout), Endangers,
		"a fence device that takes longer counts as failed",
		"the fence device and the hook must both finish within this timeout"},
	{"concurrent-fencing", "true", isFalse, Hinders,
		"when two hosts fail together, the second is fenced about a minute later",
		"fence hosts that fail together concurrently; otherwise the second one waits for a minute"},
	{"load-threshold", "0%", isNot("0", "0%"), Hinders,
		"on a busy controller Pacemaker throttles itself, and fences one host at a time",
		"a busy cluster would otherwise fence one host at a time"},

	{"startup-fencing", "true", isFalse, Defeats, "Pacemaker assumes that a node is off if it has not seen it since " +
		"startup. Instances could run on two hosts (split brain)", ""},
	{"stop-all-resources", "false", IsTrue, Defeats, "no supervisor runs, and no compute host is monitored", ""},
	{"no-quorum-policy", "stop", func(value string) bool { return strings.EqualFold(value, "ignore") }, Endangers,
		"the partitions of a split cluster fence each other", ""},
	{"fence-remote-without-quorum", "false", IsTrue, Endangers,
		"a controller that is cut off from the others may power off healthy compute hosts", ""},
	// The step that schedules probes also fences a node whose connection is unrecoverable (pcmk__schedule_probes; seen
	// with crm_simulate 2.1.5 and 3.0.0).
	{"enable-startup-probes", "true", isFalse, Endangers,
		"Pacemaker does not fence a host that dies together with the controller of its connection", ""},
	// The interval is the upper limit of the timer for all expiries, and 0 stops it (controld_start_recheck_timer).
	{"cluster-recheck-interval", "15min", isShorterThan(time.Second), Endangers,
		"in an idle cluster no failure and no pause of a connection expires, so a host may stay unmonitored", ""},
	{"transition-delay", "0s", func(value string) bool { return !isShorterThan(time.Second)(value) }, Hinders,
		"every fencing and every attempt to connect to a host waits that long", ""},
	// See Parking.KeepParked in package cluster.
	{"dc-deadtime", "20s", isShorterThan(20 * time.Second), Hinders,
		"a cluster that starts may fence parked hosts, before nova-evac has told it of them", ""},
	{"stonith-max-attempts", "10", isFewerThan(10), Hinders,
		"after that many failed fencings of a host, Pacemaker waits for cluster-recheck-interval", ""},
	{"batch-limit", "0", isFewerThan(10), Hinders,
		"a fencing may wait for other actions, such as attempts to connect to hosts that are off", ""},
	{"node-health-strategy", "none", isNot("none"), Hinders,
		"a bad #health attribute can stop a controller's supervisor, or a compute host's health agent", ""},
	{"remove-after-stop", "false", IsTrue, Hinders,
		"Pacemaker erases the history of a stopped connection, which shows how its host has left", ""},
}

// propertyDefaults holds Pacemaker's defaults for cluster options, except those that are false or 0.
var propertyDefaults = map[string]string{
	"stonith-enabled": "true", "startup-fencing": "true", "symmetric-cluster": "true",
	"stonith-action": "reboot", "stonith-timeout": "60s", "no-quorum-policy": "stop", "load-threshold": "80%",
	"enable-startup-probes": "true", "start-failure-is-fatal": "true", "cluster-recheck-interval": "15min",
	"stonith-max-attempts": "10", "node-health-strategy": "none", "dc-deadtime": "20s",
}

func isFalse(value string) bool { return !IsTrue(value) }

func isNot(good ...string) func(string) bool {
	return func(value string) bool { return !slices.Contains(good, value) }
}

// isShorterThan also counts a value that is no duration.
func isShorterThan(minimum time.Duration) func(string) bool {
	return func(value string) bool {
		d, known := Duration(value)
		return !known || d < minimum
	}
}

// isFewerThan does not count 0, which leaves the number to Pacemaker.
func isFewerThan(minimum int) func(string) bool {
	return func(value string) bool {
		n := parseScore(value)
		return n > 0 && n < minimum
	}
}
