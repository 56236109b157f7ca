package history

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// All time limits on which the interpretation of Nova's records depends.
const (
	// arrivalsMargin is how long before the fencing an evacuation may be dated and still be verified. A process that has
	// just started may know only the clock of one nova-api, and that may be ahead of the one that dates the record. An
	// evacuation that really began so shortly before the fencing is worth verifying too.
	arrivalsMargin = time.Minute

	// clockTolerance is how far apart the clocks of two controllers may be and still count as equal.
	clockTolerance = 5 * time.Second

	// unlistedTaskMaxAge is the maximum age, at the start of a poll, of a rebuild task whose evacuation the poll does
	// not list. Nova sets the task before it creates the record, and a poll lists the records first
	// (nova/compute/api.py, evacuate).
	unlistedTaskMaxAge = 30 * time.Second

	// schedulerTimeout is the age at which the events of an evacuation are fetched if no destination has started it.
	// The conductor waits that long for the scheduler, and then gives up, which only an event shows.
	schedulerTimeout = timing.RPCResponseTimeout

	// redeliveryTimeout is how long to wait for a forced-down destination that has not started an evacuation. The RPC
	// message remains in the destination's queue. A cluster may power a fenced host on immediately, and its
	// nova-compute then consumes the message (seen on Nova 26.2). If the instance has been evacuated elsewhere by then,
	// both hosts rebuild it.
	//
	// At first the message may be in no queue: it was delivered just after the host lost power, or while its
	// nova-compute was stopping. RabbitMQ redelivers it once it has closed that connection. Another half minute lets
	// nova-compute consume it.
	//
	// timing.MaxBoot replaces this limit if the destination has been powered on by then. It consumes the message as soon
	// as it has booted and its nova-compute starts.
	redeliveryTimeout = timing.BrokerDisconnect + 30*time.Second

	// provenMessaging is how long heartbeats must have been steady before a request counts as dead. A late request can
	// arrive after the first new heartbeat (seen on Nova 26.2).
	provenMessaging = time.Minute

	// conductorTimeout is how long to wait for the conductor to process an evacuation whose destination is dead. A
	// frozen conductor executes its requests when it resumes (seen on Nova 26.2).
	conductorTimeout = 20 * time.Minute

	// sameSecondGrace is how long to wait for a destination that started an evacuation in the same second in which it
	// was fenced. Both timestamps are whole seconds, so their order is unknown.
	sameSecondGrace = time.Minute

	// minRebootTime is a lower bound on the time from a power cut until the machine's nova-compute consumes a message.
	minRebootTime = 10 * time.Second

	// hostUpdateTimeout is how long Nova may take from the end of a rebuild's task to the change of
	// the instance's host (nova/compute/manager.py, rebuild_instance).
	hostUpdateTimeout = 30 * time.Second

	// refencingWindow is how long before a fencing an evacuation may have begun and still explain the state of an
	// instance. A host that is fenced a second time was evacuated, or was being evacuated, not long before.
	refencingWindow = time.Hour

	// longestRebuild is how far before the fencing evacuation records are listed. An evacuation that was started
	// manually, or for an earlier fencing, may still be in progress.
	longestRebuild = 24 * time.Hour

	// keptOffTimeout replaces redeliveryTimeout for a destination that is kept off. It covers a power-on that was
	// decided just before the message was sent.
	keptOffTimeout = 5 * time.Second

	// MinOverdue and MaxOverdue limit History.OverdueAfter. MinOverdue is longer than redeliveryTimeout, so that a
	// queued message is not overdue, and lets Nova itself fail a rebuild that waits for Neutron.
	MinOverdue, MaxOverdue = timing.VIFPluggingTimeout + 30*time.Second, 20 * time.Minute
	// overdueFactor is how many times as long as the longest successful rebuild another one may take.
	overdueFactor = 3
)
