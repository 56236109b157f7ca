package verify

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// restarted is a cloud whose hosts have the same number of guests, and a supervisor that verifies and stores them.
type restarted struct {
	oneInstance
	tracker  Restarts
	now      time.Time
	guests   int
	requests atomic.Int32
	// at changes the healthy evidence of a host's guest number n, as it is a number of seconds after t0.
	at func(e *Evidence, n, second int)
	// values are the stored ones, by key.
	values map[string]string
}

func newRestarted(guests int, at func(e *Evidence, n, second int)) *restarted {
	c := &restarted{now: t0, guests: guests, at: at}
	c.tracker = Restarts{Nova: c, Timeout: usualTimeout, Now: func() time.Time { return c.now }}
	return c
}

func guestID(host string, n int) string { return fmt.Sprintf("%s/%028d", host, n) }

func (c *restarted) start(host string, guests int) {
	for n := range guests {
		c.tracker.Add(host, guestID(host, n), c.now)
	}
}

func (c *restarted) evidence(id string) Evidence {
	host, number, _ := strings.Cut(id, "/")
	var n int
	fmt.Sscanf(number, "%d", &n)
	e := healthy()
	e.Server.ID, e.Server.Host, e.Server.Volumes = id, host, nil
	e.Ports[0].Instance, e.Ports[0].Host = id, host
	c.at(&e, n, int(c.now.Sub(t0).Seconds()))
	return e
}

func (c *restarted) Servers(_ context.Context, host string) (all []nova.Server, err error) {
	c.requests.Add(1)
	for n := range c.guests {
		all = append(all, c.evidence(guestID(host, n)).Server)
	}
	return all, nil
}

func (c *restarted) Server(_ context.Context, id string) (nova.Server, error) {
	c.requests.Add(1)
	return c.evidence(id).Server, nil
}

func (c *restarted) Diagnostics(_ context.Context, id string) (nova.Diagnostics, error) {
	c.requests.Add(1)
	e := c.evidence(id)
	return e.Guest, e.GuestErr
}

func (c *restarted) Ports(_ context.Context, ids []string) (all []nova.Port, err error) {
	c.requests.Add(1)
	for _, id := range ids {
		all = append(all, c.evidence(id).Ports...)
	}
	return all, nil
}

// poll polls once, stores the findings, and returns their number by cause.
func (c *restarted) poll(t *testing.T) map[Cause]int {
	c.now = c.now.Add(PollInterval)
	c.tracker.Poll(t.Context(), 0)
	causes, all := map[Cause]int{}, c.tracker.All()
	c.values = map[string]string{}
	for _, v := range all {
		for _, r := range v.Findings() {
			causes[r.Cause]++
		}
		if v.Open() {
			c.values[v.Key()] = v.Among(blackoutHosts).Encode()
		}
	}
	c.load(t)
	return causes
}

func (c *restarted) load(t *testing.T) {
	var stored []Verification
	for key, value := range c.values {
		v, err := Parse(key, value)
		if err != nil {
			t.Fatal(err)
		}
		stored = append(stored, v)
	}
	c.tracker.Load(stored)
}

// follow polls until nothing is left to verify, and returns the changes of the findings.
func (c *restarted) follow(t *testing.T) (changes []string) {
	for last := "map[]"; !c.tracker.IsIdle(); {
		if found := fmt.Sprint(c.poll(t)); found != last {
			changes, last = append(changes, fmt.Sprint(c.now.Sub(t0), " ", found)), found
		}
		if c.now.Sub(t0) > 2*Retention {
			t.Fatalf("the verification does not end: %v", changes)
		}
	}
	return changes
}

func deafen(e *Evidence, deaf bool) {
	if deaf {
		e.Guest.NICs[0].ReceivedBytes = 0
	}
}

func TestRestartsFindings(t *testing.T) {
	const repaired = 900
	deaf := func(e *Evidence, _, s int) { deafen(e, s < repaired) }
	for name, c := range map[string]struct {
		guests, started int
		at              func(e *Evidence, n, second int)
		want            []string
	}{
		"sound guests":                       {6, 6, func(*Evidence, int, int) {}, nil},
		"a slow boot":                        {6, 6, func(e *Evidence, _, s int) { deafen(e, s < 175) }, nil},
		"five are deaf":                      {5, 5, deaf, []string{"3m0s map[no_packets:5]", "15m0s map[]"}},
		"only four guests":                   {4, 4, deaf, nil},
		"one of six lives":                   {6, 6, func(e *Evidence, n, _ int) { deafen(e, n > 0) }, nil},
		"a guest lives that was not started": {6, 5, func(e *Evidence, n, _ int) { deafen(e, n < 5) }, nil},
		"one of six cannot be verified": {6, 6, func(e *Evidence, n, _ int) {
			if deafen(e, true); n == 0 {
				e.GuestErr = forbidden
			}
		}, nil},
		"findings are resolved one by one, and expire": {5, 5, func(e *Evidence, n, s int) { deafen(e, n > 0 || s < repaired) },
			[]string{"3m0s map[no_packets:5]", "15m0s map[no_packets:4]", "24h3m0s map[]"}},
		"ports come up late, and the guests after them": {6, 6, func(e *Evidence, _, s int) {
			e.Ports[0].Down = s < 290
			deafen(e, s < 400)
		}, nil},
		"Nova is slow to start them": {6, 6, func(e *Evidence, _, s int) {
			if s < 290 {
				e.Server.TaskState = "rebooting_hard"
			}
			deafen(e, s < 400)
		}, nil},
		"one port stays down": {6, 6, func(e *Evidence, n, s int) { e.Ports[0].Down = n == 0 && s < repaired },
			[]string{"5m0s map[port_down:1]", "15m0s map[]"}},
		"a repaired port leaves no suspicion of an idle guest": {1, 1, func(e *Evidence, _, s int) {
			e.Ports[0].Down = s < repaired
			deafen(e, true)
		}, []string{"5m0s map[port_down:1]", "15m0s map[]"}},
		"the host goes down again": {6, 6, func(e *Evidence, _, _ int) { e.Ports[0].Down, e.GuestErr = true, failing }, nil},
		"the starts fail":          {6, 6, func(e *Evidence, _, _ int) { e.Server.VMState = "error" }, nil},
		"the instances leave": {6, 6, func(e *Evidence, _, _ int) {
			e.Server.Host = "other"
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			cloud := newRestarted(c.guests, c.at)
			cloud.start("h", c.started)
			if diff := cmp.Diff(c.want, cloud.follow(t)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// blackoutHosts is the size of the cloud, of which a test may run a part.
const blackoutHosts = 100

// blackout starts 30 guests on each of so many hosts.
func blackout(hosts int, at func(e *Evidence, n, second int)) *restarted {
	cloud := newRestarted(30, at)
	for host := range hosts {
		cloud.start(fmt.Sprint("compute-", host), cloud.guests)
	}
	return cloud
}

func TestRestartsOfABlackoutTakeFewRequests(t *testing.T) {
	cloud, working := blackout(blackoutHosts, func(*Evidence, int, int) {}), 0
	cloud.tracker.OnJudged = func(v Verification) { working += v.Count(Working) }
	total := 0
	for !cloud.tracker.IsIdle() {
		cloud.poll(t)
		requests := int(cloud.requests.Swap(0))
		if total += requests; requests > 55 || len(cloud.values) > 0 {
			t.Fatalf("a poll has sent %d requests, and stored %v", requests, cloud.values)
		}
	}
	if took := cloud.now.Sub(t0); working != 3000 || total > 3300 || took > 12*time.Minute {
		t.Errorf("got %d working after %d requests and %v, want 3000 after at most 3300 and 12m", working, total, took)
	}
}

func TestRestartsFindingsFitAndOutliveTheirSupervisor(t *testing.T) {
	const hosts, repaired = 5, 600
	at := func(e *Evidence, _, s int) { deafen(e, s < repaired) }
	cloud := blackout(hosts, at)
	for cloud.poll(t)[NoPackets] < 30*hosts {
		if cloud.now.Sub(t0) > repaired*time.Second {
			t.Fatalf("got findings on %d hosts, want %d", len(cloud.values), hosts)
		}
	}
	size := 0
	for key, value := range cloud.values {
		size += len(value)
		if _, err := Parse("compute-1", value); err == nil {
			t.Fatalf("versions up to 0.7.0 would take %s for the verification of an evacuation", key)
		}
	}
	size *= blackoutHosts / hosts
	if size > maxDetails {
		t.Errorf("stored bytes of all hosts: got %d, want at most %d", size, maxDetails)
	}
	next := newRestarted(cloud.guests, at)
	next.now, next.values = cloud.now, cloud.values
	if next.load(t); next.poll(t)[NoPackets] != 30*hosts {
		t.Error("another supervisor lacks findings")
	}
	if next.follow(t); next.now.Sub(t0) > time.Hour {
		t.Errorf("another supervisor has ended the findings after %v, want soon after the repair", next.now.Sub(t0))
	}
}

func TestRestartsFindingsStayDismissed(t *testing.T) {
	cloud := newRestarted(5, func(e *Evidence, _, _ int) { deafen(e, true) })
	cloud.start("h", 5)
	for len(cloud.poll(t)) == 0 {
	}
	dismissed := cloud.tracker.Stored("h").Dismiss()
	cloud.values[dismissed.Key()] = dismissed.Encode()
	cloud.load(t)
	if changes := cloud.follow(t); changes != nil {
		t.Errorf("got the findings %v, want none", changes)
	}
}
