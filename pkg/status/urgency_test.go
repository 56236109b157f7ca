package status

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestHeadline(t *testing.T) {
	moving := record.Join(record.NoActionNeeded(record.ReasonInProgress, "It goes on.", ""))
	window := record.Join(record.AsConfigured(record.ReasonMaintenance, "It is disarmed.", ""))
	host := func(phase record.Phase, counts record.Counts, age time.Duration, s record.Status) Host {
		return Host{Host: "h", Phase: phase, Counts: counts, Updated: now.Add(-age)}.WithStatus(s)
	}
	skipped, moved := record.Counts{Total: 3, Done: 2, Skipped: 1}, record.Counts{Total: 3, Done: 3}
	withRow := host(record.Returning, moved, 0, moving)
	withRow.Instances = []Instance{{ID: "a"}}
	for name, c := range map[string]struct {
		host Host
		want string
	}{
		"an instance waits for its host": {host(record.Evacuated, skipped, 20*time.Minute, moving), "Nothing to do. Down: 1 instance of h; it waits for its host."},
		"it is overdue":                  {host(record.Evacuated, skipped, 21*time.Minute, moving), "YOU HAVE TO ACT for h. Down: 1 instance of h."},
		"it is overdue without a text":   {host(record.Returning, skipped, time.Hour, record.Status{}), "YOU HAVE TO ACT for h. Down: 1 instance of h."},
		"nothing is down":                {host(record.Evacuated, moved, time.Hour, moving), "Nothing to do. No instances are down."},
		"its nova-compute is down":       {Host{Host: "h", Phase: Unprotected, Cause: ComputeDown}.WithStatus(window), "WARNING for h."},
		"it died during maintenance":     {host(Held, record.Counts{}, time.Hour, window), "Waiting, as configured. The instances of h are down; see below why."},
		"a window, and nothing has died": {host(Disarmed, record.Counts{}, time.Hour, window), "Nothing to do. No instances are down."},
		"nobody has counted":             {host(record.Returning, record.Counts{}, 0, moving), "Nothing to do."},
		"a row has more than the counts": {withRow, "Nothing to do. Down: 1 instance of h; see below why."},
		"it is probed before fencing":    {host(Asked, record.Counts{}, 0, moving), "Nothing to do. Unreachable, and probed before fencing: h; instances there may still run."},
	} {
		if got := Summary([]Host{c.host}, Pace{}, Viewer{Now: now}); got != c.want {
			t.Errorf("%s: %s", name, got)
		}
		if shown := Table([]Host{c.host}, Viewer{Now: now}); c.host.NeedsOperator(now) && (strings.Contains(shown, "Nothing to do") || !strings.Contains(shown, "--instances")) {
			t.Errorf("%s:\n%s", name, shown)
		}
	}
	if got := Summary(nil, Pace{}, Viewer{NoSupervisor: true}); strings.Contains(got, "Nothing to do") {
		t.Error(got)
	}
}

func TestTheHeadlineSaysWhichInstancesWaitForTheirHost(t *testing.T) {
	stays := record.Join(record.NoActionNeeded(record.ReasonInstancesSkipped, "Some stay.", ""))
	purge := record.Join(record.NoActionNeeded(record.ReasonPurgePending, "RabbitMQ has yet to confirm.", ""))
	for _, c := range []struct {
		phase  record.Phase
		power  string
		done   int
		status record.Status
		want   string
	}{
		{record.Evacuating, "off", 0, stays, "8 instances of h; 3 are moving, and 5 stay on their host."},
		{record.Evacuated, "off", 3, stays, "5 instances of h; they wait for their host."},
		{record.Returning, "on", 3, purge, "5 instances of h; they wait for their host."},
		{record.Returning, "on", 3, stays,
			"5 instances of h; they wait for their host, which is booting. That usually takes less than 5 minutes."},
	} {
		h := Host{Host: "h", Phase: c.phase, Power: c.power, Updated: now}.WithStatus(c.status)
		h.Counts = record.Counts{Total: 8, Done: c.done, Skipped: 5}
		// A host without instances that are down changes nothing.
		idle := Host{Host: "other", Phase: Disarmed, Urgency: record.Deferred}
		if got := Summary([]Host{h, idle}, Pace{}, Viewer{Now: now}); got != "Nothing to do. Down: "+c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestUrgencyFromAnEarlierSupervisor(t *testing.T) {
	r, err := record.Parse("h", "phase=evacuating gen=1 owner=ctl1 claim=ctl1/my49qxqr/3 since=2026-03-01T03:00:00Z "+
		"total=8 updated=2026-03-01T03:02:20Z waiting_for=2 sent; 6 waiting for a slot")
	if err != nil {
		t.Fatal(err)
	}
	answer := []Host{{Host: "h", Phase: r.Phase, Gen: 1, Owner: "ctl1", Total: 8, Done: 1, Updated: r.Updated, WaitingFor: "2 sent"}}
	if h := Newest([]record.Stored{{Record: r}}, answer)[0]; h.NeedsOperator(now) || h.Done != 1 || !h.NeedsOperator(now.Add(time.Hour)) {
		t.Errorf("%+v", h)
	}
}

func TestRecordsTextIsNotShownBesideNewerCounts(t *testing.T) {
	r := record.Record{Host: "h", Phase: record.Evacuating, Gen: 1, Owner: "ctl1", Total: 8, Done: 4,
		Status: record.Join(record.NoActionNeeded(record.ReasonInProgress, "4 are starting.", ""))}
	for done, isShown := range map[int]bool{3: true, 4: true, 8: false} {
		live := Host{Host: "h", Phase: r.Phase, Gen: 1, Owner: "ctl1", Total: 8, Done: done}
		if h := Newest([]record.Stored{{Record: r}}, []Host{live})[0]; strings.Contains(h.WaitingFor, "4 are") != isShown {
			t.Errorf("%d done: %q", done, h.WaitingFor)
		}
	}
}

func TestNoTimeIsPromisedForAFailingInstance(t *testing.T) {
	moving := record.Join(record.NoActionNeeded(record.ReasonInProgress, "It goes on.", ""))
	for failed, want := range []string{", back in about 30s.", "; it is being started on another host."} {
		h := Host{Host: "h", Phase: record.Evacuating, Total: 3, Done: 2, Failed: failed,
			Since: now.Add(-time.Minute), Updated: now}.WithStatus(moving)
		if got := Summary([]Host{h}, Pace{}, Viewer{Now: now}); !strings.HasSuffix(got, want) {
			t.Errorf("%d failed: %s", failed, got)
		}
	}
}

func TestTheThingToDoComesFirst(t *testing.T) {
	booting := record.Join(record.NoActionNeeded(record.ReasonBooting, "It boots.", ""))
	calm := Host{Host: "compute-0", Phase: record.Returning, Updated: now}.WithStatus(booting)
	withBroken := calm
	withBroken.Host = "compute-1"
	hosts := WithVerifications([]Host{calm, withBroken}, verified(broken))
	view := Viewer{Width: 100, Now: now}
	var live Live
	live.Saw(hosts, now)
	for name, shown := range map[string]string{
		"table": Table(hosts, view), "live view": live.Picture(view),
		"page": strings.Join(textsOf(render(t, pageOf(2, hosts...)), `(?s)<p>(.*?)</p>`), "\n"),
	} {
		if at := strings.Index(shown, "Broken: "); at < 0 || strings.Index(shown, "It boots.") < at {
			t.Errorf("%s:\n%s", name, shown)
		}
	}
}

func TestAReturnToServiceIsExplained(t *testing.T) {
	rebooted := record.NewlyRebooted("ctl3", "", record.Outage{From: now, To: now}, 5, record.Stamp{At: now})
	for _, owner := range []string{"", "ctl1"} {
		for _, width := range []int{0, 120} {
			shown := Table([]Host{OfRecord(rebooted.Returned(owner, now), nil)}, Viewer{Now: now, Width: width})
			if strings.Contains(shown, "are being started") != (owner != "") {
				t.Errorf("owner %q:\n%s", owner, shown)
			}
		}
	}
}

func TestTheHeadlineWarnsIfNoSupervisorCanEvacuate(t *testing.T) {
	for _, c := range []struct {
		hosts []Host
		want  string
	}{
		{nil, "WARNING."},
		{Build(Sources{Disarmed: []record.Disarmed{{Host: "h"}}}).Hosts, "WARNING."},
		{[]Host{{Host: "h", Phase: record.Evacuating, Total: 3, Updated: now}}, "WARNING."},
		{[]Host{{Host: "h", Phase: record.Evacuating, Total: 3}}, "YOU HAVE TO ACT for h."},
	} {
		for _, census := range []*Census{nil, {Hosts: 3, Protected: 3}} {
			for _, view := range []Viewer{{Degraded: true}, {Unsupervised: true}, {Unsupervised: true, NoSupervisor: true}} {
				view.Now, view.Census = now, census
				got := Summary(c.hosts, Pace{}, view)
				var live Live
				live.Saw(c.hosts, now)
				if picture := live.Picture(view); !strings.HasPrefix(picture, got) {
					t.Errorf("%+v: the live view has %s", view, picture)
				}
				reassures := strings.Contains(got, "are protected") || strings.Contains(got, "being started")
				if !strings.HasPrefix(got, c.want) || !strings.Contains(got, "supervisor") || reassures {
					t.Errorf("%+v: %s", view, got)
				}
			}
			for _, page := range []Page{{Degraded: "refused"}, {Stuck: errors.New("stuck")}} {
				page.Now, page.Hosts, page.Census = now, c.hosts, census
				want := strings.Replace(c.want, "WARNING.", "WARNING. "+cannotEvacuate, 1)
				if got := page.data().Headline.Lead; got != want {
					t.Errorf("%+v: %s", page, got)
				}
			}
		}
	}
}
