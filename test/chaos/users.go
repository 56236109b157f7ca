package chaos

import (
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- users, whose instances do not answer

// usersAct has users do something to instances that do not answer, such as stop and start
// them. While a host is dead, the message waits for it.
func (w *world) usersAct(some injector) {
	some("user", 0.8, 2, 10, w.userActs)
}

// userActions are the requests of users. Each is a message to the instance's host.
var userActions = []struct {
	name string
	do   func(c *novasim.Cloud, id, request string) error
}{
	{"stop", (*novasim.Cloud).Stop}, {"stop", (*novasim.Cloud).Stop}, {"start", (*novasim.Cloud).Start}, {"start", (*novasim.Cloud).Start},
	{"reboot", (*novasim.Cloud).Reboot}, {"rebuild", (*novasim.Cloud).Rebuild}, {"shelve", (*novasim.Cloud).Shelve},
	{"delete", func(c *novasim.Cloud, id, _ string) error { return c.Delete(id) }},
}

// userActs has a user do something that Nova accepts.
func (w *world) userActs(about string) {
	dead := w.chance("dead "+about) < 0.8
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(time.Second + 41*time.Nanosecond) {
		var ids []string
		for _, i := range w.cloud.State().Instances {
			if i.Host != "" && !i.Deleted && i.TaskState == "" && w.machines[i.Host] != nil && w.isPoweredOn(i.Host) != dead {
				ids = append(ids, i.ID)
			}
		}
		if len(ids) == 0 {
			continue
		}
		id := ids[int(w.chance("whose "+about)*float64(len(ids)))]
		first := int(w.chance("act "+about) * float64(len(userActions)))
		for n := range userActions {
			act := userActions[(first+n)%len(userActions)]
			if act.do(w.cloud, id, "req-user-"+about) == nil {
				w.env.ledger.update(func(l *ledger) { l.userRequests[id] = append(l.userRequests[id], act.name) })
				w.count("a user's " + act.name)
				w.log("a user has %s: %s", id[:8], act.name)
				return
			}
		}
	}
}

// purgeQueue runs rabbitmqctl purge_queue for a host, and reports whether list_queues then shows the queue as empty.
func (w *world) purgeQueue(host string) (empty bool) {
	_ = w.cloud.ChangeHost(host, novasim.HostChange{Queue: "purge"})
	left := w.cloud.Host(host).Queued
	w.log("the queue of %s is purged, and has %d messages", host, left)
	return left == 0
}

// powerOnManually has an operator power on a host that nova-evac does not power on. Only some operators know that they
// should purge its queue first, and they do not check the result.
func (w *world) powerOnManually(about, host string) {
	w.needsOperator("power on")
	if w.chance("purges first "+about) < 0.5 {
		w.purgeQueue(host)
	}
	w.switchOn(about, host, byOperator, false)
}
