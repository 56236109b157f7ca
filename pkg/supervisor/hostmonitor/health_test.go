package hostmonitor

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

const good, bad = cluster.HealthGood, cluster.HealthBad

// rack is the facts of four healthy hosts, c1 to c4, as a monitor has them that fences after five minutes.
type rack struct {
	Facts
	services []nova.Service
	// forecast is the result of each forecast.
	forecast veto
}

func newRack() *rack {
	r := &rack{
		Now: died, Acts: true, Memory: map[string]*Memory{}, Health: HealthReadings{"storage": {}, "tenant": {}, "#health": {}},
		View:           cluster.View{Quorum: true, Nodes: map[string]cluster.Node{"ctl1": {Online: true}}},
		Coverage:       cluster.Coverage{Nodes: map[string]cluster.Cover{}},
		HealthSettings: settings.Health{Attributes: []string{"storage", "tenant"}, FenceAfter: 5 * time.Minute}}
	r.Coverage.Probed = map[string]map[string]bool{"storage": {}, "tenant": {}}
	for n := range 4 {
		name := fmt.Sprint("c", n+1)
		r.services = append(r.services, nova.Service{Host: name, Up: true, Enabled: true})
		r.View.Nodes[name] = cluster.Node{Online: true, Remote: true}
		r.Coverage.Nodes[name] = cluster.Cover{Plug: name, Hooked: true}
		r.Memory[name] = &Memory{guests: inspection{complete: true}, count: instanceCount{total: 2, running: 2, at: died}}
		for _, readings := range r.Health {
			readings[name] = good
		}
		for _, nodes := range r.Coverage.Probed {
			nodes[name] = true
		}
	}
	r.poll(time.Minute)
	return r
}

// poll polls every five seconds for d. It returns the time after which a host is first due for a fencing, or 0.
func (r *rack) poll(d time.Duration) time.Duration {
	for passed := urgentInterval; passed <= d; passed += urgentInterval {
		r.Now, r.Directory = r.Now.Add(urgentInterval), hostname.NewDirectory(r.services, "", history.Clock{})
		r.noteHealth(r.hosts())
		for _, h := range r.hosts() {
			if h.healthFencing.needsForecast(r.Now) {
				h.healthFencing.forecast, h.healthFencing.forecastAt = r.forecast, r.Now
			}
		}
		for a := range maps.Values(plan(r.Facts)) {
			if a == fenceUnhealthy {
				return passed
			}
		}
	}
	return 0
}

func (r *rack) set(health cluster.Health, nodes ...string) {
	for _, node := range nodes {
		r.Health["storage"][node] = health
	}
}

func (r *rack) setNode(name string, node cluster.Node) { r.View.Nodes[name] = node }

func (r *rack) record(host string, phase record.Phase) {
	r.Records = []record.Stored{{Host: host, Phase: phase, Gen: 1}}
}

func (r *rack) configure(change func(*cluster.Cover)) {
	cover := r.Coverage.Nodes["c1"]
	change(&cover)
	r.Coverage.Nodes["c1"] = cover
}

// onTime is the result of poll for a fault that begins with it.
const onTime = 5*time.Minute + urgentInterval

func TestAnUnhealthyHostIsFencedOnlyWhereAllAgrees(t *testing.T) {
	remote := cluster.Node{Online: true, Remote: true}
	for name, c := range map[string]struct {
		change func(r *rack)
		// says is part of the message.
		says string
	}{
		"all agrees":        {func(*rack) {}, "It is fenced and evacuated when"},
		"the option is off": {func(r *rack) { r.HealthSettings.FenceAfter = 0 }, "fence_unhealthy_after is not set"},
		"the attribute is not listed": {
			func(r *rack) { r.set(good, "c1"); r.Health["#health"]["c1"] = bad }, string(vetoNotListed)},
		"another host has the fault": {func(r *rack) { r.set(bad, "c2") }, "Check the storage and the network"},
		"one other host reports":     {func(r *rack) { r.set(cluster.HealthUnknown, "c2", "c3") }, string(vetoWitnesses)},
		"no agent renews the reports": {func(r *rack) {
			remote.MaintenanceMode = true
			r.setNode("c2", remote)
			r.setNode("c3", remote)
		}, string(vetoWitnesses)},
		"no resource sets the attribute": {func(r *rack) { delete(r.Coverage.Probed, "storage") }, string(vetoNoProbeResource)},
		"its probe is not running":       {func(r *rack) { delete(r.Coverage.Probed["storage"], "c1") }, string(vetoStaleAttribute)},
		"those of the others are not": {
			func(r *rack) { r.Coverage.Probed["storage"] = map[string]bool{"c1": true, "c2": true} }, string(vetoWitnesses)},
		"another host was fenced for its health": {func(r *rack) {
			r.Coverage.LastHealthFencing = record.HealthFencing{Host: "c2", Stamp: record.Stamp{At: r.Now}}
		}, "one host in an hour"},
		"another host has another fault": {func(r *rack) { r.Health["tenant"]["c2"] = bad }, "c2 fails a health check"},
		"another host is evacuated":      {func(r *rack) { r.record("c2", record.Evacuated) }, "c2 is down"},
		"a host outside is evacuating":   {func(r *rack) { r.record("c9", record.Evacuating) }, "c9 is down"},
		"another host is to be fenced":   {func(r *rack) { r.setNode("c2", cluster.Node{Remote: true, Unclean: true}) }, "c2 is down"},
		"another host is silent":         {func(r *rack) { r.services[1].Up = false }, "c2 is down"},
		"another host has guests off":    {func(r *rack) { r.Memory["c2"].guests.off = []nova.Server{{}} }, "c2 is down"},
		"another host reboots": {func(r *rack) {
			r.Coverage.Nodes["c2"] = cluster.Cover{Plug: "c2", Hooked: true, Connection: cluster.Connection{Parked: cluster.Rebooting}}
		}, "c2 is down"},
		"it is disabled": {func(r *rack) { r.services[0].Enabled = false }, "disabled it in Nova"},
		"it is disarmed": {func(r *rack) { r.Disarmed = []record.Disarmed{{Host: "c1"}} }, "it is disarmed"},
		"it is in standby": {
			func(r *rack) { r.setNode("c1", cluster.Node{Online: true, Remote: true, Standby: true}) }, "standby"},
		"it has a record":          {func(r *rack) { r.record("c1", record.Returning) }, string(vetoRecorded)},
		"it is being fenced":       {func(r *rack) { r.configure(func(c *cluster.Cover) { c.Connection.Banned = true }) }, string(vetoBeingFenced)},
		"its level lacks the hook": {func(r *rack) { r.configure(func(c *cluster.Cover) { c.Gap = true }) }, string(vetoNoRecord)},
		"fencing is disabled":      {func(r *rack) { r.Coverage.FencingOff = true }, string(vetoNoRecord)},
		"a controller is lost":     {func(r *rack) { r.setNode("ctl1", cluster.Node{Unclean: true}) }, string(vetoController)},
		"it shares its BMC": {func(r *rack) { r.configure(func(c *cluster.Cover) { c.SharedPower.OtherNode = "c2" }) },
			string(vetoSharedPower)},
		"it is a member, and another is off": {func(r *rack) {
			r.configure(func(c *cluster.Cover) { c.Member = true })
			r.setNode("ctl1", cluster.Node{})
		}, string(vetoController)},
		"its cell is down":            {func(r *rack) { r.services[0].Partial = true }, string(vetoNovaUnknown)},
		"it has no running instance":  {func(r *rack) { r.Memory["c1"].count.running = 0 }, "No instance runs there"},
		"an instance could not move":  {func(r *rack) { r.forecast = "a disk would be lost" }, "because a disk would be lost"},
		"the supervisor has just run": {func(r *rack) { r.Memory["c1"].healthMemory = healthMemory{} }, string(vetoNeverGood)},
		"this is a survey":            {func(r *rack) { r.Acts = false }, string(vetoNoSupervisor)},
	} {
		t.Run(name, func(t *testing.T) {
			r, want := newRack(), time.Duration(0)
			if name == "all agrees" {
				want = onTime
			}
			r.set(bad, "c1")
			c.change(r)
			if got := r.poll(8 * time.Minute); got != want {
				t.Errorf("it is due after %v, want %v", got, want)
			}
			m := r.hosts()[0].healthMessage()
			wording.CheckMessage(t, m)
			if !strings.Contains(m.String(), c.says) || !strings.Contains(m.Action, "host --fence c1") && !r.hosts()[0].isIdle() {
				t.Errorf("the message lacks %q, or the command: %s", c.says, m)
			}
		})
	}
}

func TestTheTimeUntilAFencingStartsOver(t *testing.T) {
	for name, c := range map[string]struct {
		// interrupt is called when the attribute of c1 has been bad for four minutes.
		interrupt func(r *rack)
		want      time.Duration
	}{
		"nothing happens":       {func(*rack) {}, onTime - 4*time.Minute},
		"it is good for a poll": {func(r *rack) { r.set(good, "c1"); r.poll(urgentInterval); r.set(bad, "c1") }, onTime},
		"it is missing for a poll": {
			func(r *rack) { r.set(cluster.HealthUnknown, "c1"); r.poll(urgentInterval); r.set(bad, "c1") }, onTime},
		"it is the last to recover from a common fault": {func(r *rack) {
			r.set(bad, "c2", "c3", "c4")
			r.poll(10 * time.Minute)
			r.set(good, "c2", "c3", "c4")
		}, 5*time.Minute + faultSettling},
		"maintenance mode has stopped its agent": {func(r *rack) {
			r.View.MaintenanceMode = true
			r.poll(10 * time.Minute)
			r.View.MaintenanceMode = false
		}, onTime},
		"its probe was paused": {func(r *rack) {
			r.Coverage.Probed["storage"]["c1"] = false
			r.poll(10 * time.Minute)
			r.Coverage.Probed["storage"]["c1"] = true
		}, onTime},
		"the polls have failed": {func(r *rack) { r.Now = r.Now.Add(maxProbeGap) }, onTime},
	} {
		r := newRack()
		r.set(bad, "c1")
		r.poll(4 * time.Minute)
		c.interrupt(r)
		if got := r.poll(10 * time.Minute); got != c.want {
			t.Errorf("%s: it is due after %v, want %v", name, got, c.want)
		}
	}
}

func TestAShortFenceUnhealthyAfterIsRaised(t *testing.T) {
	r := newRack()
	r.HealthSettings.FenceAfter = 5 * time.Second
	r.set(bad, "c1")
	if got := r.poll(10 * time.Minute); got != time.Minute+urgentInterval {
		t.Errorf("it is due after %v", got)
	}
}

func TestAHostIsFencedOnceForOneFault(t *testing.T) {
	for goodFor, want := range map[time.Duration]time.Duration{0: 0, 2 * time.Minute: onTime} {
		r := newRack()
		r.set(bad, "c1")
		r.poll(onTime)
		r.record("c1", record.Evacuated)
		r.set(cluster.HealthUnknown, "c1")
		r.poll(10 * time.Minute)
		r.Records = nil
		r.set(good, "c1")
		r.poll(goodFor)
		r.set(bad, "c1")
		if got := r.poll(10 * time.Minute); got != want {
			t.Errorf("after it was good for %v, it is due after %v, want %v", goodFor, got, want)
		}
	}
}

func TestTheNextHealthFencingWaitsForAnHour(t *testing.T) {
	const hour = time.Hour + 5*time.Minute
	for name, c := range map[string]struct {
		by    string
		ahead time.Duration // of that machine's clock
		seen  bool
		want  time.Duration
	}{
		"this controller has fenced":           {"ctl1", 0, false, hour},
		"it has seen another do so":            {"ctl2", -20 * time.Minute, true, hour},
		"it has started since":                 {"ctl2", 0, false, hour + record.MaxClockSkew},
		"and the other's clock is far behind":  {"ctl2", -record.MaxClockSkew, false, hour},
		"a clock that is years ahead was seen": {"ctl2", 50000 * time.Hour, true, hour},
	} {
		r := newRack()
		r.Machine = "ctl1"
		r.Coverage.LastHealthFencing = record.HealthFencing{Host: "c2", Stamp: record.Stamp{At: r.Now.Add(c.ahead), By: c.by}}
		if c.seen {
			r.HealthFencingSeenAt = r.Now
		}
		r.set(bad, "c1")
		if got := r.poll(2 * time.Hour); got != c.want {
			t.Errorf("%s: it is due after %v, want %v", name, got, c.want)
		}
	}
}

func TestWhichAttributeAReturningHostAwaits(t *testing.T) {
	const unknown = cluster.HealthUnknown
	for name, c := range map[string]struct {
		before, after cluster.Health
		online        time.Duration
		want          string
	}{
		"it is repaired":                        {bad, good, urgentInterval, ""},
		"it is not":                             {bad, bad, 10 * time.Minute, "storage"},
		"its agent does not report any more":    {bad, unknown, 10 * time.Minute, "storage"},
		"it has broken meanwhile":               {good, bad, urgentInterval, "storage"},
		"its agent has not reported yet":        {good, unknown, reportTime, "storage"},
		"it has no agent, and has had the time": {unknown, unknown, reportTime + urgentInterval, ""},
	} {
		r := newRack()
		r.Health["#health"]["c1"] = bad // it is not listed
		r.set(c.before, "c1")
		r.poll(time.Minute)
		r.record("c1", record.Evacuated)
		r.setNode("c1", cluster.Node{Remote: true})
		r.poll(5 * time.Minute)
		r.setNode("c1", cluster.Node{Remote: true, Online: true})
		r.set(c.after, "c1")
		r.poll(c.online)
		if got := Classify(r.Facts).AwaitedAttributes["c1"]; got != c.want {
			t.Errorf("%s: it awaits %q, want %q", name, got, c.want)
		}
	}
}
