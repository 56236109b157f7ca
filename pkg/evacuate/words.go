package evacuate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/choice"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/identity"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Words says what an operator has to know about an evacuation, the most important first. Nothing parses it.
func Words(plan Plan, s Situation) []record.Message {
	if plan.Returned {
		return []record.Message{returned(plan, s)}
	}
	says := []record.Message{down(plan, s.History.Host), danger(plan, s)}
	if len(plan.Instances) > plan.Count(Skipped) {
		says = append(says, unwritten(s.Writes))
	}
	says = append(says, slowest(plan, s))
	for _, state := range []State{Failed, Doubtful, Skipped} {
		says = append(says, example(plan, s, state))
	}
	return append(says, underWay(plan), laterTiers(plan))
}

// down says why Nova does not have the host as down, if it does not.
func down(plan Plan, host string) record.Message {
	switch {
	case plan.ForceDown:
		return record.NoActionNeeded(fmt.Sprintf("Nova is being told that %s is down.", host), "Evacuation starts after that.")
	case !plan.Service.ForcedDown:
		// Somebody has cleared forced_down, and so believes that the host is alive.
		// Its instances may run there: nothing is sent until forced_down is set again.
		return record.Message{
			Problem: fmt.Sprintf("forced_down of %s was cleared in Nova while instances are still on it.", host),
			Next:    "nova-evac has stopped.",
			Action:  "If the host is off: " + forceDown(host),
		}
	}
	return record.Message{}
}

// forceDown returns the command that tells Nova that a host is down.
func forceDown(host string) string {
	return "openstack compute service set --down " + host + " nova-compute"
}

// BootTime is more than a host takes to boot and to start its services.
const BootTime = 15 * time.Minute

// danger says what may happen because a host is on while instances have still to leave it.
func danger(plan Plan, s Situation) record.Message {
	host, signs := s.History.Host, "is on again"
	switch {
	case len(plan.Instances) == plan.Count(Skipped),
		s.Source == SourceOff,
		s.Source == SourceGated,
		s.Source == SourceUnsure && plan.Held == 0:
		return record.Message{}
	case s.Source == SourceUnsure:
		return record.NoActionNeeded(
			fmt.Sprintf("%s may be on again.", host),
			fmt.Sprintf("%s on hold until that is clear, within a minute.",
				few(plan.Held, "instance is", "instances are")),
		)
	case s.Source == SourceRuns:
		signs = "is on again, with nova-compute"
	case plan.Held > 0 && keepsAll(s):
		return record.NoActionNeeded(
			fmt.Sprintf("%s is on again, and %s not moved.", host, few(plan.Held, "instance was", "instances were")),
			"It returns to service with its instances when its nova-compute runs.",
		).Unless(BootTime, "nova-evac host --fence "+host)
	}
	if plan.Held == 0 {
		return record.Message{
			Problem: fmt.Sprintf("DANGER: %s %s, and destroys the disks of instances that are on their way.",
				host, signs),
			Next:   "nova-evac cannot stop it.",
			Action: "Stop it there now: systemctl stop nova-compute",
		}
	}
	return record.Message{
		Problem: fmt.Sprintf("DANGER: %s %s, and %d of its instances may run there.", host, signs, plan.Held),
		Next:    "nova-evac moves none of them, so that none runs twice.",
		Action: record.Steps(
			"To keep them there: nova-evac admit "+host,
			"To power it off and move them, if its power device works: nova-evac host --fence "+host),
	}
}

// unwritten says that Nova's database seems to take no writes, if that is so.
func unwritten(w history.WriteTracker) record.Message {
	if w.StalledFor() <= history.WriteStallTimeout {
		return record.Message{}
	}
	return record.Message{
		Problem: fmt.Sprintf("Nova's database has taken no writes since %s.", clock(w.NoneSince)),
		Next:    "Evacuations continue when it does.",
		Action:  "Look for a backup that locks it, a full disk, or no running nova-compute.",
	}
}

// slowest names the instances that have been starting for too
// long, the oldest first, and says what to do about the oldest.
func slowest(plan Plan, s Situation) record.Message {
	var slow []Verdict
	for _, i := range plan.Instances {
		if i.State == Rebuilding && !i.Began.IsZero() && s.History.Age(i.Began) > history.RebuildOverdue {
			slow = append(slow, i)
		}
	}
	if len(slow) == 0 {
		return record.Message{}
	}
	slices.SortStableFunc(slow, func(a, b Verdict) int { return cmp.Compare(a.Began.Sub(b.Began), 0) })
	oldest, dest := slow[0], cmp.Or(slow[0].Dest, "its new host")
	var names []string
	for _, i := range slow {
		names = append(names, called(i))
	}
	says, long := "%s has been starting on %s for more than %d minutes.", int(history.RebuildOverdue.Minutes())
	if len(slow) > 1 {
		says = "%s have been starting, the first on %s, for more than %d minutes."
	}
	problem := fmt.Sprintf(says, abridged(names), dest, long)
	if service, known := s.History.ServiceOf(oldest.Dest); known && !service.Up && !service.ForcedDown {
		return record.Message{
			Problem: problem,
			Next:    "nova-compute does not run there.",
			Action:  fmt.Sprintf("Start it, or power %s off: nova-evac host --fence %[1]s", dest),
		}
	}
	return record.Message{
		Problem: problem,
		Next:    "Wait while its disk is still being copied.",
		Action: fmt.Sprintf("If nova-compute on %s or Nova's database was restarted meanwhile, %s is stuck. "+
			"Only then, to start it again: openstack server set --state error %s", dest, called(oldest), oldest.ID),
	}
}

// underWay says how many instances are under way, and how many are queued behind them.
func underWay(plan Plan) record.Message {
	where := map[string]int{}
	for _, i := range plan.Instances {
		if i.State == Rebuilding && i.Dest != "" {
			where[i.Dest]++
		}
	}
	var on, parts []string
	for _, host := range slices.Sorted(maps.Keys(where)) {
		on = append(on, fmt.Sprintf("%s %d", host, where[host]))
	}
	if n := plan.Count(Rebuilding, Sent) + len(plan.Send); n > 0 {
		text := fmt.Sprintf("%d starting on other hosts", n)
		if len(on) > 0 {
			text += " (" + strings.Join(on, ", ") + ")"
		}
		parts = append(parts, text)
	}
	if n := plan.Count(Waiting) - plan.later() - len(plan.Send); n > 0 && plan.Held == 0 {
		parts = append(parts, fmt.Sprintf("%d queued (%d at a time)", n, plan.Slots))
	}
	if len(parts) == 0 {
		return record.Message{}
	}
	return record.NoActionNeeded("Instances: "+strings.Join(parts, ", ")+".", "")
}

// laterTiers says what the instances of later tiers wait for.
func laterTiers(plan Plan) record.Message {
	n := plan.later()
	if n == 0 || plan.Held > 0 {
		return record.Message{}
	}
	if !plan.TierBegins.IsZero() {
		return record.NoActionNeeded(
			fmt.Sprintf("Tier %d starts at %s (tier_delay); %s for it.",
				plan.Tier, clock(plan.TierBegins), few(n, "instance waits", "instances wait")),
			"",
		)
	}
	var first []string
	for _, i := range plan.Instances {
		if i.Awaited {
			first = append(first, called(i))
		}
	}
	return record.NoActionNeeded(
		fmt.Sprintf("%s for tier %d to be back: %s.",
			few(n, "instance of a later tier waits", "instances of later tiers wait"), plan.Tier, abridged(first)),
		"",
	)
}

// few counts one or more.
func few(n int, one, more string) string {
	if n == 1 {
		more = one
	}
	return fmt.Sprintf("%d %s", n, more)
}

// called returns an instance's name, or its id if it has none.
func called(i Verdict) string { return cmp.Or(i.Name, i.ID) }

// example says how many instances are in a state, and why the first one is.
func example(plan Plan, s Situation, state State) record.Message {
	n := plan.Count(state)
	if n == 0 {
		return record.Message{}
	}
	at := slices.IndexFunc(plan.Instances, func(i Verdict) bool { return i.State == state })
	m := why(plan.Instances[at], s.History.Instances[at], s)
	if n == 1 {
		return m
	}
	all := map[State]string{
		Failed:   "could not be started elsewhere yet",
		Doubtful: "may be starting elsewhere already",
		Skipped:  "stay on " + s.History.Host,
	}[state]
	m.Problem = fmt.Sprintf("%d instances %s. One of them: %s", n, all, m.Problem)
	return m.WithCommand("see all", fmt.Sprintf("nova-evac status %s --instances", s.History.Host))
}

// whys says, by instance, why an instance is not under way.
func whys(plan Plan, s Situation) map[string]record.Message {
	all := map[string]record.Message{}
	for n, i := range plan.Instances {
		if slices.Contains([]State{Failed, Doubtful, Skipped}, i.State) {
			all[i.ID] = why(i, s.History.Instances[n], s)
		}
	}
	return all
}

// why says why an instance is in its state, what comes next, and what can be done.
func why(i Verdict, of history.Instance, s Situation) record.Message {
	name, host := called(i), s.History.Host
	// An instance that stays runs again when its host does.
	stays := func(problem string, args ...any) record.Message {
		m := record.NoActionNeeded(fmt.Sprintf(problem, args...), fmt.Sprintf("It starts on %s again when that is back.", host))
		if !s.GoesHome {
			m.Action = fmt.Sprintf("To start it, power %s on when all others have left.", host)
		}
		return m
	}
	switch i.Reason {
	case CameSince:
		return record.NoActionNeeded(
			fmt.Sprintf("%s came to %s after that was fenced.", name, host),
			"The host is on again, and runs it.",
		)
	case LeftInError:
		return record.NoActionNeeded(fmt.Sprintf("%s was in error when %s died.", name, host), "It stays there (leave_error).")
	case NotEvacuable:
		return record.NoActionNeeded(
			fmt.Sprintf("%s stays on %s: Nova does not evacuate an instance that is %s.",
				name, host, of.Server.VMState),
			"When the host is back, nova-evac names the command that starts it there.",
		)
	case BeingDeleted:
		return record.NoActionNeeded(
			fmt.Sprintf("%s is being deleted by its user.", name),
			"An evacuation would bring it back, so it stays.",
		)
	case LocalDisk:
		return stays("%s has its disk on %s, and would lose it elsewhere (local_disks).", name, host)
	case FailsEverywhere:
		return stays("%s cannot be rebuilt on other hosts (%s).", name,
			bare(cmp.Or(of.Server.Fault, of.Last.Events.Failure, "Nova does not say why")))
	case NoRoom:
		if i.SharedDisk {
			return stays("%s", noPeer(name, s))
		}
		return stays("No other host takes %s (%s).", name, cmp.Or(bare(of.Server.Fault), "No valid host was found"))
	case RefusedForGood:
		return stays("Nova refuses to evacuate %s (%s).", name, bare(s.Attempts[i.ID].Err))
	case NoSuchEvacuation:
		return stays("%s stays: Nova evacuates nothing from a hypervisor of the kind %s.", name, s.NoEvacuation)
	case HostWantedBack:
		return stays("%s stays: %s returns to service with it.", name, host)
	case LeftByRule:
		return stays("%s stays, as instance_rules says (%s).", name, i.Choice.Rule)
	case CannotStop:
		return stays("%s stays: instance_rules wants it stopped (%s), which takes Nova 2023.1 or later.",
			name, i.Choice.Rule)
	case AnswerLost:
		return record.NoActionNeeded(
			fmt.Sprintf("Nova's answer about %s was lost.", name),
			fmt.Sprintf("nova-evac starts it again %s, unless Nova shows that it is starting.",
				later(s.Attempts[i.ID].Lost, s.Now)),
		)
	case SentBefore:
		return record.NoActionNeeded(
			fmt.Sprintf("%s may be starting elsewhere already: the controller that was evacuating it died.", name),
			fmt.Sprintf("That is known %s.", later(s.Doubt, s.Now)),
		)
	}
	return failed(i, of, s)
}

// later says when it will be known whether a request has taken effect.
func later(l history.InFlightWindow, now time.Time) string {
	if !l.Until.After(now) {
		return "some time after Nova's database takes a write"
	}
	return "at " + clock(l.Until)
}

// sentFor says why an instance is sent.
func sentFor(i Verdict, of history.Instance, s Situation) string {
	switch state := of.Server.VMState; {
	case i.Reason != NoReason:
		return why(i, of, s).Description()
	case i.Choice.Stopped:
		return fmt.Sprintf("%s, and instance_rules has %q: evacuated, and stopped", state, i.Choice.Rule)
	case state == "stopped" && of.Server.Starting():
		return "stopped, and its user has asked for a start: evacuated, and runs"
	case i.Reset != "":
		return fmt.Sprintf("%s, and reset_states has it: reset to error, and booted", state)
	case state == "error":
		return "in error: evacuated, and runs afterwards"
	case state == "stopped":
		return "stopped: evacuated, and stays stopped"
	case i.SharedDisk:
		return state + ": evacuated to a host that shares its disk, and runs"
	default:
		return state + ": evacuated, and runs"
	}
}

// keptFor says why an instance is not sent.
func keptFor(i Verdict, of history.Instance, s Situation) string {
	if i.State == Rebuilding {
		return "Nova is rebuilding it already: what comes of that is waited for"
	}
	return why(i, of, s).Description()
}

// failed says why the last attempt to evacuate an instance came to nothing.
func failed(i Verdict, of history.Instance, s Situation) record.Message {
	name := called(i)
	m := record.NoActionNeeded(fmt.Sprintf("The evacuation of %s came to nothing.", name), "nova-evac tries again by itself.")
	if s.Attempts[i.ID].Failures >= enoughTries {
		m.Action = "Find out what is wrong: nova-evac check"
	}
	switch i.Reason {
	case RequestFailed:
		m.Problem = fmt.Sprintf("Nova did not take the request to evacuate %s (%s).", name, bare(s.Attempts[i.ID].Err))
	case RebuildFailed:
		at := ""
		if of.Last.Dest != "" {
			at = " on " + of.Last.Dest
		}
		m.Problem = fmt.Sprintf("%s could not be started%s (%s).",
			name, at, cmp.Or(bare(of.Server.Fault), "the evacuation ended as "+string(of.Last.Status)))
		if strings.HasPrefix(of.Server.Fault, "No valid host") && !m.Calm() {
			m.Action = "Make room: enable or add a host, or shelve instances. To see what is short: nova-evac check"
			if of.Guest.Host != "" {
				m.Action = fmt.Sprintf("Make room on %s: it may have a guest of %s, so no other host can start that.",
					of.Guest.Host, name)
			}
		}
		if of.Guest.Exists && of.Last.Dest != "" {
			// Nova also finds a guest that is defined and does not run (nova/virt/libvirt/driver.py, instance_exists).
			m.Action = fmt.Sprintf("On %s, remove the guest that it has already: virsh destroy %s; virsh undefine --nvram %[2]s",
				of.Last.Dest, i.ID)
		}
	case NoPeer:
		m.Problem = noPeer(name, s)
		if !s.GoesHome || !intact(of, s) {
			m.Action = providePeer(s)
		}
	case NotTold:
		return unknown(fmt.Sprintf("Nova does not say what became of %s", name), s.NoAnswer[i.ID])
	case NotShown:
		return record.Message{
			Problem: fmt.Sprintf("Nova has instance %s on %s, and does not show it (%s).",
				name, s.History.Host, cmp.Or(bare(of.Server.Fault), "its cell does not answer")),
			Next:   "The host stays off until Nova does.",
			Action: "Check nova-api and the cell's database: openstack server show " + i.ID,
		}
	case ChoiceNotTold:
		if i.Choice.Missing == choice.RootDisk {
			return unknown(fmt.Sprintf("Nova does not say whether the root disk of %s is a volume", name),
				s.NoAnswer[rootDiskKey(i.ID)])
		}
		if i.Choice.Missing == choice.Image {
			return unknown(
				fmt.Sprintf("Glance does not answer about the image of %s, by which a rule decides", name),
				s.NoAnswer[imageKey(of.Server.Image)],
			)
		}
		return unknown(
			fmt.Sprintf("Nova does not answer about aggregates, which decide whether and where %s is evacuated", name),
			s.NoAnswer[""],
		)
	case GivenUp:
		m.Problem = fmt.Sprintf("Nova gave up the evacuation of %s (%s).", name, bare(of.Last.Events.Err))
	case Lost:
		m.Problem = fmt.Sprintf("%s lost the request to start %s.", of.Last.Target, name)
	case NoEnd:
		m.Problem = fmt.Sprintf("Nova shows no result of the start of %s on %s.", name, of.Guest.Host)
	}
	if i.GuestAt != "" {
		m.Next = fmt.Sprintf(
			"It may run on %s, which cannot be used now: nova-evac waits until that can be, or is fenced.",
			i.GuestAt,
		)
		m.Action = fmt.Sprintf("Start nova-compute on %s, or power it off: nova-evac host --fence %[1]s", i.GuestAt)
	}
	if !m.Calm() && intact(of, s) {
		m.Action = record.Steps(m.Action, fmt.Sprintf("To start it on %s instead: nova-evac admit %[1]s", s.History.Host))
	}
	return m
}

// noPeer says why an instance with a shared disk has no destination.
func noPeer(name string, s Situation) string {
	if peers := s.peers(); len(peers) > 0 {
		return fmt.Sprintf("No host that shares the disk of %s takes it (%s).", name, abridged(peers))
	}
	return fmt.Sprintf("No host that shares the disk of %s is up and enabled.", name)
}

// providePeer returns what to do for an instance that cannot go home either. A fenced peer may stay off because of this
// very instance, if the request to rebuild it waits in that peer's queue.
func providePeer(s Situation) string {
	for _, host := range slices.Sorted(maps.Keys(s.On.Peers())) {
		if service, _ := s.History.ServiceOf(host); host != s.History.Host && service.DisabledByUs() && len(s.peers()) == 0 {
			return "Bring one of them back: nova-evac admit " + host
		}
	}
	return "Make room on one of them, or enable one: openstack compute service list"
}

// unknown says that a question about an instance needs an answer first.
func unknown(problem string, err error) record.Message {
	if err != nil {
		problem += " (" + bare(reason(err)) + ")"
	}
	return record.Message{
		Problem: problem + ".",
		Next:    "nova-evac asks again by itself.",
		Action:  "If that goes on: nova-evac check",
	}
}

// returned says why nothing is done about a host that was on again after its fencing.
func returned(plan Plan, s Situation) record.Message {
	service := plan.Service
	if !service.Up {
		return record.Message{
			Problem: fmt.Sprintf("Nova heard from %s at %s, after it was fenced.",
				service.Host, clock(service.Updated)),
			Next:   "Its instances may run there, so nova-evac does nothing.",
			Action: "If the host is off: " + forceDown(service.Host),
		}
	}
	var names []string
	for _, i := range s.History.Instances {
		if i.NeedsInspection {
			names = append(names, i.Server.Name)
		}
	}
	if len(names) > 0 {
		return record.Message{
			Problem: fmt.Sprintf("%s is back, and Nova was never told that it had died.", service.Host),
			Next: fmt.Sprintf("Nova has %s there, and does not know which of them run.",
				few(len(s.History.Instances), "instance", "instances")),
			Action: fmt.Sprintf("See that they run: %s. Then: nova-evac admit %s", abridged(names), service.Host),
		}
	}
	return record.NoActionNeeded(fmt.Sprintf("%s is back.", service.Host), "nova-evac watches for a moment whether it stays.")
}

// Trouble says why an evacuation cannot go on: Nova, Keystone or the cluster did not answer as it should.
func Trouble(err error) record.Message {
	var e *nova.Error
	switch {
	case !errors.As(err, &e):
		return record.Message{
			Problem: fmt.Sprintf("The cluster does not let this controller act (%s).", bare(err.Error())),
			Next:    "nova-evac keeps trying.",
			Action:  "If that goes on: crm_mon -1",
		}
	case e.Proxy != "":
		return record.Message{
			Problem: fmt.Sprintf("Nova does not answer through the proxy %s (%s).", e.Proxy, bare(e.Message)),
			Next:    "nova-evac keeps trying.",
			Action:  "Add the hosts of the cloud's APIs to no_proxy, or check the proxy. Then: nova-evac check",
		}
	case e.Code == http.StatusUnauthorized:
		return record.Message{
			Problem: fmt.Sprintf("Keystone refuses the login (%s).", bare(e.Message)),
			Next:    "nova-evac keeps trying.",
			Action:  "Check username, password and project. Then: nova-evac check",
		}
	case errors.Is(err, nova.ErrRefused), errors.Is(err, nova.ErrNotFound):
		return record.Message{
			Problem: fmt.Sprintf("Nova refuses what nova-evac needs (%s).", bare(e.Error())),
			Next:    "nova-evac keeps trying.",
			Action:  "Find out what is missing: nova-evac check",
		}
	case e.Code != 0:
		return record.Message{
			Problem: fmt.Sprintf("Nova fails (%s).", bare(e.Error())),
			Next:    "nova-evac keeps trying, every 10 seconds at most.",
			Action:  "Check nova-api and its database.",
		}
	}
	return record.Message{
		Problem: fmt.Sprintf("Nova does not answer (%s).", bare(e.Message)),
		Next:    "nova-evac keeps trying, every 10 seconds at most.",
		Action:  "Check nova-api and Keystone.",
	}
}

// bare strips the full stop of a foreign text, so that it can stand inside a sentence.
func bare(text string) string { return strings.TrimRight(text, ". ") }

// deleted says that a user has deleted an instance during its rebuild.
func deleted(i Verdict) record.Message {
	return record.NoActionNeeded(
		fmt.Sprintf("%s was deleted while it was being started.", called(i)),
		fmt.Sprintf("Its guest may stay on %s until Nova removes it.", cmp.Or(i.Dest, "its new host")),
	)
}

// closing says that Nova has not marked some evacuations done yet.
func closing(count int) record.Message {
	return record.NoActionNeeded(
		fmt.Sprintf("%s arrived; Nova is still writing that down.", few(count, "instance has", "instances have")),
		"",
	)
}

// toStop says that instances which were stopped when the host died are being stopped again.
func toStop(count int) record.Message {
	return record.NoActionNeeded(
		fmt.Sprintf("%s being stopped again, as before the host died.", few(count, "instance is", "instances are")),
		"",
	)
}

// orphans makes one message of those that deleted has returned.
func orphans(all []record.Message) record.Message {
	m := all[0]
	if len(all) > 1 {
		m.Problem = fmt.Sprintf("%d instances were deleted while they were being started. One of them: %s",
			len(all), m.Problem)
	}
	return m
}

// reason returns an error's message without the operation, which the reader knows already.
func reason(err error) string {
	var e *nova.Error
	if errors.As(err, &e) {
		return e.Message
	}
	return err.Error()
}

// abridged lists up to three names, and counts the others.
func abridged(names []string) string { return identity.Abridged(names, 3) }

// clock formats a time as a record shows since and updated.
func clock(t time.Time) string { return t.UTC().Format("15:04:05Z") }
