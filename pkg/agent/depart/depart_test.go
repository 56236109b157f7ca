package depart

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/support/inequality"
)

// departing is a fake as its remote node sees it.
type departing struct {
	*fake
	// disconnectsAfter is how long after the ban the cluster disconnects. hangs is true if the write gets no reply.
	disconnectsAfter time.Duration
	hangs, refuses   bool
	hasOtherPort     bool
	bannedAt         time.Time
	// silentUntil is when another controller takes the connection over.
	silentUntil time.Time
	// closedUntil is when the cluster connects again, if the silence has ended in a closed connection. isSilentAgain,
	// if not nil, interrupts that.
	closedUntil   time.Time
	isSilentAgain func() bool
	// failsAfterProbe is true if the controller answers only the first query.
	failsAfterProbe bool
	shutdownAge     time.Duration
}

func silentFor(outage time.Duration) func(*departing) {
	return func(d *departing) { d.silentUntil = time.Now().Add(outage) }
}

// closedFor is one slow query, and then a closed connection.
func closedFor(outage time.Duration) func(*departing) {
	return func(d *departing) {
		d.silentUntil, d.closedUntil = time.Now().Add(time.Millisecond), time.Now().Add(outage)
	}
}

func silentAgainAfter(closed time.Duration) func(*departing) {
	return func(d *departing) {
		closedFor(time.Hour)(d)
		began := time.Now().Add(closed)
		d.isSilentAgain = func() bool { return time.Since(began) >= 0 && time.Since(began) < time.Minute }
	}
}

func cutOffAfter(shutdownAge time.Duration) func(*departing) {
	return func(d *departing) { d.silentUntil, d.shutdownAge = time.Now().Add(time.Hour), shutdownAge }
}

func (d *departing) OwnNode(context.Context, string) (string, error) {
	if time.Now().Before(d.silentUntil) || time.Now().Before(d.closedUntil) {
		return "", errors.New("no answer")
	}
	return host, nil
}

func (d *departing) Announce(ctx context.Context, _ string, why cluster.Departure) (refused bool, err error) {
	if d.refuses {
		return true, errors.New("permission denied")
	}
	d.locked(func() { d.writes, d.bannedAt = append(d.writes, string(why)), time.Now() })
	if d.hangs {
		<-ctx.Done()
	}
	return false, ctx.Err()
}

func (d *departing) Link(context.Context) (link cluster.Link) {
	d.locked(func() {
		switch {
		case !d.bannedAt.IsZero():
			d.Error("a client after the ban may crash the controller")
		case time.Now().Before(d.silentUntil), d.isSilentAgain != nil && d.isSilentAgain():
			link = cluster.LinkSilent
		case d.connection.State != cluster.Connected, time.Now().Before(d.closedUntil):
			link = cluster.LinkClosed
		case d.failsAfterProbe:
			silentFor(time.Minute)(d)
		}
	})
	return link
}

// Peers always has a supervisor's probe, each time from another port.
func (d *departing) Peers() (peers []string, _ error) {
	d.locked(func() {
		if d.bannedAt.IsZero() || time.Since(d.bannedAt) < d.disconnectsAfter {
			peers = append(peers, "the controller")
		}
	})
	if d.hasOtherPort {
		return nil, nil
	}
	return append(peers, time.Now().String()), nil
}

func TestDepart(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*departing)
		bans   bool
		takes  time.Duration
		err    string
	}{
		"the cluster disconnects":    {func(*departing) {}, true, 2 * time.Second, ""},
		"a transition comes first":   {func(d *departing) { d.disconnectsAfter = time.Minute }, true, time.Minute, ""},
		"the write gets no reply":    {func(d *departing) { d.hangs = true }, true, 2 * time.Second, ""},
		"it never disconnects":       {func(d *departing) { d.disconnectsAfter = time.Hour }, true, timing.DepartTimeout, "has not disconnected"},
		"maintenance mode":           {func(d *departing) { d.view.MaintenanceMode, d.disconnectsAfter = true, time.Hour }, true, 0, ""},
		"its controller has failed":  {silentFor(time.Minute), true, 62 * time.Second, ""},
		"it fails just then":         {func(d *departing) { d.failsAfterProbe = true }, true, 62 * time.Second, ""},
		"the failover is slow":       {silentFor(24 * time.Minute), true, 24*time.Minute + 2*time.Second, ""},
		"it is cut off":              {cutOffAfter(0), false, AnswerTimeout, "no answer"},
		"its guests took their time": {cutOffAfter(10 * time.Minute), false, AnswerTimeout - 10*time.Minute, "no answer"},
		"they took all the time":     {cutOffAfter(AnswerTimeout), false, timing.DepartTimeout, "no answer"},
		"it is closed for a while":   {closedFor(closedTimeout - time.Second), true, closedTimeout + time.Second, ""},
		"it stays closed":            {closedFor(time.Hour), false, closedTimeout, "no controller has connected"},
		"a silence interrupts that":  {silentAgainAfter(4 * time.Minute), false, 5*time.Minute + closedTimeout, "no controller has"},
		"the write is refused":       {func(d *departing) { d.refuses = true }, false, 0, "permission denied"},
		"it is not connected":        {func(d *departing) { d.connection.State = cluster.Closed }, false, 0, "not connected"},
		"it listens on another port": {func(d *departing) { d.hasOtherPort = true }, false, 0, "PCMK_remote_port"},
		"there is no quorum":         {func(d *departing) { d.view.Quorum = false }, false, 0, "no quorum"},
		"a supervisor cannot unpark": {func(d *departing) { d.older = true }, false, 0, "still starting"},
		"it is a full member":        {func(d *departing) { d.view.Nodes[host] = cluster.Node{Online: true} }, false, 0, "full member"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				d, began := &departing{fake: f, disconnectsAfter: 2 * time.Second}, time.Now()
				c.change(d)
				var notices []string
				_, err := Run(f.Context(), d, Leave{Why: cluster.Rebooting, Token: "token", ShutdownAge: d.shutdownAge,
					Notify: func(text string) { notices = append(notices, text) }})
				if waits := !d.silentUntil.IsZero(); waits != (len(notices) > 0) {
					t.Errorf("it waits for a controller: %t; it says: %q", waits, notices)
				}
				if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
					t.Errorf("got %v, want %q", err, c.err)
				}
				if took := time.Since(began); took < c.takes || took > c.takes+time.Second {
					t.Errorf("it took %v, not %v", took, c.takes)
				}
				f.expectWrites(0, map[bool][]string{true: {"reboot"}}[c.bans]...)
			})
		})
	}
}

func TestDepartSaysWhatItWaitsFor(t *testing.T) {
	simulate(t, func(f *fake) {
		var notices []string
		_, _ = Run(f.Context(), &departing{fake: f, silentUntil: time.Now().Add(time.Hour)},
			Leave{ShutdownAge: AnswerTimeout - 2*time.Minute, Notify: func(text string) { notices = append(notices, text) }})
		want := []string{"up to 2m0s for a controller", "up to 1m0s for a controller", "giving up"}
		if !slices.EqualFunc(notices, want, strings.Contains) {
			t.Errorf("got %q, want %q", notices, want)
		}
	})
}

// systemd forces a poweroff or a reboot after 30 minutes (JobTimeoutSec), and Kolla's unit has a limit of its own.
func TestDepartEndsBeforeSystemdEndsIt(t *testing.T) {
	unit, err := os.ReadFile("../../../ansible/roles/install/templates/kolla/depart.service.j2")
	if err != nil {
		t.Fatal(err)
	}
	_, value, _ := strings.Cut(string(unit), "\nTimeoutStopSec=")
	limit, err := time.ParseDuration(strings.TrimSuffix(strings.TrimSpace(value), "in"))
	if err != nil {
		t.Fatal(err)
	}
	inequality.Less(t, AnswerTimeout+timing.DepartTimeout, limit, "under Kolla, systemd would end the wait")
	inequality.Less(t, limit, 30*time.Minute, "systemd would force the shutdown")
}

func TestIsShuttingDown(t *testing.T) {
	const stop = "731 pacemaker_remote.service stop running\n"
	if IsShuttingDown(stop) || !IsShuttingDown(stop+"702 shutdown.target start waiting\n") {
		t.Error("a shutdown is not told from a stop of the service")
	}
}

func TestDepartureOf(t *testing.T) {
	const stop = "731 pacemaker_remote.service stop  running\n"
	for jobs, want := range map[string]cluster.Departure{
		stop + "620 reboot.target start waiting\n":       cluster.Rebooting,
		stop + "620 kexec.target start waiting\n":        cluster.Rebooting,
		stop + "620 poweroff.target start waiting\n":     cluster.Left,
		"731 pacemaker_remote.service restart running\n": cluster.Left,
		"": cluster.Left,
	} {
		if got := DepartureOf(jobs); got != want {
			t.Errorf("%q: got %q", jobs, got)
		}
	}
}
