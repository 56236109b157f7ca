package e2e

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const (
	stopRequest    = `{"os-stop":null}`
	rebootRequest  = `{"reboot":{"type":"HARD"}}`
	errorRequest   = `{"os-resetState":{"state":"error"}}`
	rebuildRequest = `{"rebuild":{"imageRef":"11111111-1111-1111-1111-111111111111"}}`
)

// sweptInstances have the requests that are made for an instance, each of which may be empty, and how it has to end.
var sweptInstances = []struct {
	name string
	// onArrival is made when the evacuation's task is over, and Nova still casts to the dead host.
	beforeFailure, whileDead, onArrival, afterArrival string
	status, actions                                   string
}{
	{name: "a rebuild is lost at the arrival", onArrival: rebuildRequest, status: "ACTIVE", actions: "evacuate rebuild"},
	{name: "a reboot is lost at the arrival", onArrival: rebootRequest, status: "ACTIVE", actions: "evacuate reboot"},
	{name: "a stop is lost at the arrival", onArrival: stopRequest, status: "SHUTOFF", actions: "evacuate stop stop"},
	{name: "it was stopped, and arrives running", beforeFailure: stopRequest, whileDead: errorRequest,
		status: "SHUTOFF", actions: "stop evacuate stop"},
	{name: "the same, and its user has rebooted it since", beforeFailure: stopRequest, whileDead: errorRequest,
		afterArrival: rebootRequest, status: "ACTIVE", actions: "stop evacuate reboot"},
	{name: "its user has stopped it since", afterArrival: stopRequest, status: "SHUTOFF", actions: "evacuate stop"},
	{name: "it is stopped, and its user has rebuilt it since", beforeFailure: stopRequest, afterArrival: rebuildRequest,
		status: "SHUTOFF", actions: "stop evacuate rebuild"},
	{name: "an error without a known cause", afterArrival: errorRequest, status: "ERROR", actions: "evacuate"},
}

// sweepRepairs has instances evacuated while no supervisor runs, as if their owner had died a moment later. So only the
// sweep at the host's return can find what is wrong with them.
func sweepRepairs(c *cluster) {
	const source, dest = "compute-1", "compute-2"
	c.useBrokers(1)
	c.extendHookTimeout()
	c.awaitReturnOnNova(dest)
	ids, api := c.boot(len(sweptInstances), source), c.nova()
	c.watchForSplitBrain(ids)
	ask := func(id, request string) {
		c.Helper()
		if request == "" {
			return
		}
		if code, body := api.send(c, http.MethodPost, "/servers/"+id+"/action", request); code >= http.StatusMultipleChoices {
			c.Fatalf("%s for %s: %d %s", request, id, code, body)
		}
	}
	awaitIdleOn := func(host, id string) {
		c.Helper()
		c.must(lab.Wait(c.Context(), 2*time.Minute, id+" to have no task on "+host, func(context.Context) error {
			if s := api.server(c, id); s.Task != nil || s.Host != host {
				return fmt.Errorf("%+v", s)
			}
			return nil
		}))
	}

	for n, i := range sweptInstances {
		ask(ids[n], i.beforeFailure)
		awaitIdleOn(source, ids[n])
	}
	start := c.stopSupervisors()
	c.must(c.Kill(c.Context(), source, "power"))
	c.must(lab.Wait(c.Context(), 2*time.Minute, source+" to be forced down", func(context.Context) error {
		if s := c.novaService(source); !s.Forced {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	c.Cleanup(func() { c.must(c.SetKnob(dest, "arrival_hang", "")) })
	for n, i := range sweptInstances {
		id := ids[n]
		ask(id, i.whileDead)
		c.must(c.SetKnob(dest, "arrival_hang", "yes"))
		ask(id, fmt.Sprintf(`{"evacuate":{"host":%q}}`, dest))
		awaitIdleOn(source, id)
		ask(id, i.onArrival)
		c.must(c.SetKnob(dest, "arrival_hang", ""))
		if i.onArrival == "" {
			awaitIdleOn(dest, id)
			ask(id, i.afterArrival)
			awaitIdleOn(dest, id)
		}
		c.must(lab.Wait(c.Context(), time.Minute, id+" to arrive", func(context.Context) error {
			if all := c.evacuationsOfInstance(id); all[0].Status != "done" {
				return fmt.Errorf("%+v", all)
			}
			return nil
		}))
	}
	start()

	named := ids[len(ids)-1]
	h := c.awaitHost(source, 10*time.Minute, "to name only the instance in error", func(h status.Host) bool {
		return h.Reason == record.ReasonInstancesDown && h.Failed == 1 && strings.Contains(h.WaitingFor, named)
	})
	if c.Log(h.WaitingFor); h.Urgency != record.ActionRequired {
		c.Errorf("%+v", h)
	}
	_, err := c.execOnAnyController("nova-evac", "forget", "--yes", source)
	c.must(err)
	if s := c.novaService(source); s.Forced || s.Status != "enabled" {
		c.Errorf("%s is not in service: %+v", source, s)
	}
	guests := c.guests()
	for n, i := range sweptInstances {
		s, actions, on := api.server(c, ids[n]), api.actionsSinceCreation(c, ids[n]), guests[ids[n]]
		if s.Status != i.status || s.Task != nil || actions != i.actions || !slices.Equal(on, []string{dest}) {
			c.Errorf("%s: after %q it is %+v, and its guest is on %v", i.name, actions, s, on)
		}
	}
}

// actionsSinceCreation returns the names of an instance's actions, oldest first. Only newer releases record a reset.
func (n novaAPI) actionsSinceCreation(c *cluster, id string) string {
	c.Helper()
	var log struct {
		Actions []struct{ Action string } `json:"instanceActions"`
	}
	n.get(c, "/servers/"+id+"/os-instance-actions", &log)
	var names []string
	for _, a := range slices.Backward(log.Actions) {
		if a.Action != "create" && a.Action != "resetState" {
			names = append(names, a.Action)
		}
	}
	return strings.Join(names, " ")
}
