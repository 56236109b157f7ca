package novasim

import "time"

// Backup copies what the cell's database has now. restore puts that back, and leaves the hypervisors and placement as
// they are. Then guests may run on hosts where Nova does not have them any more, and Nova does not know instances that
// were made since the backup.
func (c *Cloud) Backup() (restore func()) {
	type row struct {
		host, vmState, taskState, fault string
		deleted                         bool
		launched, updated               time.Time
		actions                         []action
	}
	type service struct {
		enabled, forced bool
		reason          string
	}
	defer c.look()()
	instances, services := map[*instance]row{}, map[*host]service{}
	for _, i := range c.instances {
		instances[i] = row{i.host, i.vmState, i.taskState, i.fault, i.deleted, i.launched, i.updated, copyActions(i)}
	}
	for _, h := range c.hosts {
		services[h] = service{h.enabled, h.forced, h.reason}
	}
	var migrations []Migration
	for _, m := range c.migrations {
		migrations = append(migrations, m.Migration)
	}
	return func() {
		defer c.lock()()
		for _, i := range c.instances {
			was, known := instances[i]
			if !known {
				i.deleted = true
				continue
			}
			i.host, i.vmState, i.taskState, i.fault = was.host, was.vmState, was.taskState, was.fault
			i.deleted, i.launched, i.updated = was.deleted, was.launched, was.updated
			i.actions = i.actions[:min(len(was.actions), len(i.actions))]
			for n, a := range i.actions {
				*a = was.actions[n]
			}
		}
		for _, h := range c.hosts {
			if was, known := services[h]; known {
				h.enabled, h.forced, h.reason = was.enabled, was.forced, was.reason
			}
		}
		c.migrations = c.migrations[:len(migrations)]
		for n, m := range c.migrations {
			m.Migration = migrations[n]
		}
	}
}

// copyActions returns an instance's actions with their events as they are now.
func copyActions(i *instance) (copies []action) {
	for _, a := range i.actions {
		c := *a
		c.events = nil
		for _, e := range a.events {
			c.events = append(c.events, new(*e))
		}
		copies = append(copies, c)
	}
	return copies
}
