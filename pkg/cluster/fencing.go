package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// Fencing is a completed entry of Pacemaker's fencing history: an off or a reboot that succeeded or failed.
type Fencing struct {
	// Target is the cluster's name of the machine.
	Target    string
	Completed time.Time
	// Failed is true if none of the machine's fencing levels succeeded.
	Failed bool
	// Confirmed is true if no device was asked: somebody confirmed by 'stonith_admin --confirm' that the machine is off.
	Confirmed bool
	// MayRun is true if the machine may have kept its power: fence_nova_patience is among its devices,
	// and succeeds if the host answers. Pacemaker's history, its alerts and node_fenced do not tell
	// such a success from a power cut. The hook does: Pacemaker calls it only when the power is off.
	MayRun bool
}

// CutPower reports whether a device has cut the machine's power for certain. A confirmation
// by hand does not prove it: people also confirm to clear the state of a host that runs.
func (f Fencing) CutPower() bool { return !f.Failed && !f.Confirmed && !f.MayRun }

// fenceTime bounds a fencing. Pacemaker's own limit, stonith-timeout,
// is one or a few minutes for each device of each level.
const fenceTime = 10 * time.Minute

// history has the arguments that print the whole fencing history. Without --verbose, stonith_admin prints
// one event only, the oldest success (pcmk__fence_history in lib/pacemaker, the same in 2.1.5 and 3.0.2).
var history = []string{"--history", "*", "--verbose", "--output-as=xml"}

// byHand stands in the device's place in the history if somebody confirmed the
// fencing by hand (a constant in fenced_remote.c, the same in 2.1.5 and 3.0.2).
const byHand = "a human"

// Fencings gives the fencing history, the newest fencing first.
// Pacemaker remembers the history for as long as a controller lives.
func (Pacemaker) Fencings(ctx context.Context) ([]Fencing, error) {
	out, _, err := run(ctx, 0, "stonith_admin", history...)
	if err != nil {
		return nil, err
	}
	fencings, err := parseFencings(out)
	if err != nil || len(fencings) == 0 {
		return nil, err
	}
	if out, _, err = run(ctx, 0, "cibadmin", "--query", "--scope", "configuration"); err != nil {
		return nil, err
	}
	c, err := cibconfig.Parse(out)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	for n, f := range fencings {
		fencings[n].MayRun = c.MaySpare(f.Target)
	}
	return fencings, nil
}

// events reads the fencing history as stonith_admin prints it.
func events(out []byte) ([]*cibconfig.Element, error) {
	root, err := readXML("stonith_admin", out)
	return root.Find("list", "fence_event"), err
}

func parseFencings(out []byte) ([]Fencing, error) {
	all, err := events(out)
	if err != nil {
		return nil, err
	}
	var fencings []Fencing
	for _, e := range all {
		status, action := e.Attr("status"), e.Attr("action")
		if status != "success" && status != "failed" || action != "off" && action != "reboot" {
			continue
		}
		at, err := fencingTime(e.Attr("completed"))
		if err != nil {
			return nil, fmt.Errorf("%w: the fencing history: %w", ErrUnavailable, err)
		}
		fencings = append(fencings, Fencing{Target: e.Attr("target"), Completed: at, Failed: status == "failed",
			Confirmed: e.Attr("delegate") == byHand})
	}
	return fencings, nil
}

// fencingTime reads what Pacemaker's timespec_string prints, with or without fractions:
// "2026-03-01 03:00:11 +01:00", "2026-03-01 03:00:11.123456Z".
func fencingTime(text string) (time.Time, error) {
	for _, zone := range []string{" +", " -"} {
		text = strings.Replace(text, zone, zone[1:], 1)
	}
	return time.Parse("2006-01-02 15:04:05Z07:00", text)
}

// controller begins the client's name if the cluster itself asks for a fencing. Other clients are people and programs.
const controller = "pacemaker-controld."

// Wanted names the client, other than the cluster itself, that
// wants a node fenced now. The name is empty if there is none.
func (Pacemaker) Wanted(ctx context.Context, node string) (string, error) {
	out, _, err := run(ctx, 0, "stonith_admin", history...)
	if err != nil {
		return "", err
	}
	all, err := events(out)
	for _, e := range all {
		client := e.Attr("client")
		if e.Attr("target") == node && e.Attr("status") == "pending" && e.Attr("action") != "on" &&
			!strings.HasPrefix(client, controller) {
			return client, nil
		}
	}
	return "", err
}
