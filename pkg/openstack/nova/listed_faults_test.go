package nova

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAListWithoutFaultsIsCompleted(t *testing.T) {
	failed := Server{ID: "a", Host: "h", VMState: "error"}
	with := func(change func(*Server)) Server { s := failed; change(&s); return s }
	full := with(func(s *Server) { s.Fault = "No valid host" })
	for _, c := range []struct {
		name          string
		listed, shown Server
		err           error
		fault         string
		partial       bool
		requests      int32
	}{
		{name: "it runs", listed: with(func(s *Server) { s.VMState = "active" })},
		{name: "it is being retried", listed: with(func(s *Server) { s.TaskState = "rebuilding" })},
		{name: "the list has its fault", listed: full, fault: full.Fault},
		{name: "the list lacks it", listed: failed, shown: full, fault: full.Fault, requests: 1},
		{name: "it has none", listed: failed, shown: failed, requests: 1},
		{name: "it was deleted", listed: failed, err: &Error{Kind: ErrNotFound}, requests: 1},
		{name: "it has moved", listed: failed, shown: with(func(s *Server) { s.Host = "other" }), partial: true, requests: 1},
		{name: "Nova fails", listed: failed, err: &Error{Kind: ErrAnswered, Message: "500"}, fault: "500", partial: true, requests: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			var requests atomic.Int32
			servers := []Server{c.listed}
			new(Faults).Complete(t.Context(), "h", servers, func(context.Context, string) (Server, error) {
				requests.Add(1)
				return c.shown, c.err
			})
			if s := servers[0]; s.ID != "a" || s.Fault != c.fault || s.Partial != c.partial || requests.Load() != c.requests {
				t.Errorf("got %+v after %d requests", s, requests.Load())
			}
		})
	}
}

func TestAFaultIsFetchedUntilItHasSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var faults Faults
		listed := Server{ID: "a", Host: "h", VMState: "error"}
		for n, step := range []struct {
			after   time.Duration
			changed bool
			fault   string
			fetched bool
		}{
			{0, true, "the previous fault", true},
			{time.Second, false, "the new one", true},
			{faultSettling, false, "the new one", true},
			{time.Hour, false, "the new one", false},
			{0, true, "the next failure's", true},
		} {
			if time.Sleep(step.after); step.changed {
				listed.Updated = time.Now()
			}
			servers, fetched := []Server{listed}, false
			faults.Complete(t.Context(), "h", servers, func(context.Context, string) (Server, error) {
				shown := listed
				shown.Fault, fetched = step.fault, true
				return shown, nil
			})
			if servers[0].Fault != step.fault || fetched != step.fetched {
				t.Errorf("step %d: the fault is %q; fetched: %v", n, servers[0].Fault, fetched)
			}
		}
	})
}
