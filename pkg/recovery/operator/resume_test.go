package operator

import (
	"context"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestResumeNamesTheCommandThatFencesADisarmedHost(t *testing.T) {
	for _, tt := range []struct {
		name, record string
		window       record.Disarmed
		want         bool
	}{
		{"disarmed", "", record.Disarmed{Host: host}, true},
		{"the whole cloud is", "", record.Disarmed{Host: record.AllHosts}, true},
		{"an old record remains", "phase=returning failed=1 back=running", record.Disarmed{Host: host}, true},
		{"it is being evacuated", "phase=evacuating", record.Disarmed{Host: host}, false},
		{"in maintenance", "", record.Disarmed{Host: host, Parks: true}, false},
		{"another host is disarmed", "", record.Disarmed{Host: other}, false},
	} {
		run(t, tt.name, func(f *fixture) {
			f.commands.Node = func(context.Context, ...string) (string, error) { return host, nil }
			f.must(f.records.Disarm(f.Context(), tt.window))
			if tt.record != "" {
				f.put(host, tt.record)
			}
			err := f.commands.Resume(f.Context(), host)
			if err == nil || strings.HasSuffix(err.Error(), "nova-evac host --fence "+host) != tt.want {
				f.Errorf("got %v, want a refusal; with the command: %t", err, tt.want)
			}
		})
	}
}

func TestResumeGivesUpDisks(t *testing.T) {
	for _, tt := range []struct{ name, record, want string }{
		{"instances wait", "phase=evacuated skipped=1", "phase=evacuating hold=resumed"},
		{"shut down, and stays off", "phase=evacuated skipped=1 shutdown=yes", "phase=evacuating shutdown=yes"},
		{"held", "hold=guard", "hold=resumed"},
		{"held after its evacuation", "phase=evacuated skipped=1 hold=operator", "phase=evacuating hold=resumed"},
		{"being powered on", "phase=evacuated skipped=1 owner=ctl1", "phase=evacuated owner=ctl1"},
		{"powered on", "phase=returning skipped=1 back=yes", "phase=returning hold="},
		{"on during its evacuation", "phase=evacuating hold=source back=yes", "hold=source"},
		{"on, and held", "phase=evacuating hold=operator back=yes", "hold=source"},
		{"its nova-compute has run", "phase=evacuating hold=source back=running", refused},
		{"in service", "phase=returning failed=1 skipped=1 back=yes", refused},
		{"nothing waits", "phase=evacuated", refused},
	} {
		run(t, tt.name, func(f *fixture) {
			f.put(host, tt.record)
			var preview Resumption
			look := func() (err error) { preview, err = f.commands.PreviewResume(f.Context(), host, true); return err }
			if tt.want == refused {
				_ = f.wantRefusal(look)
				return
			}
			for range 2 {
				f.must(f.wantUnchanged(look))
				_, err := f.commands.ResumeAsShown(f.Context(), preview)
				f.must(err)
				f.wantRecord(host, tt.want)
			}
			if r := f.record(host); !r.Waiver.Given {
				f.Errorf("the record: %s", r.Encode())
			}
		})
	}
}

func TestResumeGivesUpNoMoreThanWasShown(t *testing.T) {
	run(t, "another operator has ended the hold", func(f *fixture) {
		f.put(host, "phase=evacuated skipped=1 shutdown=yes hold=operator")
		preview, err := f.commands.PreviewResume(f.Context(), host, false)
		f.must(err)
		f.must(f.commands.Resume(f.Context(), host))
		_ = f.wantRefusal(func() error { _, err := f.commands.ResumeAsShown(f.Context(), preview); return err })
	})
}
