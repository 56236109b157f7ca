package sparing

import (
	"fmt"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// listingAt returns what Nova lists at a second after noon, given the seconds of the last heartbeats of n0, n1 and so on.
func listingAt(now int, beats ...int) Listing {
	l := Listing{Services: map[string]nova.Service{}}
	for n, at := range beats {
		name := fmt.Sprint("n", n)
		l.Services[name] = nova.Service{Host: name, Up: now-at < 60, Updated: noon.Add(time.Duration(at) * time.Second)}
	}
	return l
}

func TestWhatHeartbeatsShow(t *testing.T) {
	byRequest := listingAt(20, 20)
	service := byRequest.Services["n0"]
	service.DisabledReason = "it seems dead"
	byRequest.Services["n0"] = service
	spared := Verdict{Outcome: SparedSilent, Since: noon}
	for name, c := range map[string]struct {
		earlier  Verdict
		listings []Listing
		want     Heartbeat
	}{
		"no query has ended":     {Verdict{}, nil, NotAsked},
		"Nova is down":           {spared, []Listing{{}}, Unproven},
		"one late heartbeat":     {Verdict{}, []Listing{listingAt(0, -20), listingAt(30, 30)}, Unproven},
		"two":                    {Verdict{}, []Listing{listingAt(0, 0), listingAt(10, 10), {}, listingAt(20, 20)}, Advancing},
		"one, and a request":     {Verdict{}, []Listing{listingAt(0, 0), listingAt(10, 10), byRequest}, Unproven},
		"since its sparing":      {spared, []Listing{listingAt(70, 65, 70)}, Advancing},
		"they lag":               {spared, []Listing{listingAt(100, 65, 95, 100)}, Lagging},
		"they have ended":        {spared, []Listing{listingAt(200, 65, 195, -9000)}, Ended},
		"RabbitMQ is down":       {spared, []Listing{listingAt(200, 65, 70, 62)}, Unproven},
		"the first host is back": {spared, []Listing{listingAt(200, 65, 200, 62, 68)}, Unproven},
	} {
		var w HeartbeatWatch
		for _, l := range c.listings {
			w.Observe(l)
		}
		if got := w.Of("n0", c.earlier); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
