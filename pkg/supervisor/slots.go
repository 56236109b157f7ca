package supervisor

import (
	"sync"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

// share returns how many evacuations from host may be in flight now, in a cloud with the given number of destinations,
// and its share of evacuate.Burst. All supervisors compute the shares from the same records, so they need no
// coordination. While the records change, the shares may briefly add up to more than the whole.
func share(records []record.Stored, p settings.Policy, host string, destinations int) (slots, burst int) {
	var wants []int
	own := -1
	for _, r := range records {
		if r.Err != nil || !r.Unfinished() || r.OnHold() {
			continue
		}
		if r.Host == host {
			own = len(wants)
		}
		want := p.MaxInFlight
		if r.Total > 0 { // the owner has counted the instances
			want = min(want, max(r.Total-r.Done-r.Skipped, 1))
		}
		wants = append(wants, want)
	}
	if own < 0 { // it was claimed a moment ago
		own, wants = len(wants), append(wants, p.MaxInFlight)
	}
	return evacuate.Share(p.Limit(destinations), wants)[own], evacuate.ShareBurst(wants)[own]
}

// ledgers tracks the requests that this process has submitted, by the hosts' names in Nova. If an evacuation ends with
// a response outstanding, its ledger passes to the host's next evacuation. A host may be recorded under two names, so
// each ledger is lent to only one evacuation at a time.
type ledgers struct {
	mu     sync.Mutex
	byHost map[string]*evacuate.Ledger
	taken  map[string]bool
}

// take returns the ledger of a host, or nil if another evacuation uses it.
func (l *ledgers) take(host string, p settings.Policy) *evacuate.Ledger {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.taken[host] {
		return nil
	}
	if l.byHost[host] == nil {
		l.byHost[host] = evacuate.NewLedger(p)
	}
	l.taken[host] = true
	return l.byHost[host]
}

// release ends the use of a ledger. It is dropped unless it has an open request.
func (l *ledgers) release(host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.taken, host)
	if !l.byHost[host].Open() {
		delete(l.byHost, host)
	}
}
