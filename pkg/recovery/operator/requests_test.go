package operator

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// unneeded stands in a table for the expectation that a command succeeds and writes nothing.
const unneeded = "unneeded"

// request is Commands.Admit or Commands.Forget.
type request func(Commands, context.Context, ...string) error

// errStored ends a command when it has stored its requests, and would wait for the supervisors.
var errStored = errors.New("the requests are stored")

// submit runs a command until it has stored its requests.
func (f *fixture) submit(r request, hosts ...string) error {
	commands := f.commands
	commands.StartSupervisor = func() error { return errStored }
	return r(commands, f.Context(), hosts...)
}

// wantRequest submits a request for a host. want is refused, unneeded, or fields of the resulting record.
func (f *fixture) wantRequest(r request, name, want string) {
	f.Helper()
	submit := func() error { return f.submit(r, name) }
	switch want {
	case refused:
		if err := f.wantRefusal(submit); errors.Is(err, errStored) {
			f.Error("the command waits for a request")
		}
	case unneeded:
		f.must(f.wantUnchanged(submit))
	default:
		f.wantError(submit(), errStored)
		f.wantRecord(name, want)
	}
}

func (f *fixture) awaitPurge(name string) {
	f.put(name, "phase=evacuated total=1 skipped=1")
	f.setReason(name, record.ReasonQueuedRPC)
}

func (f *fixture) beginEvacuation() {
	f.die()
	f.forceDown()
	f.evacuate(f.instances[0])
}

func (f *fixture) dieDuringLiveMigration() {
	f.must(f.cloud.LiveMigrate(f.instances[0], other, "req-1"))
	time.Sleep(time.Minute)
	f.die()
}

func (f *fixture) reportReboot() {
	outage := record.Outage{From: time.Now().Add(-time.Hour), To: time.Now()}
	f.commands.Rebooted = map[string]Reboot{host: {Outage: outage, Off: 2}}
}

func TestAdmit(t *testing.T) {
	for _, tt := range []struct {
		name    string
		arrange func(*fixture)
		want    string
	}{
		{"in service", func(*fixture) {}, unneeded},
		{"disabled by an operator", func(f *fixture) { f.must(f.cloud.SetService(host, nova.Disabled("repair"))) },
			unneeded},
		{"held", func(f *fixture) { f.put(host, "hold=guard gen=2") }, "phase=fenced wish=admit/2 hold=guard"},
		{"to be forgotten", func(f *fixture) { f.put(host, "wish=forget/1") }, "wish=admit/1"},
		{"a repeated request does not restart the clock", func(f *fixture) {
			f.put(host, "wish=admit/1")
			time.Sleep(time.Hour)
		}, "wish=admit/1 updated=2000-01-01T00:00:00Z"},
		{"a malformed record may have an owner", func(f *fixture) { f.put(host, "owner=ctl2 wish=admit/1 done=x") },
			"phase=fenced wish=admit/2 owner=ctl2 doubt=1048576"},

		{"down, without a record", func(f *fixture) {
			f.die()
			f.commands.Node = nodeOne
		}, "phase=returning wish=admit/1 node=node-1"},
		{"forced down, so evacuations may be in progress", (*fixture).forceDown, "phase=fenced wish=admit/1"},
		{"up, but still disabled by nova-evac", func(f *fixture) {
			f.must(f.cloud.SetService(host, nova.Disabled(record.ReasonPrefix)))
		}, "phase=returning wish=admit/1"},
		{"a lost record", (*fixture).loseRecord, "phase=fenced wish=admit/3 node=node-1 doubt=1048576"},
		{"rebooted with guests off", (*fixture).reportReboot, "phase=returning wish=admit/1 total=2"},
		{"rebooted, and down again", func(f *fixture) {
			f.reportReboot()
			f.die()
		}, "wish=admit/1 rebooted="},
		{"the cluster is unavailable", func(f *fixture) {
			f.die()
			f.commands.Node = unavailableNode
		}, refused},

		{"died during a live migration", (*fixture).dieDuringLiveMigration, refused},
		{"live migrations are unknown", func(f *fixture) {
			f.die()
			f.failNova("LiveMigrations", errOutage)
		}, refused},
		{"up, so a live migration does no harm", func(f *fixture) {
			f.must(f.cloud.LiveMigrate(f.instances[0], other, "req-1"))
			time.Sleep(time.Minute)
			f.must(f.cloud.SetService(host, nova.Disabled(record.ReasonPrefix)))
		}, "wish=admit/1"},
		{"forced down, so the supervisors check its live migrations", func(f *fixture) {
			f.dieDuringLiveMigration()
			f.forceDown()
		}, "phase=fenced wish=admit/1"},

		{"a purge is due", func(f *fixture) { f.awaitPurge(host) }, refused},
		{"the purge is confirmed", func(f *fixture) {
			f.awaitPurge(host)
			f.commands.PurgeConfirmed = map[string]bool{host: true}
		}, "wish=admit/1"},
	} {
		run(t, tt.name, func(f *fixture) {
			tt.arrange(f)
			f.wantRequest(Commands.Admit, host, tt.want)
		})
	}
}

func TestForget(t *testing.T) {
	for _, tt := range []struct {
		name    string
		arrange func(*fixture)
		want    string
	}{
		{"in service", func(*fixture) {}, unneeded},
		{"forced down by an operator", (*fixture).forceDown, unneeded},
		{"held", func(f *fixture) { f.put(host, "hold=operator") }, "wish=forget/1"},
		{"a purge is due", func(f *fixture) { f.awaitPurge(host) }, refused},
		{"a duplicate record asks for a purge", func(f *fixture) {
			f.put("compute-1", "phase=evacuated owner=ctl1")
			f.awaitPurge(host)
		}, refused},
		{"the purge is confirmed", func(f *fixture) {
			f.awaitPurge(host)
			f.commands.PurgeConfirmed = map[string]bool{host: true}
		}, "wish=forget/1"},
		{"evacuated", func(f *fixture) {
			f.beginEvacuation()
			f.put(host, "phase=evacuated total=2 done=2")
		}, "wish=forget/1"},
		{"being evacuated", func(f *fixture) { f.put(host, "phase=evacuating owner=ctl1") }, refused},
		{"being forgotten", func(f *fixture) { f.put(host, "phase=evacuating owner=ctl1 wish=forget/1") },
			"wish=forget/1"},
		{"held after a failed rebuild", func(f *fixture) { f.put(host, "phase=evacuating hold=operator failed=1") },
			refused},
		{"held, and only Nova shows a rebuild", func(f *fixture) {
			f.beginEvacuation()
			f.put(host, "hold=operator")
		}, refused},
		{"malformed during a rebuild", func(f *fixture) {
			f.beginEvacuation()
			f.put(host, "done=x")
		}, refused},
		{"its record is lost during a rebuild", func(f *fixture) {
			f.loseRecord()
			f.evacuate(f.instances[0])
		}, refused},
		{"Nova does not list its evacuations", func(f *fixture) {
			f.put(host, "hold=operator")
			f.failNova("Evacuations", errOutage)
		}, refused},
		{"a lost record would be restored from its marker", (*fixture).loseRecord, "wish=forget/3"},
		{"rebooted", (*fixture).reportReboot, "wish=forget/1 phase=returning skipped=2"},
		{"its guests are not started", func(f *fixture) {
			f.reportReboot()
			f.must(f.cloud.SetService(host, nova.Disabled(record.ReasonPrefix)))
		}, "wish=forget/1 rebooted="},
	} {
		run(t, tt.name, func(f *fixture) {
			tt.arrange(f)
			f.wantRequest(Commands.Forget, host, tt.want)
		})
	}
}

func TestForgetRefusesIfAnEvacuationBeginsMeanwhile(t *testing.T) {
	run(t, "after the check", func(f *fixture) {
		f.put(host, "")
		f.afterLookup(func() { f.put(host, "phase=evacuating owner=ctl1") })
		if err := f.submit(Commands.Forget, host); err == nil || errors.Is(err, errStored) {
			f.Errorf("got %v, want a refusal", err)
		}
		f.wantRecord(host, "wish=")
	})
}

func TestRequestsForUnresolvedNames(t *testing.T) {
	for _, tt := range []struct {
		name       string
		request    request
		host, want string
	}{
		{"admit a record that Nova does not know", Commands.Admit, "gone.x.org", refused},
		{"forget a record that Nova does not know", Commands.Forget, "gone.x.org", "wish=forget/1"},
		{"admit a host that the held record may belong to", Commands.Admit, twinX, refused},
		{"admit it by its node name", Commands.Admit, "node-1", refused},
		{"forget a host that the held record may belong to", Commands.Forget, twinY, refused},
		{"forget the held record", Commands.Forget, "twin", "wish=forget/1"},
		{"forget a name that matches two records", Commands.Forget, "gone", refused},
		{"forget an unknown name", Commands.Forget, "compute-7", refused},
	} {
		run(t, tt.name, func(f *fixture) {
			f.put("gone.x.org", "")
			f.put("gone.y.org", "")
			f.put("twin", "hold=name")
			f.put(twinX, "phase=evacuated node=node-1")
			f.wantRequest(tt.request, tt.host, tt.want)
		})
	}
}

// A host that returns may end a storm hold, and the supervisors then evacuate every host that has no request.
func TestRequestsForSeveralHosts(t *testing.T) {
	storm := func(f *fixture) {
		f.put(host, "hold=guard")
		f.put(other, "hold=guard")
	}
	run(t, "one refusal stores none", func(f *fixture) {
		storm(f)
		f.awaitPurge(other)
		_ = f.wantRefusal(func() error { return f.submit(Commands.Admit, host, other) })
	})
	run(t, "without Nova none is stored", func(f *fixture) {
		storm(f)
		f.failNova("Services", errOutage)
		f.wantError(f.wantRefusal(func() error { return f.submit(Commands.Forget, host, other) }), errOutage)
	})
	run(t, "an interruption stores all", func(f *fixture) {
		storm(f)
		ctx, interrupt := context.WithCancel(f.Context())
		defer interrupt()
		f.afterLookup(interrupt)
		f.wantError(f.commands.Admit(ctx, host, other), context.Canceled)
		f.wantRecord(host, "wish=admit/1")
		f.wantRecord(other, "wish=admit/1")
	})
	run(t, "a failed write does not stop the others", func(f *fixture) {
		storm(f)
		f.failQuery(2)
		results := map[string]error{}
		f.commands.Finished = func(host string, err error) { results[host] = err }
		f.wantError(f.submit(Commands.Admit, host, other), errStored)
		f.wantError(results[host], errOutage)
		f.wantRecord(other, "wish=admit/1")
	})
	run(t, "after a failed write, an interruption counts", func(f *fixture) {
		storm(f)
		ctx, interrupt := context.WithCancel(f.Context())
		defer interrupt()
		f.records.beforeQuery = func(n int) error {
			if n != 2 {
				return nil
			}
			interrupt()
			return errOutage
		}
		f.wantError(f.wantRefusal(func() error { return f.commands.Admit(ctx, host, other) }), errOutage)
	})
}

func TestRequestsForAHostWithTwoRecords(t *testing.T) {
	const duplicate = "compute-1"
	for _, tt := range []struct {
		name    string
		arrange func(*fixture)
		want    record.OperatorRequest
	}{
		{"both get the request", func(f *fixture) { f.put(duplicate, "") }, record.RequestAdmit},
		{"except for one that awaits a purge", func(f *fixture) { f.awaitPurge(duplicate) }, ""},
		{"or is malformed", func(f *fixture) { f.put(duplicate, "done=x") }, ""},
		{"or was deleted concurrently", func(f *fixture) {
			f.put(duplicate, "")
			f.afterLookup(func() { f.remove(duplicate) })
		}, ""},
	} {
		run(t, tt.name, func(f *fixture) {
			f.put(host, "owner=ctl2")
			tt.arrange(f)
			f.wantRequest(Commands.Admit, host, "wish=admit/1")
			if got := f.record(duplicate).Request; got != tt.want {
				f.Errorf("the other record has the request %q, want %q", got, tt.want)
			}
		})
	}
	run(t, "neither gets it if the first write fails", func(f *fixture) {
		f.put(host, "owner=ctl2")
		f.put(duplicate, "")
		f.failQuery(2)
		f.wantRequest(Commands.Admit, host, refused)
	})
}

func TestAdmitRereadsTheRecord(t *testing.T) {
	run(t, "the host has returned to service", func(f *fixture) {
		f.put(host, "phase=returning")
		f.afterLookup(func() { f.remove(host) })
		if err := f.submit(Commands.Admit, host); err != nil || f.record(host).Host != "" {
			f.Errorf("got %v and the records %v, want neither", err, f.records.Copy())
		}
	})
	run(t, "a purge has become due", func(f *fixture) {
		f.put(host, "")
		f.afterLookup(func() { f.awaitPurge(host) })
		if err := f.submit(Commands.Admit, host); err == nil || errors.Is(err, errStored) {
			f.Errorf("got %v, want a refusal", err)
		}
		f.wantRecord(host, "wish=")
	})
	run(t, "a rebooted host was fenced", func(f *fixture) {
		f.reportReboot()
		f.afterLookup(func() { f.put(host, "") })
		f.wantRequest(Commands.Admit, host, "phase=fenced wish=admit/1 rebooted=")
	})
}
