package operator

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

func TestDismiss(t *testing.T) {
	for _, tt := range []struct {
		name, given string
		arrange     func(*fixture)
		// want is how many findings are dismissed. With 0, Dismiss must fail.
		want int
	}{
		{name: "by Nova's name", given: host, want: 2},
		{name: "by the record's name", given: "plug-1", want: 2},
		{name: "without a cluster", given: host, arrange: func(f *fixture) { f.commands.Members = nil }, want: 2},
		{name: "no findings", given: other},
		{name: "unknown name", given: "compute-7"},
		{name: "ambiguous name", given: "twin"},
		{name: "no quorum", given: host, arrange: func(f *fixture) { f.members.view.Quorum = false }},
		{name: "unavailable cluster", given: host, arrange: func(f *fixture) { f.members.err = errOutage }},
	} {
		run(t, tt.name, func(f *fixture) {
			verification := func(key, source string, states ...verify.State) verify.Verification {
				v := verify.Verification{Host: key, Source: source, Since: time.Now()}
				for n, state := range states {
					v.Results = append(v.Results, verify.Result{Evacuation: n + 1, State: state})
				}
				return v
			}
			f.must(verify.Save(f.Context(), f.records, []verify.Verification{
				verification("plug-1", host, verify.NeedsLook, verify.Starting, verify.NeedsLook),
				verification(other, other, verify.Starting),
				verification(twinX, twinX, verify.NeedsLook), verification(twinY, twinY, verify.NeedsLook),
			}))
			if tt.arrange != nil {
				tt.arrange(f)
			}
			got, err := f.commands.Dismiss(f.Context(), f.records, tt.given)
			if got != tt.want || (err == nil) != (got > 0) {
				f.Errorf("dismissed %d (%v), want %d", got, err, tt.want)
			}
			stored, err := verify.Load(f.Context(), f.records)
			f.must(err)
			var findings, starting int
			for _, v := range stored {
				findings += v.Count(verify.NeedsLook)
				starting += v.Count(verify.Starting)
			}
			if findings != 4-tt.want || starting != 2 {
				f.Errorf("%d findings and %d starting instances remain", findings, starting)
			}
		})
	}
}
