package chaos

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/gate"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// ---- the gates' wait for the record of a boot, in the recommended configuration of TestChaos

// waitsForBootRecords reports whether the gates do so. Only supervisors with all their duties answer them.
func (w *world) waitsForBootRecords() bool {
	return w.config.defaults && w.devices.dead != nil && w.guards.areOn()
}

// waitAtGate is the first opening of a gate in a boot. gate.Gate combines these waits only with a gate.Stamp, which reads
// /proc.
func (w *world) waitAtGate(ctx context.Context, g gate.Gate, host string, boot int) error {
	report := func(name string) { w.inBoot(host, boot, func() { w.machines[host].reportedBoot = name }) }
	wait := &gate.BootWait{
		Report: func(_ context.Context, name string, _ cluster.View) (cluster.BootProgress, error) {
			report(name)
			return w.progressOfBoot(name), nil
		},
		Withdraw: func(context.Context) error { report(""); return nil },
	}
	defer report("")
	for {
		if err := g.Wait(ctx); err != nil {
			return err
		}
		if r, found := w.recordOf(host); found && !r.AwaitsGuests() && r.Owner == "" { // it returns the host to service
			return nil
		}
		if waits, _ := wait.Poll(ctx, fmt.Sprint(host, " ", boot), cluster.View{}); !waits {
			return g.Wait(ctx) // a supervisor may have restored a record that holds the gate
		}
		time.Sleep(g.PollInterval)
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

func (w *world) progressOfBoot(name string) cluster.BootProgress {
	switch {
	case cluster.IsListed(w.answeredBoots(), name):
		return cluster.BootSettled
	case len(w.supervisors()) == 0:
		return cluster.NoSupervisorYet
	}
	return cluster.BootPending
}

func (w *world) answeredBoots() map[string][]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.bootAnswers)
}

// reportedBoots returns the values of cluster.BootAttribute.
func (p *process) reportedBoots() (map[string]string, error) {
	if err := p.awaitRunnable(); err != nil {
		return nil, err
	}
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	boots := map[string]string{}
	for host, m := range p.w.machines {
		if m.reportedBoot != "" && m.up {
			boots[p.w.names[host].node] = m.reportedBoot
		}
	}
	return boots, nil
}

// Publish and Published have only the list cluster.AnsweredBoots. The others belong to omitted duties.
func (c processCluster) Publish(_ context.Context, list cluster.NodeList, boots []string) error {
	if err := c.awaitRunnable(); err != nil {
		return err
	}
	if list == cluster.HeardMonitors {
		c.w.silences.heard.Store(c.node.name, boots)
		return nil
	}
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	if c.w.bootAnswers == nil {
		c.w.bootAnswers = map[string][]string{}
	}
	c.w.bootAnswers[c.node.name] = boots
	return nil
}

func (c processCluster) Published(_ context.Context, list cluster.NodeList) (map[string][]string, error) {
	if list == cluster.HeardMonitors {
		return c.w.silences.heardMonitors(), c.awaitRunnable()
	}
	return c.w.answeredBoots(), c.awaitRunnable()
}

func (w *world) bootWithoutRecord() {
	host := w.hosts[0]
	w.hostDies("first", host)
	for len(w.cloud.Migrations(host)) == 0 && time.Since(w.began) < chaosTime {
		time.Sleep(100*time.Millisecond + 31*time.Nanosecond)
	}
	refuseRequests(w, true)
	defer refuseRequests(w, false)
	for _, name := range w.nodeNames() { // the owner would restore the record from its memory
		w.kill(w.nodes[name])
	}
	w.records.Restore(nil)
	for _, name := range w.nodeNames() {
		w.pause("restart "+name, time.Millisecond, time.Second)
		w.start(w.nodes[name])
	}
	w.switchOn("button", host, byOperator, false)
	time.Sleep(3 * time.Minute)
	if w.cloud.Host(host).Compute == "running" {
		w.violate("the gate of %s has opened without a record", host)
	}
}
