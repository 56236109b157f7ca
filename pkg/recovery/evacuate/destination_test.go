package evacuate

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// What a host does with a request, other than to fail its rebuild with a fault.
const (
	arrives     = "arrives"
	rejects     = "rejects"
	anotherCell = "is in another cell"
)

// retries follows the instance of a host in zone a, until it arrives or has had limit requests. The first letter of a
// host is its zone, and the scheduler chooses the first host that does not reject the instance. It returns each
// request's host, with a star if the scheduler chose it, and the backoff that followed in seconds.
func retries(
	t *testing.T, hosts []string, result func(host string) string, limit int, unhealthy ...string,
) (tried []string, waits []int) {
	s := newScene(func(s *scene) {
		s.Unhealthy = unhealthy
		s.ForcedDownConfirmed, s.Snapshot.Servers = true, []nova.Server{server("a")}
		s.Snapshot.Services = []nova.Service{{Host: "src", Zone: "a", ForcedDown: true, DisabledReason: "nova-evac"}}
	})
	for _, host := range hosts {
		s.Snapshot.Services = append(s.Snapshot.Services, nova.Service{Host: host, Zone: host[:1], Up: true, Enabled: true})
	}
	ledger := NewLedger(policy)
	for n := 1; n <= limit; n++ {
		plan := s.decide(policy)
		if len(plan.Send) != 1 {
			t.Fatalf("after %v: %+v", tried, plan)
		}
		ledger.observePlan(plan, s.situation())
		ledger.send(Send{ID: "a"}, s.Now)
		response := reply{id: "a", dest: plan.Send[0].Dest}
		host, name := response.dest, response.dest
		if host == "" {
			host = hosts[slices.IndexFunc(hosts, func(h string) bool { return result(h) != rejects })]
			name = "*" + host
		}
		tried = append(tried, name)
		m, failed := evacuation(n, "a", nova.StatusFailed, host), inError("a")
		m.Created, m.Updated, failed.Fault = s.Now, s.Now, result(host)
		switch result(host) {
		case arrives:
			return tried, waits
		case anotherCell:
			response.err = nova.Refusal("evacuate", http.StatusInternalServerError, []byte(`{"computeFault": {"message":
				"Unexpected API Error. Please report this.\n<class 'nova.exception.ComputeHostNotFound'>"}}`))
		case rejects:
			m.Status, failed.Fault = nova.StatusError, "No valid host was found."
		}
		if response.err == nil {
			failed.Exception = nova.ReadException(failed.Fault, "")
			s.Snapshot.Evacuations, s.Snapshot.Servers = append(s.Snapshot.Evacuations, m), []nova.Server{failed}
		}
		ledger.answered(response, policy, s.Now)
		sent := s.Now
		s.Now, s.Snapshot.Began, s.Attempts = sent.Add(time.Millisecond), sent.Add(time.Millisecond), ledger.attempts
		s.Attempts = UpdateAttempts(s.situation(), policy)
		ledger.attempts, s.Now = s.Attempts, timing.Later(s.Now, s.Attempts["a"].NotBefore)
		s.Snapshot.Began, waits = s.Now, append(waits, int(s.Now.Sub(sent).Seconds()))
	}
	return tried, waits
}

func TestRetriesTryEachHostBeforeTheBackoffGrows(t *testing.T) {
	const broken = "libvirtError"
	hosts := []string{"b1", "b2", "c1", "a1"}
	for _, c := range []struct {
		name string
		// others is the result on the hosts that results lacks.
		results map[string]string
		others  string
		// want has the requests of retries.
		want, waits string
	}{
		{"only the source's zone reaches the volume", map[string]string{"a1": arrives}, broken,
			"*b1 a1", "[5]"},
		{"only the last host can take it", map[string]string{"c1": arrives}, broken,
			"*b1 a1 b2 c1", "[5 5 5]"},
		{"hosts that reject it do not bring the broken one back", map[string]string{"b1": broken, "c1": arrives}, rejects,
			"*b1 a1 b2 c1", "[5 0 0]"},
		{"hosts of another cell", map[string]string{"b1": broken, "c1": arrives}, anotherCell,
			"*b1 a1 b2 c1", "[5 5 5]"},
		{"each host fails, so they take turns", nil, broken,
			"*b1 a1 b2 c1 a1 b2 c1 b1", "[5 5 5 5 10 20 40 80]"},
		{"only the broken host has room", map[string]string{"b1": broken}, rejects,
			"*b1 a1 b2 c1 b1 a1 b2 c1", "[5 0 0 0 5 0 0 0]"},
		{"a storage array accepts only the last host", map[string]string{"c1": arrives}, "ClientException",
			"*b1 a1 b2 c1", "[5 5 5]"},
		{"a guest may have started", map[string]string{"b1": "Instance a already exists."}, arrives,
			"*b1 b1 b1 b1 b1 b1 b1 b1", "[5 10 20 40 80 160 300 300]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			tried, waits := retries(t, hosts, func(host string) string { return cmp.Or(c.results[host], c.others) }, 8)
			if strings.Join(tried, " ") != c.want || fmt.Sprint(waits) != c.waits {
				t.Errorf("tried %v with the backoffs %v, want %s with %s", tried, waits, c.want, c.waits)
			}
		})
	}
}

func TestAnOperatorsRetrySkipsTheBackoff(t *testing.T) {
	for abandonedUpTo, waits := range map[int]bool{6: true, 7: false} {
		s := newScene(func(s *scene) {
			s.ForcedDownConfirmed, s.Snapshot.Servers = true, []nova.Server{inError("a")}
			s.Snapshot.Evacuations = []nova.Migration{evacuation(7, "a", nova.StatusError, "")}
			s.Snapshot.AbandonedUpTo = abandonedUpTo
			s.Attempts = map[string]Attempt{"a": {Finished: true, LastRecord: 6, NotBefore: s.Now.Add(time.Minute)}}
		})
		if a := UpdateAttempts(s.situation(), policy)["a"]; a.NotBefore.After(s.Now) != waits {
			t.Errorf("after a retry of evacuation %d: %+v", abandonedUpTo, a)
		}
	}
}

// Of 201 hosts, the scheduler accepts the broken a1, and at most one other.
func TestRetriesInALargeCloud(t *testing.T) {
	hosts := []string{"a1"}
	for n := range 200 {
		hosts = append(hosts, fmt.Sprintf("b%03d", n))
	}
	t.Run("the only host is soon repeated", func(t *testing.T) {
		results := map[string]string{"a1": "libvirtError"}
		tried, _ := retries(t, hosts, func(host string) string { return cmp.Or(results[host], rejects) }, MaxRejections+2)
		if tried[len(tried)-1] != "a1" {
			t.Errorf("tried %v", tried)
		}
	})
	t.Run("the backoff grows if many hosts fail", func(t *testing.T) {
		_, waits := retries(t, hosts, func(string) string { return "ClientException" }, maxExcused+3)
		if got := fmt.Sprint(waits[maxExcused-1:]); got != "[5 5 10 20]" {
			t.Errorf("the backoffs are %v", waits)
		}
	})
	t.Run("the other host is found before the backoff grows", func(t *testing.T) {
		results := map[string]string{"a1": "libvirtError", "b123": arrives}
		tried, waits := retries(t, hosts, func(host string) string { return cmp.Or(results[host], rejects) }, 220)
		if tried[len(tried)-1] != "b123" || slices.Max(waits) != 5 {
			t.Errorf("tried %v with the backoffs %v", tried, waits)
		}
	})
}

func TestARetryDoesNotShowTheDeadDestinationOfTheRequestBefore(t *testing.T) {
	s := newScene(func(s *scene) {
		markDead(s, "d1")
		retry := evacuation(2, "a", nova.StatusAccepted, "")
		retry.Created = s.Now.Add(-time.Second)
		s.Snapshot.Servers, s.Snapshot.Allocations = []nova.Server{rebuilding("a")}, map[string][]string{"a": {"d1", "src"}}
		s.Snapshot.Evacuations = []nova.Migration{evacuation(1, "a", nova.StatusPreMigrating, "d1"), retry}
	})
	if i := s.decide(policy).Instances[0]; i.State != record.InstanceRebuilding || i.Dest != "" {
		t.Errorf("%+v", i)
	}
}

func TestUnhealthyHostsAreAvoided(t *testing.T) {
	const broken = "libvirtError"
	hosts := []string{"a1", "a2", "b1"}
	for _, c := range []struct {
		name, unhealthy string
		// results lacks the hosts on which the instance arrives.
		results     map[string]string
		want, waits string
	}{
		{"all are healthy", "", nil, "*a1", "[]"},
		{"the scheduler's favourite is not", "a1", nil, "a2", "[]"},
		{"a healthy host in another zone", "a1", map[string]string{"a2": rejects}, "a2 b1", "[0]"},
		{"no healthy host takes it", "a1", map[string]string{"a2": rejects, "b1": anotherCell}, "a2 b1 *a1", "[0 5]"},
		{"all are unhealthy", "a1 a2 b1", nil, "*a1", "[]"},
		{"Cinder fails the healthy hosts", "a1", map[string]string{"a2": "ClientException", "b1": "ClientException"},
			"a2 b1 a2 b1 a2 b1", "[5 5 10 20 40 80]"},
		{"the backoff grows without the unhealthy one", "a1", map[string]string{"a2": broken, "b1": broken},
			"a2 b1 a2 b1 a2 b1", "[5 5 10 20 40 80]"},
		{"the healthy ones are asked again", "a1", map[string]string{"a1": broken, "a2": rejects, "b1": rejects},
			"a2 b1 *a1 a2 b1 a1", "[0 0 5 0 0 10]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			result := func(host string) string { return cmp.Or(c.results[host], arrives) }
			tried, waits := retries(t, hosts, result, 6, strings.Fields(c.unhealthy)...)
			if strings.Join(tried, " ") != c.want || fmt.Sprint(waits) != c.waits {
				t.Errorf("tried %v with the backoffs %v, want %s with %s", tried, waits, c.want, c.waits)
			}
		})
	}
}
