package novasim

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// moving makes a cloud that copies a memory in ten seconds, and has the new host in Nova four seconds later.
func moving(t *testing.T) (s *sim, id string) {
	s = newSim(t, func(c *Config) { c.MoveTime, c.LandTime = 10*time.Second, 4*time.Second })
	return s, s.boot("compute-1")
}

// consumers names who has room on a host in placement: the instance, or its migrations by their kinds.
func (s *sim) consumers(host string) string {
	var all []string
	for _, id := range s.cloud.AllocatedOn(host) {
		name := "instance"
		for _, m := range s.cloud.Migrations("") {
			if m.UUID == id {
				name = string(m.Kind)
			}
		}
		all = append(all, name)
	}
	return strings.Join(all, " ")
}

func TestALiveMigration(t *testing.T) {
	for _, c := range []struct {
		name  string
		after time.Duration // when something happens
		what  func(s *sim)
		then  string // at once
		on    string
		later string
		end   string
		room  string // on source and destination
	}{
		{"as ever", 11 * time.Second, func(*sim) {}, "MIGRATING active migrating compute-1, running compute-2",
			"compute-2", "ACTIVE active - compute-2, completed compute-2", "compute-2", "/instance"},
		{"the source dies while it is copied", 5 * time.Second, func(s *sim) { s.down("compute-1") },
			"MIGRATING active migrating compute-1, running compute-2", "",
			"MIGRATING active migrating compute-1, running compute-2", "", "live-migration/instance"},
		{"the source dies after the switch-over", 11 * time.Second, func(s *sim) { s.down("compute-1") },
			"MIGRATING active migrating compute-1, running compute-2", "compute-2",
			"MIGRATING active migrating compute-1, running compute-2", "compute-2", "live-migration/instance"},
		{"the destination dies while it is copied", 5 * time.Second, func(s *sim) { s.down("compute-2") },
			"MIGRATING active migrating compute-1, running compute-2", "compute-1",
			"ACTIVE active - compute-1, failed compute-2", "compute-1", "instance/"},
		{"the destination dies after the switch-over", 11 * time.Second, func(s *sim) { s.down("compute-2") },
			"MIGRATING active migrating compute-1, running compute-2", "",
			"ERROR error - compute-2, error compute-2", "", "live-migration/instance"},
		{"the source's nova-compute dies after the switch-over, and starts again", 11 * time.Second, func(s *sim) {
			s.host("compute-1", HostChange{Compute: "kill"})
			s.host("compute-1", HostChange{Compute: "start"})
		}, "ACTIVE active - compute-1, error compute-2", "compute-2",
			"SHUTOFF stopped - compute-1, error compute-2", "compute-2", "live-migration/instance"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, id := moving(t)
			s.is("answer", said(s.cloud.LiveMigrate(id, "compute-2", "")), "ok")
			s.is("room", s.consumers("compute-1")+"/"+s.consumers("compute-2"), "live-migration/instance")
			s.pass(c.after)
			c.what(s)
			s.is("then", s.server(id)+", "+s.records(id), c.then)
			s.is("then on", s.guests(id), c.on)
			s.pass(5 * time.Minute)
			s.is("later", s.server(id)+", "+s.records(id), c.later)
			s.is("later on", s.guests(id), c.end)
			s.is("later room", s.consumers("compute-1")+"/"+s.consumers("compute-2"), c.room)
			s.is("breaches", s.breaches(), "")
		})
	}
}

// Nova has the instance on the dead host, and its guest runs on another one.
func TestAnInstanceThatWasSwitchedOverIsEvacuated(t *testing.T) {
	s, id := moving(t)
	s.is("answer", said(s.cloud.LiveMigrate(id, "compute-2", "")), "ok")
	s.pass(11 * time.Second)
	s.down("compute-1")
	s.accepted(id, "compute-3")
	s.pass(time.Minute)
	s.is("breaches", s.breaches(), SplitBrain)
}

func TestAColdMigration(t *testing.T) {
	s, id := moving(t)
	s.is("answer", said(s.cloud.Migrate(id, "compute-2", "")), "ok")
	s.looks("copied", id, "ACTIVE active resize_migrating compute-1", "migrating compute-2", "")
	s.pass(10 * time.Second)
	s.looks("at its new host", id, "ACTIVE active resize_finish compute-2", "post-migrating compute-2", "")
	s.pass(4 * time.Second)
	s.looks("started", id, "VERIFY_RESIZE resized - compute-2", "finished compute-2", "compute-2")
	s.is("room on the source", s.consumers("compute-1"), "migration")
	s.down("compute-1")
	s.is("confirm while the source is dead", said(s.cloud.ConfirmResize(id, "")),
		"409 The service is unavailable at this time.")
	s.host("compute-1", HostChange{Power: "on"})
	s.setForcedDown("compute-1", false)
	s.is("confirm", said(s.cloud.ConfirmResize(id, "")), "ok")
	s.looks("confirmed", id, "ACTIVE active - compute-2", "confirmed compute-2", "compute-2")
	s.is("room", s.consumers("compute-1")+"/"+s.consumers("compute-2"), "/instance")
	s.is("revert", said(s.cloud.RevertResize(id, "")),
		fmt.Sprintf("409 Cannot 'revertResize' instance %s while it is in vm_state active", id))

	s.is("resize", said(s.cloud.Resize(id, "compute-3", "")), "ok")
	s.pass(time.Minute)
	s.is("revert", said(s.cloud.RevertResize(id, "")), "ok")
	s.looks("reverted", id, "ACTIVE active - compute-2", "confirmed compute-2, reverted compute-3", "compute-2")
	s.is("room", s.consumers("compute-2")+"/"+s.consumers("compute-3"), "instance/")
	s.is("breaches", s.breaches(), "")
}

func TestAHostDiesInAColdMigration(t *testing.T) {
	t.Run("the source, which takes it back when it returns", func(t *testing.T) {
		s, id := moving(t)
		_ = s.cloud.Migrate(id, "compute-2", "")
		s.pass(5 * time.Second)
		s.host("compute-1", HostChange{Power: "off"})
		s.pass(time.Minute)
		s.looks("dead", id, "ACTIVE active resize_migrating compute-1", "migrating compute-2", "")
		s.host("compute-1", HostChange{Power: "on"})
		s.looks("back", id, "ACTIVE active - compute-1", "migrating compute-2", "compute-1")
	})
	t.Run("the destination, before it has started it", func(t *testing.T) {
		s, id := moving(t)
		_ = s.cloud.Migrate(id, "compute-2", "")
		s.pass(12 * time.Second)
		s.down("compute-2")
		s.looks("dead", id, "ACTIVE active resize_finish compute-2", "post-migrating compute-2", "")
		s.accepted(id, "compute-3")
		s.pass(time.Minute)
		s.looks("evacuated", id, "ACTIVE active - compute-3", "post-migrating compute-2, done compute-3", "compute-3")
	})
	t.Run("the destination, with the message in its queue", func(t *testing.T) {
		s, id := moving(t)
		_ = s.cloud.Migrate(id, "compute-2", "")
		s.pass(5 * time.Second)
		s.host("compute-2", HostChange{Compute: "kill"})
		s.pass(6 * time.Second)
		s.down("compute-2")
		s.accepted(id, "compute-3")
		s.pass(time.Minute)
		s.host("compute-2", HostChange{Power: "on"})
		s.looks("the message is found", id, "ERROR error resize_finish compute-3",
			"error compute-2, completed compute-3", "compute-3")
	})
}

func TestAnAbortEndsInErrorOnlyOnANovaWithThatFault(t *testing.T) {
	for errs, want := range map[bool]string{
		false: "ACTIVE active - compute-1, cancelled compute-2",
		true:  "ERROR error - compute-1, error compute-2",
	} {
		s := newSim(t, func(c *Config) { c.MoveTime, c.ErrsAfterRollback = 10*time.Second, errs })
		id := s.boot("compute-1")
		s.is("answer", said(s.cloud.LiveMigrate(id, "compute-2", "")), "ok")
		s.pass(5 * time.Second)
		s.is("abort", said(s.cloud.AbortMigration(id, 1, true, "")), "ok")
		s.pass(reraiseTime / 2)
		s.is("after the rollback", s.server(id)+", "+s.records(id), "ACTIVE active - compute-1, cancelled compute-2")
		s.pass(time.Minute)
		s.is("later", s.server(id)+", "+s.records(id), want)
		s.is("its fault", s.cloud.Servers("compute-1")[0].Fault, "")
		s.is("its guest", s.guests(id), "compute-1")
		s.is("room", s.consumers("compute-1")+"/"+s.consumers("compute-2"), "instance/")
	}
}
