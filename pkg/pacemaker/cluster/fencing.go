package cluster

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// Fencing is a completed entry of Pacemaker's fencing history: an off or a reboot that succeeded or failed.
type Fencing struct {
	// Target is the name of the fenced node.
	Target    string
	Completed time.Time
	// Failed is true if none of the machine's fencing levels succeeded.
	Failed bool
	// Confirmed is true if no device was used: an operator confirmed with 'stonith_admin --confirm' that the node is
	// off.
	Confirmed bool
	// Requested is true if a client other than the cluster itself has asked for it.
	Requested bool
	// MayRun is true if the node may still be powered on after a success, because its devices include
	// fence_nova_patience, which succeeds when the host is reachable. Pacemaker's history, its alerts and
	// node_fenced do not distinguish that success from a power-off. Only the hook does: Pacemaker calls it only once
	// the power is off. MayRun is also true while the node has a cib.SharedPower.
	MayRun bool
	// NeedsRecord is true for a remote node whose success proves nothing without the hook's record. Either its watchdog
	// may have been trusted, or the hook follows each of its power devices. The second rule also covers a success by a
	// watchdog level that has been removed since.
	NeedsRecord bool
}

// CutPower reports whether a fence device is known to have cut the node's power. A manual confirmation is no proof:
// operators also use it to clear the state of a running host.
func (f Fencing) CutPower() bool { return !f.Failed && !f.Confirmed && !f.MayRun }

// fenceTimeout limits a fencing request. Pacemaker's own limit, stonith-timeout, is one to a few minutes per device
// and level.
const fenceTimeout = 10 * time.Minute

// historyArgs make stonith_admin print the whole fencing history. Without --verbose it prints only one event, the
// oldest success (pcmk__fence_history in lib/pacemaker, the same in 2.1.5 and 3.0.2).
var historyArgs = []string{"--history", "*", "--verbose", "--output-as=xml"}

// manualDelegate is the delegate of a manually confirmed fencing in the history (a constant in fenced_remote.c, the
// same in 2.1.5 and 3.0.2).
const manualDelegate = "a human"

// Fencings returns the completed fencings, newest first. Pacemaker keeps the history as long as any controller is
// running.
func (Pacemaker) Fencings(ctx context.Context) ([]Fencing, error) {
	out, _, err := run(ctx, 0, "stonith_admin", historyArgs...)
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
	c, err := cib.Parse(out)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	hooks, shared := c.OfType(cib.Hook), c.SharedPower()
	for n, f := range fencings {
		cover := coverOf(c, hooks, f.Target)
		fencings[n].MayRun = c.MaySpare(f.Target) || !shared[f.Target].IsZero()
		fencings[n].NeedsRecord = cover.RemoteWatchdog || !cover.Member && !cover.Gap
	}
	return fencings, nil
}

// events parses the fencing history from stonith_admin's output.
func events(out []byte) ([]*cib.Element, error) {
	root, err := readXML("stonith_admin", out, "list")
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
			Confirmed: e.Attr("delegate") == manualDelegate, Requested: !strings.HasPrefix(e.Attr("client"), controllerClient)})
	}
	return fencings, nil
}

// fencingTime parses the format of Pacemaker's timespec_string, with or without fractional seconds: "2026-03-01
// 03:00:11 +01:00", "2026-03-01 03:00:11.123456Z".
func fencingTime(text string) (time.Time, error) {
	for _, zone := range []string{" +", " -"} {
		text = strings.Replace(text, zone, zone[1:], 1)
	}
	return time.Parse("2006-01-02 15:04:05Z07:00", text)
}

// controllerClient is the prefix of the client name when the cluster itself requests a fencing, as opposed to an
// operator or another program.
const controllerClient = "pacemaker-controld."

// FencingRequester returns the name of a client, other than the cluster itself, with a pending request to fence node,
// or "" if there is none.
func (Pacemaker) FencingRequester(ctx context.Context, node string) (string, error) {
	out, _, err := run(ctx, 0, "stonith_admin", historyArgs...)
	if err != nil {
		return "", err
	}
	all, err := events(out)
	for _, e := range all {
		client := e.Attr("client")
		if e.Attr("target") == node && e.Attr("status") == "pending" && e.Attr("action") != "on" &&
			!strings.HasPrefix(client, controllerClient) {
			return client, nil
		}
	}
	return "", err
}

// requestAttribute has the time of a request by Power.Off, while that is in progress. The fencer merges a request into a
// running fencing of the same node, and then lists it only on the requester's controller (merge_duplicates in
// fenced_remote.c).
const requestAttribute Attribute = "nova-evac-fencing-requested"

// IsFencingRequested reports whether a client other than the cluster itself is asking for the fencing of a node.
func (p Pacemaker) IsFencingRequested(ctx context.Context, node string) (bool, error) {
	client, err := p.FencingRequester(ctx, node)
	if client != "" || err != nil {
		return client != "", err
	}
	requests, err := requestAttribute.Values(ctx)
	at, _ := strconv.ParseInt(requests[KeyOf(node)], 10, 64)
	return time.Since(time.Unix(at, 0)) < fenceTimeout, err // a process that is killed leaves its request behind
}
