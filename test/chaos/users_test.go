package chaos

import (
	"errors"
	"regexp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- users, whose instances do not answer

// usersAct has users do something to instances that do not answer, such as stop and start
// them. While a host is dead, the message waits for it.
func (w *world) usersAct(some some) {
	some("user", 0.8, 2, 10, w.acts)
}

// acts are the requests of users. Each is a message to the instance's host.
var acts = []struct {
	name string
	do   func(c *novasim.Cloud, id, request string) error
}{
	{"stop", (*novasim.Cloud).Stop}, {"stop", (*novasim.Cloud).Stop}, {"start", (*novasim.Cloud).Start}, {"start", (*novasim.Cloud).Start},
	{"reboot", (*novasim.Cloud).Reboot}, {"rebuild", (*novasim.Cloud).Rebuild}, {"shelve", (*novasim.Cloud).Shelve},
	{"delete", func(c *novasim.Cloud, id, _ string) error { return c.Delete(id) }},
}

// acts has a user do something that Nova accepts.
func (w *world) acts(about string) {
	dead := w.chance("dead "+about) < 0.8
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(time.Second + 41*time.Nanosecond) {
		var ids []string
		for _, i := range w.cloud.State().Instances {
			if i.Host != "" && !i.Deleted && i.TaskState == "" && w.machines[i.Host] != nil && w.powered(i.Host) != dead {
				ids = append(ids, i.ID)
			}
		}
		if len(ids) == 0 {
			continue
		}
		id := ids[int(w.chance("whose "+about)*float64(len(ids)))]
		first := int(w.chance("act "+about) * float64(len(acts)))
		for n := range acts {
			act := acts[(first+n)%len(acts)]
			if act.do(w.cloud, id, "req-user-"+about) == nil {
				w.env.noteUser(id)
				w.count("a user's " + act.name)
				w.log("a user has %s: %s", id[:8], act.name)
				return
			}
		}
	}
}

// messages says which users' requests may have waited for a host.
type messages struct {
	of       map[string]bool      // the instances that users have asked something for
	careless map[string]time.Time // when hosts were last switched on without a look at the messages that wait for them
}

// noteUser notes that a user has asked for something to be done to an instance.
func (s *surroundings) noteUser(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.messages.of == nil {
		s.messages = messages{map[string]bool{}, map[string]time.Time{}}
	}
	s.messages.of[id] = true
}

// asked reports whether a user has asked for something to be done to an instance.
func (s *surroundings) asked(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.messages.of[id]
}

// carelessly notes that a host is switched on, whatever messages wait for it. That is a
// known limit (docs/limits.md), against which the gate helps.
func (w *world) carelessly(host string) {
	w.env.noteUser("")
	w.env.mu.Lock()
	defer w.env.mu.Unlock()
	w.env.messages.careless[host] = time.Now()
}

// byButton reports whether a violation came by an old message that a host found when it was switched on carelessly.
func (s *surroundings) byButton(b novasim.Breach) bool {
	return (b.Kind == novasim.Stopped || b.Kind == novasim.SplitBrain) &&
		slices.ContainsFunc(s.first.cloud.State().Instances, func(i novasim.InstanceState) bool {
			return i.ID == b.Instance && s.foundLate(i)
		})
}

// foundLate reports whether a host that was switched on carelessly may have found a user's message for an instance.
func (s *surroundings) foundLate(i novasim.InstanceState) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.messages.of[i.ID] && slices.ContainsFunc(i.RanOn, func(host string) bool { return !s.messages.careless[host].IsZero() })
}

// shelvedInError, followed by an instance's id, counts the supervisors' warnings about that instance.
const shelvedInError = "shelved in error "

// reportedAsShelved reports whether a supervisor has said how to repair a shelved instance that an old request has put
// in error (docs/limits.md).
func (w *world) reportedAsShelved(i novasim.InstanceState) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return i.Host == "" && w.counter[shelvedInError+i.ID] > 0
}

// purge finds the host whose queue a record asks to empty: messages wait for it, and it is off.
var purge = regexp.MustCompile(`rabbitmqctl purge_queue compute\.(\S+)`)

// purgeQueue has an operator empty the queue of a host that is off, or whose nova-compute a wrapper holds back.
func (w *world) purgeQueue(host string) {
	if (w.has("users") || w.has("moves")) && (!w.powered(host) || w.wrapped() && !w.computeRuns(host)) {
		w.log("the queue of %s is emptied: %v", host, w.cloud.ChangeHost(host, novasim.HostChange{Queue: "purge"}))
	}
}

// repairShelving has operators start instances whose shelving does not end, since its message was dropped with the queue.
func (w *world) repairShelving() {
	for _, i := range w.cloud.State().Instances {
		if i.TaskState == "shelving" && !i.Deleted && w.up(i.Host) {
			w.log("%s is started, whose shelving was dropped: %v", i.ID[:8], errors.Join(w.cloud.ResetState(i.ID, "active", ""), w.cloud.Reboot(i.ID, "")))
		}
	}
}
