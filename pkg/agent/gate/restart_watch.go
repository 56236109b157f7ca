package gate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// ErrNotRecorded means that the host has no record, so that no supervisor will ask for a restart.
var ErrNotRecorded = errors.New("this host has no record, so nova-compute needs no restart")

var errNoNode = errors.New("matches no cluster node")

// RestartWatch waits on a compute host until the host's record asks for a restart of nova-compute. It decides nothing,
// and leaves the restart to its caller, which may be outside its container.
//
// A record asks only after a fencing, and nova-compute has started since. So the watch begins with nova-compute, and
// ends with the record: a host in service sends no queries.
type RestartWatch struct {
	// Gate is the host's gate. Its Node must not be nil. The watch polls at its interval, and reports to its Notify.
	Gate Gate
	// Announce tells the supervisors whether the watch runs. They ask an operator unless it does.
	Announce func(ctx context.Context, runs bool) error
	// Take notes that a request is being executed. It returns false if it was before.
	Take func(request string) (bool, error)

	node string // the host's name in the cluster, once that is known
}

// withdrawTimeout limits the withdrawal of an announcement.
const withdrawTimeout = 5 * time.Second

// Wait returns nil when nova-compute is to be restarted. The caller then calls it again. After an error the watch is
// over: that is ErrNotRecorded in the usual case.
func (w *RestartWatch) Wait(ctx context.Context) error {
	w.Gate.Nova = nil // its answer would hide that the records cannot be trusted
	err := w.awaitRequest(ctx)
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
		defer cancel()
		_ = w.Announce(ctx, false) // otherwise a request times out
	}
	return err
}

func (w *RestartWatch) awaitRequest(ctx context.Context) error {
	lastFailure := ""
	for range loop.Every(ctx, w.Gate.PollInterval, loop.Immediately) {
		request, err := w.poll(ctx)
		switch {
		case errors.Is(err, ErrNotRecorded), errors.Is(err, errNoNode), errors.Is(err, exec.ErrNotFound):
			return err
		case err != nil && err.Error() != lastFailure && ctx.Err() == nil:
			lastFailure = err.Error()
			w.Gate.Notify(fmt.Sprintf("cannot determine whether nova-compute needs a restart: %v; retrying", err))
		case request != "":
			taken, err := w.Take(request)
			if err != nil {
				return fmt.Errorf("note the restart: %w", err)
			}
			if taken {
				w.Gate.Notify("a supervisor asks for a restart of nova-compute, so that Nova completes the host's evacuations")
				return nil
			}
		}
	}
	return ctx.Err()
}

// identify finds the host's node as the gate does: a remote node may lack crm_node. It needs quorum, because until then
// the node's CIB may predate its fencing.
func (w *RestartWatch) identify(ctx context.Context) error {
	names := []string{w.Gate.Host}
	if node := w.Gate.Node(ctx); node != "" {
		names = []string{node}
	}
	view, err := w.Gate.Members.View(ctx)
	if err != nil {
		return err
	}
	if !view.Quorum {
		return fmt.Errorf("%w: this node's partition has no quorum", store.ErrUnavailable)
	}
	w.node = hostname.NodeOf(slices.Collect(maps.Keys(view.Nodes)), names...)
	if w.node == "" {
		return fmt.Errorf("%s %w: set --host to this host's name in the cluster", names[0], errNoNode)
	}
	return nil
}

// poll returns the ID of the request that is to be executed now, or "".
func (w *RestartWatch) poll(ctx context.Context) (request string, err error) {
	if w.node == "" {
		if err := w.identify(ctx); err != nil {
			return "", err
		}
	}
	request, err = w.request(ctx)
	if err != nil {
		return "", err
	}
	if err := w.Announce(ctx, true); err != nil || request == "" { // the cluster forgets it when the node leaves
		return "", err
	}
	// A nova-compute that is stopped now must get past its gate again. That also takes quorum.
	if reason, err := w.Gate.Check(ctx); err != nil || reason != "" {
		return "", err
	}
	return w.request(ctx) // the check may have taken seconds
}

// request reads the records of this node, and returns the ID of the request that stands, or "".
func (w *RestartWatch) request(ctx context.Context) (string, error) {
	all, err := w.Gate.Records.Query(ctx)
	if err != nil {
		return "", err
	}
	own := slices.DeleteFunc(all, func(r record.Stored) bool { return r.NodeName() != w.node })
	if len(own) == 0 {
		return "", ErrNotRecorded
	}
	for _, r := range own {
		if r.Err == nil && r.RequestsRestart() {
			return r.RestartID(), nil
		}
	}
	return "", nil
}
