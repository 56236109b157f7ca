package cluster

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	// queryAttribute has the ID of the last query about a node, under KeyOf.
	queryAttribute Attribute = "nova-evac-power-query"
	// reportAttribute has that ID and a PowerStatus, once another controller has reached the node's devices.
	reportAttribute Attribute = "nova-evac-power-report"
	// queryNote changes with each query. An idle supervisor polls nothing, and only a change of the configuration wakes
	// those on all controllers.
	queryNote = "power-query"
	// relayInterval is the interval between the checks for a query, and for its report.
	relayInterval = time.Second
)

// PowerRelay has the supervisors of the other controllers ask a node's power devices. Pacemaker cuts the power from the
// controller on which the device runs, and has no way to query it from another one.
type PowerRelay struct {
	machine string
	values  func(Attribute, context.Context) (map[string]string, error)
	set     func(a Attribute, ctx context.Context, node, value string) error
	note    func(ctx context.Context, name, value string) error
	ask     func(ctx context.Context, node string) (PowerStatus, error)
}

// NewPowerRelay returns the relay of this controller.
func NewPowerRelay() PowerRelay {
	machine, _ := os.Hostname() // it only keeps a controller from repeating its own query
	return PowerRelay{machine, Attribute.Values, Attribute.Set, putNote, askPowerNow}
}

// Ask returns the first report of another controller, or PowerSilent when ctx ends.
func (r PowerRelay) Ask(ctx context.Context, node string) PowerStatus {
	id, sent := fmt.Sprint(time.Now().UnixNano(), "@", r.machine), false
	for ; ctx.Err() == nil; pauseRelay(ctx) { // it retries after any error
		if !sent {
			sent = r.set(queryAttribute, ctx, KeyOf(node), id) == nil && r.note(ctx, queryNote, id) == nil
			continue
		}
		reports, _ := r.values(reportAttribute, ctx)
		for _, status := range []PowerStatus{ReportedOn, ReportedOff} {
			if reports[KeyOf(node)] == encodeReport(id, status) {
				return status
			}
		}
	}
	return PowerSilent
}

// pauseRelay stands in for package loop, on which the pure packages that import this one must not depend.
func pauseRelay(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(relayInterval):
	}
}

func encodeReport(id string, status PowerStatus) string { return fmt.Sprintf("%s %d", id, status) }

// Serve answers the new queries of other controllers until ctx ends. changes is as for Attribute.Keep.
func (r PowerRelay) Serve(ctx context.Context, changes func() uint64) {
	var answers sync.WaitGroup
	defer answers.Wait()
	var known map[string]string
	var seen uint64
	for ; ctx.Err() == nil; pauseRelay(ctx) {
		count := changes()
		if known != nil && count == seen {
			continue
		}
		queries, err := r.values(queryAttribute, ctx)
		if err != nil {
			continue
		}
		for key, id := range queries {
			if known != nil && known[key] != id && !strings.HasSuffix(id, "@"+r.machine) {
				answers.Go(func() { r.answer(ctx, NodeOfKey(key), id) })
			}
		}
		known, seen = queries, count
	}
}

// answer publishes nothing after an error, which is how a controller says that it does not reach the devices.
func (r PowerRelay) answer(ctx context.Context, node, id string) {
	if status, _ := r.ask(ctx, node); status.IsReport() {
		_ = r.set(reportAttribute, ctx, KeyOf(node), encodeReport(id, status))
	}
}
