package daemon

import (
	"cmp"
	"context"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

const (
	// detectionDelay is the time between a new record and the query for its host's failure. The first evacuation requests
	// are out by then, and hosts that fail together share one query. Pacemaker keeps the failure for about a minute.
	detectionDelay = 5 * time.Second
	// maxPendingDetections exceeds the number of hosts in a cluster.
	maxPendingDetections = 1024
)

// detections journals when each fenced or reset host had failed, before Pacemaker forgets it. Only reports use the result.
type detections struct {
	pending chan event.Event
	read    func(context.Context) (cluster.FailureHistory, error)
	emit    func(fenced event.Event, f cluster.Failure)
	// verdicts and emitWait are the same for the wait of a fence agent.
	verdicts func(context.Context) (map[string]sparing.Verdict, error)
	emitWait func(fenced event.Event, since time.Time)
	log      *logrus.Entry
}

func newDetections(observer *event.Observer, log *logrus.Entry) detections {
	return detections{
		pending: make(chan event.Event, maxPendingDetections), log: log,
		read: cluster.ReadFailureHistory, emit: observer.OnFailure, verdicts: sparing.ReadVerdicts,
		emitWait: observer.OnWait,
	}
}

// observe is an event sink, and never blocks. It ignores a repeated fencing, whose report begins at that fencing.
func (d detections) observe(e event.Event) {
	isFirstFencing := e.Name == event.Fenced && e.Gen <= 1
	if !isFirstFencing && e.BootCause != record.HostFailed {
		return
	}
	select {
	case d.pending <- e:
	default:
	}
}

// run queries the cluster once for each batch of new records, until ctx ends.
func (d detections) run(ctx context.Context) {
	for {
		var batch []event.Event
		select {
		case <-ctx.Done():
			return
		case e := <-d.pending:
			batch = append(batch, e)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(detectionDelay):
		}
		for len(d.pending) > 0 {
			batch = append(batch, <-d.pending)
		}
		d.journalWaits(ctx, batch)
		history, err := d.read(ctx)
		if err != nil {
			d.log.Debugf("reports will lack the time of a host's failure: %v", err)
			continue
		}
		for _, e := range batch {
			if f := history.Before(cmp.Or(e.Node, e.Host), e.Since); !f.IsZero() {
				d.emit(e, f)
			}
		}
	}
}

// journalWaits notes which of the failed hosts a fence agent had waited for.
func (d detections) journalWaits(ctx context.Context, batch []event.Event) {
	verdicts, err := d.verdicts(ctx)
	if err != nil {
		d.log.Debugf("reports will lack the wait for a silent host: %v", err)
	}
	for _, e := range batch {
		v := verdicts[cmp.Or(e.Node, e.Host)]
		precedesBoot := !e.Reboot.IsZero() && v.Since.After(e.Reboot.From) && v.Since.Before(e.Since)
		if precedesBoot || e.Reboot.IsZero() && v.WaitedBefore(e.Since) {
			d.emitWait(e, v.Since)
		}
	}
}
