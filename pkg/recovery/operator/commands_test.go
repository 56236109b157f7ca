package operator

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// refused stands in a table for the expectation that a command fails and writes nothing.
const refused = "refused"

func TestHold(t *testing.T) {
	const instancesWait = "phase=evacuated total=2 done=1 skipped=1"
	for _, tt := range []struct {
		name, record string
		reason       record.Reason
		want         string
	}{
		{name: "fenced", want: "phase=fenced hold=operator"},
		{name: "the owner keeps its claim", record: "phase=evacuating owner=ctl2", want: "hold=operator owner=ctl2"},
		{name: "replaces the guard's hold", record: "hold=guard", want: "hold=operator"},
		{name: "withdraws a request", record: "wish=admit/1", want: "hold=operator wish="},
		{name: "instances wait for the host", record: instancesWait, want: "phase=evacuated hold=operator"},
		{name: "a purge is due", record: instancesWait, reason: record.ReasonQueuedRPC, want: "hold=operator"},
		{name: "a purge is not due yet", record: "phase=evacuating", reason: record.ReasonQueuedRPC,
			want: "hold=operator"},
		{name: "would hide an unresolved name", record: "hold=name", want: refused},
		{name: "evacuated", record: "phase=evacuated", want: "phase=evacuated hold=operator"},
		{name: "returning", record: "phase=returning", want: "phase=returning hold=operator"},
		{name: "in service", record: "phase=returning failed=1", want: refused},
		{name: "malformed", record: "done=x", want: refused},
	} {
		run(t, tt.name, func(f *fixture) {
			f.put(host, tt.record)
			if tt.reason != "" {
				f.setReason(host, tt.reason)
			}
			hold := func() error { return f.commands.Hold(f.Context(), host, "ticket 4711") }
			if tt.want == refused {
				_ = f.wantRefusal(hold)
				return
			}
			f.must(hold())
			f.wantRecord(host, tt.want)
			if status := f.record(host).Status; !strings.Contains(status.String(), "ticket 4711") {
				f.Errorf("the status lacks the operator's reason: %s", status)
			}
		})
	}
}

func TestResume(t *testing.T) {
	for _, tt := range []struct{ name, record, want string }{
		{"an operator's hold", "hold=operator", "hold=resumed named="},
		{"the guard's hold", "hold=guard", "hold=resumed"},
		{"a host that is on", "phase=evacuating hold=source back=yes", "hold=source"},
		{"held, and on", "phase=evacuating hold=operator back=yes", "hold=source back=yes"},
		{"held by the guard, and running", "hold=guard back=running", "phase=evacuating hold=source back=running"},
		{"being admitted, and on", "wish=admit/1 back=yes", "hold=source wish="},
		{"a hold says nothing about the owner", "phase=evacuating owner=gone hold=operator", "owner=gone hold=resumed"},
		{"the owner of a host that is on", "phase=evacuating owner=gone hold=source back=yes", "owner= hold=source"},
		{"confirms the name", "hold=name", "hold=resumed named=yes"},
		{"withdraws a request", "wish=admit/1", "hold=resumed wish="},
		{"a hold of the power", "phase=evacuated skipped=1 hold=operator", "phase=evacuated hold="},
		{"a live owner stays", "phase=evacuating owner=ctl1 hold=operator", "hold=resumed owner=ctl1"},
		{"an owner that the cluster has forgotten", "phase=evacuating owner=gone", "owner= hold= doubt=1048576"},
		{"a clean shutdown", "phase=evacuated shutdown=yes", "phase=evacuating hold=resumed shutdown="},
		{"a held clean shutdown is only released", "phase=evacuated shutdown=yes hold=operator",
			"phase=evacuated hold= shutdown=yes"},
		{"a clean shutdown that is being powered on", "phase=evacuated shutdown=yes owner=ctl1", refused},
		{"a clean shutdown that is on again", "phase=returning shutdown=yes", refused},
		{"not held", "", refused},
		{"a live owner", "phase=evacuating owner=ctl1", refused},
		{"evacuated", "phase=evacuated", refused},
		{"being admitted after its evacuation", "phase=evacuated wish=admit/1", refused},
		{"malformed", "hold=operator done=x", refused},
	} {
		run(t, tt.name, func(f *fixture) {
			f.put(host, tt.record)
			resume := func() error { return f.commands.Resume(f.Context(), host) }
			if tt.want == refused {
				_ = f.wantRefusal(resume)
				return
			}
			f.must(resume())
			f.wantRecord(host, tt.want)
		})
	}
}

func TestResumeDoesNotGuess(t *testing.T) {
	for name, arrange := range map[string]func(*fixture){
		"that an owner is dead without a cluster": func(f *fixture) {
			f.put(host, "phase=evacuating owner=ctl2")
			f.commands.Members = nil
		},
		"that an owner is dead if the cluster is unavailable": func(f *fixture) {
			f.put(host, "phase=evacuating owner=ctl2")
			f.members.err = errOutage
		},
		"that an unresolved record belongs to a similar name": func(f *fixture) { f.put("compute-1", "hold=name") },
	} {
		run(t, name, func(f *fixture) {
			arrange(f)
			_ = f.wantRefusal(func() error { return f.commands.Resume(f.Context(), host) })
		})
	}
}

func TestHoldSelectsOneRecord(t *testing.T) {
	for _, tt := range []struct {
		name, given string
		arrange     func(*fixture)
		want        string
		wantErr     error
	}{
		{name: "short name", given: "Compute-1", want: host},
		{name: "node name", given: "node-1", want: host},
		{name: "full name of a twin", given: twinY, want: twinY},
		{name: "ambiguous name", given: "twin"},
		{name: "misspelt name", given: "compute1", wantErr: ErrNoRecord},
		{name: "unavailable records", given: host, arrange: func(f *fixture) { f.failQuery(1) }, wantErr: errOutage},
	} {
		run(t, tt.name, func(f *fixture) {
			f.put(host, "node=node-1")
			f.put(twinX, "")
			f.put(twinY, "")
			if tt.arrange != nil {
				tt.arrange(f)
			}
			hold := func() error { return f.commands.Hold(f.Context(), tt.given, "") }
			if tt.want != "" {
				f.must(hold())
				f.wantRecord(tt.want, "hold=operator")
			} else if err := f.wantRefusal(hold); tt.wantErr != nil {
				f.wantError(err, tt.wantErr)
			}
		})
	}
	run(t, "record deleted concurrently", func(f *fixture) {
		f.put(host, "")
		f.afterLookup(func() { f.remove(host) })
		f.wantError(f.commands.Hold(f.Context(), host, ""), ErrNoRecord)
	})
}
