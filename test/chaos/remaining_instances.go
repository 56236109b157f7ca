package chaos

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- instances that are down on a host that has returned

// brokenName is the name of instances whose rebuilds fail on every host.
const brokenName = "broken"

// addBrokenInstances adds such instances in some worlds, and lets reboots take their time.
func (w *world) addBrokenInstances(cfg *novasim.Config) {
	cfg.RebootTime = time.Duration(max(0, w.chance("reboot")-0.5) * float64(time.Minute))
	if (w.guards.noBindings || w.chance("broken") < 0.15) && !w.restoresNova() {
		w.count("rebuilds of an instance fail on every host")
		cfg.Instances = append(cfg.Instances, novasim.Batch{Count: 1 + int(w.chance("how many broken")*2), Host: w.hosts[0],
			Name: brokenName, RebuildFault: "Image could not be found."})
	}
}

// repairBrokenInstances has an operator remove the cause of those failures, long after the chaos. Where their host
// could return, they run there by then.
func (w *world) repairBrokenInstances() {
	if time.Since(w.began) < 3*chaosTime {
		return
	}
	for _, i := range w.cloud.State().Instances {
		if strings.HasPrefix(i.Name, brokenName) && w.actedAt["mend "+i.ID].IsZero() {
			w.actedAt["mend "+i.ID] = time.Now()
			_ = w.cloud.MendInstance(i.ID)
		}
	}
}

// advisedCommand finds the commands in the text of a record.
var advisedCommand = regexp.MustCompile(`openstack server (set --state active|reboot --hard|stop|resize confirm) ([0-9a-f-]{36})|` +
	`openstack port set --host (\S+) (\S+)|volume_attachment (refresh) (\S+)|On (\S+): virsh (?:destroy|domstate) ([0-9a-f-]{36})`)

// repairInstances has an operator run the commands that a record names for an instance that is down, as soon as it asks for that.
func (w *world) repairInstances(r record.Stored) {
	// The text may be a minute old, and Nova's state newer. So the operator gives it that long to change.
	text, about := r.Status.String(), "read "+r.Host+r.Status.String()
	if w.actedAt[about].IsZero() {
		w.actedAt[about] = time.Now()
	}
	if time.Since(w.actedAt[about]) >= time.Minute { // these page nobody
		all := text
		if r.Failed > 1 { // the record describes only the most urgent instance, and says how to see all
			all = w.instancesOf(r.Host)
		}
		w.repeatDecision(all)
		w.bootPaused(all)
		w.stopUnasked(all)
	}
	if read := time.Since(w.actedAt[about]); read < time.Minute || !status.OfRecord(r.Record, nil).NeedsOperator(r.Updated.Add(read)) || !w.hasBooted(w.novaName(r.Host)) {
		return
	}
	delete(w.actedAt, about)
	if strings.Contains(text, "To see the commands") || strings.Contains(text, dismissal) && r.Failed > 1 {
		text = w.instancesOf(r.Host)
	}
	defer w.dismissWarnings(r, text)
	for _, m := range advisedCommand.FindAllStringSubmatch(text, -1) {
		id := m[2] + novasim.InstanceOf(m[4]) + m[6] + m[8]
		if w.awaitsHealing(id) {
			continue
		}
		w.needsOperator("repair an instance")
		var err error
		switch request := "req-operator-" + id; {
		case m[3] != "":
			err = w.cloud.BindPort(m[4], m[3])
		case m[5] != "":
			err = w.cloud.RefreshVolumes(id)
		case strings.Contains(m[0], "domstate") && w.cloud.Instance(id).Host == m[7]:
			continue // this operator has just followed the manual's other row, and made that host the instance's
		case m[7] != "": // after domstate, the manual offers this for shared disks
			w.cloud.Undefine(id, m[7])
		case m[1] == "set --state active":
			err = w.cloud.ResetState(id, "active", "")
		case m[1] == "resize confirm":
			err = w.cloud.ConfirmResize(id, request)
		default:
			if strings.Contains(strings.ToLower(text), "if no other host has a guest of it") {
				w.removeOtherGuests(id)
			}
			if m[1] == "stop" {
				err = w.cloud.Stop(id, request)
			} else {
				err = w.cloud.Reboot(id, request)
			}
		}
		w.log("an operator runs %q, as the record of %s asks: %v", m[0], r.Host, err)
	}
}

var pausedAdvice = regexp.MustCompile(`was paused when its host failed[^|\n]*?openstack server reboot --hard (\S{36})`)

// bootPaused has an operator boot the instances that a record reports as paused, although it pages nobody for them.
func (w *world) bootPaused(text string) {
	for _, m := range pausedAdvice.FindAllStringSubmatch(text, -1) {
		w.log("an operator boots %s, which was paused: %v", m[1][:8], w.cloud.Reboot(m[1], "req-operator-"+m[1]))
	}
}

// instancesOf returns what `status HOST --instances` says about the instances, on the first controller that answers.
func (w *world) instancesOf(recorded string) (text string) {
	for _, s := range w.supervisors() {
		for _, h := range s.Handle(w.t.Context(), control.Request{Op: control.OpStatus, Instances: true}).Hosts {
			for _, i := range h.Instances {
				if h.Host == recorded {
					text += i.Why + "\n"
				}
			}
		}
		if text != "" {
			break
		}
	}
	return text
}

// peerWanted finds the hosts that an instance with a shared disk waits for.
var peerWanted = regexp.MustCompile(`(?:Return one of them to service|If that one cannot return): nova-evac admit (\S+)`)

// peerDisabled finds such a host that an operator has disabled or drained.
var peerDisabled = regexp.MustCompile(`(?:openstack compute service set --enable|nova-evac maintenance --end) (\S+)`)

// admitPeer has an operator admit the first of those hosts that can return, if a record asked for that ten minutes ago
// and does so now. It may have said something else in between.
func (w *world) admitPeer(r record.Stored) {
	peers, about := peerWanted.FindAllStringSubmatch(r.Status.String(), -1), "peer "+r.Host
	switch since := w.actedAt[about]; {
	case peers == nil:
	case since.IsZero():
		w.actedAt[about] = time.Now()
	case time.Since(since) > 10*time.Minute:
		delete(w.actedAt, about)
		w.needsOperator("admit a host that shares disks")
		for _, peer := range peers {
			about := w.nth(about)
			err := w.admit(about, peer[1], w.shell(about))
			if w.log("an operator admits %s, as the record of %s asks: %v", peer[1], r.Host, err); err == nil && w.hasBooted(w.novaName(peer[1])) {
				return
			}
		}
		if w.anyRecordContains(w.novaName(r.Host), "mount the storage on another host") {
			w.shareWithAll()
		}
	}
}

// noteSplitRecord notes a host that has got a second record before it returned to service: under another name, or because
// the CIB had lost the first one a moment before.
func (w *world) noteSplitRecord(host string, made record.Record) {
	all, _ := w.records.Query(context.Background())
	another := slices.ContainsFunc(all, func(r record.Stored) bool { return w.novaName(r.Host) == host && r.ID != made.ID })
	for _, h := range w.cloud.State().Hosts {
		marker, _ := record.ParseMarker(h.DisabledReason)
		another = another || h.Name == host && h.ForcedDown && made.Gen == 1 && marker.ID != made.ID
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.splitRecord[host] = w.splitRecord[host] || another
}

// removeOtherGuests has an operator run virsh list on each host, and remove the guests that Nova does not know of.
func (w *world) removeOtherGuests(id string) {
	i := w.cloud.Instance(id)
	for _, on := range i.GuestsOn {
		if on != i.Host {
			w.cloud.Undefine(id, on)
		}
	}
}
