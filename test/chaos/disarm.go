package chaos

import (
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// ---- hosts that an operator has disarmed

// hasDisarming reports whether operators disarm hosts in this world.
func (w *world) hasDisarming() bool {
	isRequired := w.guards.noDisarmCheck || w.guards.requiredFaults() == guestInMaintenance
	return w.env != nil && w == w.first() && (isRequired || w.chance("disarming") < 0.2)
}

// beginDisarming has operators disarm hosts, once before the first one dies.
func (w *world) beginDisarming(schedule func(about string, after time.Duration, do func())) {
	if !w.hasDisarming() {
		return
	}
	for n := range 1 + int(w.chance("disarmings")*3) {
		about, after := fmt.Sprint("disarm ", n), time.Duration(0)
		host := w.hosts[0]
		if n > 0 {
			after = time.Duration(w.chance("when "+about) * float64(chaosTime/2))
			host = w.hosts[int(w.chance("host "+about)*float64(len(w.hosts)))]
		}
		schedule(about, after, func() { w.disarm(about, host) })
	}
}

// disarm has an operator disarm a host, or all hosts, until an operator arms them or the time is over.
func (w *world) disarm(about, host string) {
	at := w.randomController(about)
	lasts := time.Second + time.Duration(w.chance("lasts "+about)*float64(chaosTime/2))
	ends := w.chance("ends "+about) < 0.5
	d := record.Disarmed{Host: host, At: w.clock(at)(), By: w.stampName(at), Reason: about}
	d.Until = d.At.Add(lasts)
	if ends {
		d.Until = d.At.Add(24 * time.Hour)
	}
	switch node := w.names[host].node; {
	case w.chance("all "+about) < 0.3:
		d.Host = record.AllHosts
	case w.chance("node "+about) < 0.5 && hostname.Matches(node, host):
		d.Host = node
	}
	w.count("a host is disarmed")
	w.log("%s is disarmed for %v", d.Host, d.Until.Sub(d.At))
	_ = w.records.Disarm(context.Background(), d)
	w.mu.Lock()
	w.disarmedAt[about] = time.Now()
	w.mu.Unlock()
	if ends {
		time.Sleep(lasts)
		w.log("%s is armed", d.Host)
		w.arm(d)
	}
}

// arm ends a disarming. Hosts that died meanwhile wait no longer, unless they are disarmed in another way, too.
func (w *world) arm(d record.Disarmed) {
	_ = w.records.Arm(context.Background(), d)
	w.mu.Lock()
	defer w.mu.Unlock()
	for host := range w.waiting {
		if !w.isDisarmed(host) {
			delete(w.waiting, host)
		}
	}
}

// isDisarmed reports whether a host is disarmed.
func (w *world) isDisarmed(host string) bool {
	all, _ := w.records.Disarmed(context.Background())
	for _, d := range all {
		if d.Host == record.AllHosts || w.novaName(d.Host) == host {
			return true
		}
	}
	return false
}

// noteDeathWhileDisarmed notes that a host has to wait, if it dies while it is disarmed and has no record.
func (w *world) noteDeathWhileDisarmed(host string) {
	if !w.hasDisarming() || !w.isPoweredOn(host) {
		return
	}
	all, _ := w.records.Query(context.Background())
	for _, r := range all {
		if w.novaName(r.Host) == host {
			return
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isDisarmed(host) {
		w.waiting[host] = true
	}
}

// checkNotDisarmed notes a violation if an instance is sent whose host has to wait.
func (w *world) checkNotDisarmed(by, source string) {
	w.mu.Lock()
	waits := w.waiting[source]
	w.mu.Unlock()
	if waits {
		w.violate("%s evacuates %s, which has died while it was disarmed", by, source)
	}
}

// disarmings is the store of what operators have disarmed, as a process reaches it.
type disarmings struct{ p *process }

func (s disarmings) Disarmed(ctx context.Context) (all []record.Disarmed, err error) {
	err = records(s).access("query", "disarmed", func(m *store.Memory) (err error) { all, err = m.Disarmed(ctx); return err })
	if s.p.w.guards.noDisarmCheck {
		return nil, err
	}
	return all, err
}

func (s disarmings) Disarm(context.Context, record.Disarmed) error { panic("no supervisor disarms") }

// Arm notes a violation if a supervisor arms a host before its time.
func (s disarmings) Arm(_ context.Context, d record.Disarmed) error {
	w := s.p.w
	return records(s).access("arm", d.Host, func(m *store.Memory) error {
		w.mu.Lock()
		lasted, private := time.Since(w.disarmedAt[d.Reason]), m != w.records
		w.mu.Unlock()
		if private {
			return nil
		}
		w.log("%s arms %s", s.p.id, d.Host)
		if early := d.Until.Sub(d.At) - lasted; early > 2*time.Second {
			w.violate("%s arms %s %v too early", s.p.id, d.Host, early.Round(time.Second))
		}
		w.arm(d)
		return nil
	})
}
