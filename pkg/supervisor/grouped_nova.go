package supervisor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// sharedNova wraps Nova so that concurrent callers of Services share one request.
type sharedNova struct {
	Nova
	facts *facts.Facts
}

func (n sharedNova) Services(ctx context.Context) ([]nova.Service, error) {
	return n.facts.Services(ctx)
}

// groupedNova is the Nova of the evacuations' polls. With many claims, each list of services waits for the next of a
// series of moments, so that many polls share one request. Every caller still gets a list that was begun after its
// call.
type groupedNova struct {
	Nova
	// first, if not nil, serves the first list, which reads the claim back. With many claims, that list is shared too,
	// because each host would hold a list of all hosts. It still waits for none of those moments.
	first Nova
	// spacing returns the time between those moments. With zero, nothing waits.
	spacing func() time.Duration
	now     func() time.Time
}

func (n *groupedNova) Services(ctx context.Context) ([]nova.Service, error) {
	spacing := n.spacing()
	if first := n.first; first != nil {
		n.first = nil
		if spacing == 0 {
			return first.Services(ctx)
		}
	} else if spacing > 0 {
		loop.Sleep(ctx, spacing-time.Duration(n.now().UnixNano())%spacing)
	}
	return n.Nova.Services(ctx)
}
