package inspection

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/onecontroller"
)

// site has an Inspector, and one instance on compute-1.
type site struct {
	*onecontroller.Site
	inspector *Inspector
	id        string
	record    record.Record
	// onDiagnosis runs in the middle of an inspection. Its error is Nova's.
	onDiagnosis func() error
}

type hookedNova struct {
	novasim.Direct
	s *site
}

func (n hookedNova) IsGuestRunning(ctx context.Context, id string) (bool, error) {
	if err := n.s.onDiagnosis(); err != nil {
		return false, err
	}
	return n.Direct.IsGuestRunning(ctx, id)
}

func (s *site) AwaitMonitors(context.Context)      {}
func (s *site) GuestReports() history.GuestReports { return history.GuestReports{} }

func onSite(t *testing.T, name string, test func(s *site)) {
	onecontroller.Run(t, name, func(plain *onecontroller.Site) {
		ids, err := plain.Cloud.AddInstances(novasim.Batch{Host: "compute-1"})
		plain.Must(err)
		s := &site{Site: plain, id: ids[0], onDiagnosis: func() error { return nil }}
		s.inspector = &Inspector{Nova: hookedNova{s.Nova, s}, Facts: s.Facts, Findings: s, Log: s.Log}
		test(s)
	})
}

// arriveInError has compute-1 fenced, and its instance evacuated to each destination in turn. Each evacuation loses a
// write: the last one as it arrives, and the others after they have started a guest.
func (s *site) arriveInError(dests ...string) {
	time.Sleep(time.Hour)
	faults := slices.Repeat([]novasim.WriteFault{{At: novasim.AfterSpawn}}, len(dests)-1)
	s.Must(s.Cloud.FailWrites(s.id, append(faults, novasim.WriteFault{At: novasim.OnArrival})...))
	s.Must(s.Cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
	s.record = onecontroller.Fenced("compute-1")
	s.SetRecords(s.record)
	time.Sleep(10 * time.Second)
	s.Must(s.Cloud.SetService("compute-1", nova.Down("")))
	for _, dest := range dests {
		s.Must(s.Cloud.Evacuate(s.id, dest, false, "req-"+dest))
		time.Sleep(time.Minute)
	}
	time.Sleep(5 * time.Minute)
}

func (s *site) hold() {
	s.SetRecords(s.record.Held(record.HeldByOperator, record.Status{}, time.Now()))
}

// expectReset has the arrival reset, and compares the result, the instance's state, and all requests for it in order.
func (s *site) expectReset(want verify.ResetState, vmState, requests string) {
	s.Helper()
	got := s.inspector.ResetArrival(s.Context(), "compute-1", s.id)
	time.Sleep(time.Minute)
	server, err := s.Nova.Server(s.Context(), s.id)
	s.Must(err)
	if got != want || server.VMState != vmState || server.Host != "compute-2" {
		s.Errorf("got the result %d, and %s on %s; want %d, and %s on compute-2", got, server.VMState, server.Host, want, vmState)
	}
	actions, err := s.Cloud.Actions(s.id, false)
	s.Must(err)
	var names []string
	for _, a := range slices.Backward(actions) {
		names = append(names, a.Name)
	}
	if got := strings.Join(names, " "); got != requests {
		s.Errorf("requests: got %q, want %q", got, requests)
	}
}

func TestArrivalInErrorIsResetOnlyWhereAllAgrees(t *testing.T) {
	meanwhile := func(change func(*site)) func(*site) {
		return func(s *site) { s.onDiagnosis = func() error { change(s); return nil } }
	}
	for name, c := range map[string]struct {
		change  func(*site)
		want    verify.ResetState
		vmState string
	}{
		"all agrees":                   {func(*site) {}, verify.ResetDone, "active"},
		"its guest is gone":            {func(s *site) { s.Cloud.Undefine(s.id, "compute-2") }, verify.ResetRuledOut, "error"},
		"its old host has no record":   {func(s *site) { s.SetRecords() }, verify.ResetRuledOut, "error"},
		"its old host is held":         {(*site).hold, verify.ResetHeld, "error"},
		"that hold begins meanwhile":   {meanwhile((*site).hold), verify.ResetHeld, "error"},
		"the record is gone meanwhile": {meanwhile(func(s *site) { s.SetRecords() }), verify.ResetHeld, "error"},
		"there is no quorum":           {func(s *site) { s.Cluster.Quorum = false }, verify.ResetPending, "error"},
		"its hypervisor is silent": {func(s *site) {
			s.onDiagnosis = func() error { return errors.New("no answer") }
		}, verify.ResetPending, "error"},
		"somebody changes it meanwhile": {meanwhile(func(s *site) {
			s.Must(s.Cloud.ResetState(s.id, "active", ""))
		}), verify.ResetPending, "active"},
	} {
		onSite(t, name, func(s *site) {
			s.arriveInError("compute-2")
			c.change(s)
			s.expectReset(c.want, c.vmState, "evacuate")
		})
	}
}

func TestArrivalInErrorIsJudgedByItsPast(t *testing.T) {
	onSite(t, "it is stopped if its user had stopped it", func(s *site) {
		s.Must(s.Cloud.Stop(s.id, "req-user"))
		s.arriveInError("compute-2")
		s.expectReset(verify.ResetDone, "stopped", "stop evacuate stop")
	})
	// Another client has evacuated the instance away from the guest of a failed rebuild, and there are no monitors.
	onSite(t, "it is not reset beside a leftover guest", func(s *site) {
		s.arriveInError("compute-3", "compute-2")
		s.expectReset(verify.ResetRuledOut, "error", "evacuate evacuate")
	})
}
