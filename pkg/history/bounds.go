package history

import "time"

// The time bounds on which the meaning of Nova's records rests. There are no others.
const (
	// clockMargin is what whole seconds lose: those of Nova's created_at, of
	// the Date header that tells the skew, and of since in nova-evac's record.
	clockMargin = 3 * time.Second

	// clockTolerance is how far apart the clocks of two controllers may be and still count as equal.
	clockTolerance = 5 * time.Second

	// unlistedTaskMaxAge is how old a rebuild's task may be at the start of a look that
	// does not list the evacuation. Nova sets the task, then makes the record,
	// and the look lists the records first (nova/compute/api.py, evacuate).
	unlistedTaskMaxAge = 30 * time.Second

	// schedulerTimeout is the age at which the events of an evacuation are asked for if no
	// destination has taken it. The conductor waits that long for the scheduler
	// (rpc_response_timeout, by default a minute). Then it gives up, and only an event says so.
	schedulerTimeout = time.Minute

	// redeliveryTimeout is how long an evacuation is left to a destination that is forced down and has not taken it. The
	// message waits in the destination's queue. A cluster may power a fenced host on at once, and its nova-compute
	// takes the message (seen on Nova 26.2). If the instance was sent elsewhere by then, both hosts rebuild it.
	//
	// At first, a message may be in no queue: it came when the host had just lost its power, or while
	// its nova-compute was stopping. RabbitMQ delivers it again when it has heard nothing on that
	// connection for three intervals of a minute, at most (rabbit_heartbeat.erl; oslo.messaging,
	// heartbeat_timeout_threshold). Half a minute more is for nova-compute to take it.
	redeliveryTimeout = 210 * time.Second

	// bootTimeout replaces redeliveryTimeout if the destination is on again by then. The
	// destination boots, and takes the message as soon as its nova-compute starts.
	bootTimeout = 15 * time.Minute

	// conductorTimeout is how long an evacuation is left to the conductor although its destination is
	// dead. A conductor that was frozen carries out its requests when it goes on (seen on Nova 26.2).
	conductorTimeout = 20 * time.Minute

	// sameSecondGrace is how long an evacuation is left to a destination that took it in the second
	// of its own fencing. Both stamps are whole seconds, so they do not tell which came first.
	sameSecondGrace = time.Minute

	// minRebootTime is less than a machine takes from the cut of its power until its nova-compute
	// takes a message.
	minRebootTime = 10 * time.Second

	// hostUpdateTimeout is how long Nova may take from the end of a rebuild's task to the change of
	// the instance's host (nova/compute/manager.py, rebuild_instance).
	hostUpdateTimeout = 30 * time.Second

	// serviceDownTime is how long the scheduler may still choose a host that has fallen silent:
	// Nova's service_down_time, by default a minute, and some more.
	serviceDownTime = 90 * time.Second

	// refencingWindow is how long before a fencing an evacuation may have begun and still explain the state of an
	// instance. A host that is fenced a second time was evacuated, or was being evacuated, not long before.
	refencingWindow = time.Hour

	// longestRebuild is how far before the fencing evacuations are asked for. An evacuation
	// that was begun by hand, or for an earlier fencing, may still be under way.
	longestRebuild = 24 * time.Hour

	// RebuildOverdue is the age from which a rebuild is named, with what an operator can do about it. If the
	// nova-compute of its destination was restarted, Nova shows the rebuild for ever. Nothing in Nova's API
	// tells it from one that copies a big disk. So little is decided by it: later tiers stop waiting for the
	// instance, and an operator's reset counts as the end of an evacuation that no destination has taken.
	RebuildOverdue = 20 * time.Minute
)
