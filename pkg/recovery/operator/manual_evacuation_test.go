package operator

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// refusedAsUp is refused with a HostUpError.
const refusedAsUp = "refused as up"

// manualCase is a situation in which an operator asks for the evacuation of a host.
type manualCase struct {
	name    string
	arrange func(f *fixture, m *ManualEvacuation)
	// want is refused, refusedAsUp, or fields of the resulting record.
	want string
}

// check runs the case for the host of that name in Nova.
func (tt manualCase) check(f *fixture, name string) {
	m := ManualEvacuation{Nova: f.commands.Nova, Records: f.records, Now: time.Now, Machine: machine}
	tt.arrange(f, &m)
	evacuate := func() error {
		_, err := m.Record(f.Context(), name)
		return err
	}
	if tt.want != refused && tt.want != refusedAsUp {
		f.must(evacuate())
		f.wantRecord(name, tt.want)
		return
	}
	err := f.wantRefusal(evacuate)
	if _, up := errors.AsType[*HostUpError](err); up != (tt.want == refusedAsUp) {
		f.Errorf("got %T (%v), want it %s", err, err, tt.want)
	}
}

// probes returns a probe that has these results in turn, and then finds the machine unreachable.
func probes(results ...cluster.ProbeResult) func(context.Context, string) (string, cluster.ProbeResult) {
	return func(context.Context, string) (string, cluster.ProbeResult) {
		result := cluster.Unreachable
		if len(results) > 0 {
			result, results = results[0], results[1:]
		}
		return "192.0.2.1", result
	}
}

// fencedNow returns a fencing history in which a fencing has just completed.
func fencedNow(fencing cluster.Fencing) func(context.Context) ([]cluster.Fencing, error) {
	fencing.Completed = time.Now()
	return func(context.Context) ([]cluster.Fencing, error) { return []cluster.Fencing{fencing}, nil }
}

func TestManualEvacuationNeedsProofOfPowerOff(t *testing.T) {
	const recorded = "phase=fenced gen=1 by=ctl1 doubt="
	for _, tt := range []manualCase{
		{"up", func(*fixture, *ManualEvacuation) {}, refusedAsUp},
		{"down, but possibly only cut off", func(f *fixture, _ *ManualEvacuation) { f.die() }, refused},
		{"forced down", func(f *fixture, _ *ManualEvacuation) { f.forceDown() }, recorded},
		{"confirmed", func(_ *fixture, m *ManualEvacuation) { m.PoweredOff = true }, recorded},
		{"confirmed and unreachable", func(_ *fixture, m *ManualEvacuation) {
			m.PoweredOff, m.Probe = true, probes()
		}, recorded},
		{"confirmed, but the last probe is answered", func(_ *fixture, m *ManualEvacuation) {
			m.PoweredOff, m.Probe = true, probes(cluster.Unreachable, cluster.Unreachable, cluster.Reachable)
		}, refusedAsUp},

		{"on during its evacuation", func(f *fixture, _ *ManualEvacuation) {
			f.forceDown()
			f.put(host, "phase=evacuating hold=source back=yes")
		}, "gen=1 hold=source back=yes"},
		{"on during its evacuation, and then confirmed", func(f *fixture, m *ManualEvacuation) {
			f.forceDown()
			f.put(host, "phase=evacuating hold=source back=running")
			m.PoweredOff, m.Probe = true, probes()
		}, "phase=fenced gen=2 hold= back="},
		{"on during its evacuation, and confirmed although it answers", func(f *fixture, m *ManualEvacuation) {
			f.forceDown()
			f.put(host, "phase=evacuating hold=source back=yes")
			m.PoweredOff, m.Probe = true, probes(cluster.Reachable)
		}, refusedAsUp},

		{"reachable, but forced down as the refusal advises", func(f *fixture, m *ManualEvacuation) {
			f.forceDown()
			m.PoweredOff, m.Probe = true, probes(cluster.Reachable)
		}, recorded},

		{"a finished record of a host that is up", func(f *fixture, _ *ManualEvacuation) {
			f.put(host, "phase=evacuated")
		}, refusedAsUp},
		{"a malformed record of a host that is up", func(f *fixture, _ *ManualEvacuation) {
			f.put(host, "done=x")
		}, refusedAsUp},
		{"forced down and still off", func(f *fixture, _ *ManualEvacuation) {
			f.forceDown()
			f.put(host, "phase=evacuated")
		}, "phase=fenced gen=2"},
		{"forced down, but powered on since", func(f *fixture, _ *ManualEvacuation) { returning(f) }, refusedAsUp},
		{"powered on since, and confirmed", func(f *fixture, m *ManualEvacuation) {
			returning(f)
			m.PoweredOff, m.Probe = true, probes()
		}, "phase=fenced gen=2 back="},
		{"powered on since, confirmed, but reachable", func(f *fixture, m *ManualEvacuation) {
			returning(f)
			m.PoweredOff, m.Probe = true, probes(cluster.Connectable)
		}, refusedAsUp},
		{"powered on since, and fenced by another tool", func(f *fixture, m *ManualEvacuation) {
			returning(f)
			m.Unconfirmed = true
		}, "phase=fenced gen=2 doubt=1048576"},

		{"a fencing before the last heartbeat", func(f *fixture, m *ManualEvacuation) {
			m.Fencings = fencedNow(cluster.Fencing{Target: host})
			time.Sleep(time.Minute)
			f.die()
		}, refused},
		{"a fencing under the node name in the record", func(f *fixture, m *ManualEvacuation) {
			f.die()
			f.put(host, "phase=returning back=yes node=node-1")
			m.Fencings = fencedNow(cluster.Fencing{Target: "node-1"})
		}, "phase=fenced gen=2 node=node-1"},
		{"a fencing under the node name in a malformed record", func(f *fixture, m *ManualEvacuation) {
			f.die()
			f.put(host, "node=node-1 done=x")
			m.Fencings = fencedNow(cluster.Fencing{Target: "node-1"})
		}, refused},
		{"an unavailable fencing history", func(f *fixture, m *ManualEvacuation) {
			f.die()
			m.Fencings = func(context.Context) ([]cluster.Fencing, error) { return nil, errOutage }
		}, refused},
	} {
		run(t, tt.name, func(f *fixture) { tt.check(f, host) })
	}
}

// returning makes host one that was evacuated and is on again, but is still forced down.
func returning(f *fixture) {
	f.forceDown()
	f.put(host, "phase=returning back=yes")
}

func TestManualEvacuationReadsTheFencingHistory(t *testing.T) {
	const stillUp, down = 30 * time.Second, 2 * time.Minute
	for _, tt := range []struct {
		name    string
		off     time.Duration
		fencing cluster.Fencing
		want    string
	}{
		{"by its short name", down, cluster.Fencing{Target: "compute-1"}, "phase=fenced"},
		{"by its node name", down, cluster.Fencing{Target: "node-1"}, "phase=fenced node=node-1"},
		{"before Nova has noticed", stillUp, cluster.Fencing{Target: host}, "phase=fenced"},
		{"of another host", down, cluster.Fencing{Target: other}, refused},
		{"failed", down, cluster.Fencing{Target: host, Failed: true}, refused},
		{"possibly without a power-off", down, cluster.Fencing{Target: host, MayRun: true}, refused},
		{"by a remote node's watchdog", down, cluster.Fencing{Target: host, NeedsRecord: true}, refused},
		{"confirmed manually", down, cluster.Fencing{Target: host, Confirmed: true}, "phase=fenced"},
		{"a confirmation that failed", down, cluster.Fencing{Target: host, Confirmed: true, Failed: true}, refused},
		{"confirmed while it is up", stillUp, cluster.Fencing{Target: host, Confirmed: true}, refusedAsUp},
	} {
		run(t, tt.name, func(f *fixture) {
			manualCase{want: tt.want, arrange: func(f *fixture, m *ManualEvacuation) {
				f.powerOff()
				time.Sleep(tt.off)
				m.Fencings, m.Node = fencedNow(tt.fencing), nodeOne
			}}.check(f, host)
		})
	}
}

func TestAFencingByAWatchdogIsNoProofForAHostThatIsForcedDown(t *testing.T) {
	for _, tt := range []struct {
		name                          string
		needsRecord, recorded, proven bool
	}{
		{"the watchdog", true, false, false},
		{"the BMC and the hook", true, true, true},
		{"a cluster without the hook", false, false, true},
	} {
		run(t, tt.name, func(f *fixture) {
			f.forceDown()
			if tt.recorded {
				f.put(host, "phase=fenced node=node-1")
			}
			m := ManualEvacuation{Records: f.records,
				Fencings: fencedNow(cluster.Fencing{Target: "node-1", NeedsRecord: tt.needsRecord})}
			if err := m.CheckFenced(f.Context(), host, "node-1"); (err == nil) != tt.proven {
				f.Errorf("got %v", err)
			}
		})
	}
}

func TestManualEvacuationKeepsWhatIsKnown(t *testing.T) {
	for _, tt := range []manualCase{
		{"an evacuation in progress", func(f *fixture, _ *ManualEvacuation) {
			f.put(host, "phase=evacuating owner=ctl2 total=2 done=1 hold=operator")
		}, "phase=evacuating gen=1 owner=ctl2 done=1 hold=operator"},
		{"the marker of a lost record", func(f *fixture, _ *ManualEvacuation) { f.loseRecord() },
			"phase=fenced gen=3 node=node-1 doubt=1048576"},
		{"the marker of a malformed record", func(f *fixture, _ *ManualEvacuation) {
			f.loseRecord()
			f.put(host, "back=yes done=x")
		}, "phase=fenced gen=3 doubt=1048576"},
		{"the record rather than the marker", func(f *fixture, _ *ManualEvacuation) {
			f.loseRecord()
			f.put(host, "phase=evacuated gen=3")
		}, "phase=fenced gen=4 doubt="},
	} {
		run(t, tt.name, func(f *fixture) { tt.check(f, host) })
	}
	run(t, "the name under which it was fenced", func(f *fixture) {
		f.forceDown()
		f.put("compute-1", "phase=evacuated")
		r, err := ManualEvacuation{Nova: f.commands.Nova, Records: f.records, Now: time.Now}.Record(f.Context(), host)
		if err != nil || r.Host != "compute-1" || r.Gen != 2 || f.record(host).Host != "" {
			f.Errorf("got %+v, %v; all records: %v", r, err, f.records.Copy())
		}
	})
}

// The record "twin" is held, because it may belong to either twin. The operator names one of them.
func TestManualEvacuationResolvesAName(t *testing.T) {
	fenced := func(f *fixture, ago time.Duration, fields string) {
		f.must(f.cloud.ChangeHost(twinX, novasim.HostChange{Power: "off"}))
		time.Sleep(ago)
		f.put("twin", "hold=name id=abc "+fields)
	}
	for _, tt := range []manualCase{
		{"down since that fencing", func(f *fixture, _ *ManualEvacuation) { fenced(f, 2*time.Minute, "by=ctl2") },
			"phase=fenced gen=1 hold= node=twin"},
		{"still up, fenced by this machine's clock", func(f *fixture, _ *ManualEvacuation) {
			fenced(f, 30*time.Second, "by=ctl1")
		}, "phase=fenced gen=1"},
		{"still up, fenced by another clock", func(f *fixture, _ *ManualEvacuation) {
			fenced(f, 30*time.Second, "by=ctl2")
		}, refusedAsUp},
		{"still up, fenced by an unknown clock", func(f *fixture, m *ManualEvacuation) {
			fenced(f, 30*time.Second, "")
			m.Machine = ""
		}, refusedAsUp},
		{"a heartbeat since that fencing", func(f *fixture, _ *ManualEvacuation) {
			f.put("twin", "hold=name by=ctl1")
			time.Sleep(time.Minute)
		}, refusedAsUp},
		{"unconfirmed requests are kept", func(f *fixture, _ *ManualEvacuation) { fenced(f, 2*time.Minute, "doubt=1") },
			"doubt=1048576"},
		{"a power-on is kept", func(f *fixture, _ *ManualEvacuation) { fenced(f, 2*time.Minute, "back=yes") },
			"gen=2 id=abc back=yes"},
		{"unless the operator has ended it", func(f *fixture, m *ManualEvacuation) {
			fenced(f, 2*time.Minute, "back=yes")
			m.PoweredOff = true
		}, "gen=2 id=abc back="},
		{"it is a later fencing than that of its own record", func(f *fixture, _ *ManualEvacuation) {
			f.put(twinX, "phase=evacuating doubt=1")
			fenced(f, 2*time.Minute, "")
		}, "phase=fenced gen=2 doubt=1048576"},
	} {
		run(t, tt.name, func(f *fixture) {
			tt.check(f, twinX)
			if tt.want != refusedAsUp && f.record("twin").Host != "" {
				f.Error("the unresolved record remains")
			}
		})
	}
	run(t, "it remains if the new record is not written", func(f *fixture) {
		manualCase{want: refused, arrange: func(f *fixture, _ *ManualEvacuation) {
			fenced(f, 2*time.Minute, "")
			f.failQuery(2)
		}}.check(f, twinX)
	})
}

// The operator's confirmation replaces no fact about the host's identity.
func TestManualEvacuationNeedsTheHostsIdentity(t *testing.T) {
	for _, tt := range []struct {
		name, given string
		arrange     func(*fixture, *ManualEvacuation)
		want        error
	}{
		{"unknown", "compute-7", func(f *fixture, _ *ManualEvacuation) { f.put("compute-7", "") }, nova.ErrNotFound},
		{"ambiguous", "twin", func(*fixture, *ManualEvacuation) {}, nova.ErrNotFound},
		{"unavailable records", host, func(f *fixture, _ *ManualEvacuation) { f.failQuery(1) }, errOutage},
		{"unavailable cluster", host, func(_ *fixture, m *ManualEvacuation) { m.Node = unavailableNode }, errOutage},
	} {
		run(t, tt.name, func(f *fixture) {
			m := ManualEvacuation{Nova: f.commands.Nova, Records: f.records, Now: time.Now, PoweredOff: true}
			tt.arrange(f, &m)
			f.wantError(f.wantRefusal(func() error {
				_, err := m.Record(f.Context(), tt.given)
				return err
			}), tt.want)
		})
	}
}
