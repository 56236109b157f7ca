package lab

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestTheTimeOfOthersHardlyCounts(t *testing.T) {
	const minute = time.Minute
	for _, c := range []struct {
		name                string
		took, stalled, want time.Duration
	}{
		{"a quiet machine", 3 * minute, 0, minute},
		{"a busy one", 10 * minute, 10 * minute, minute},
		{"a machine that was busy for a while", 5 * minute, 2 * minute, minute + minute/5},
		{"a kernel that says more than there was", minute, 2 * minute, minute / 10},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := idleTime(c.took, c.stalled); got != c.want {
				t.Errorf("%v", got)
			}
		})
	}
}

func TestThePressureIsTheKernels(t *testing.T) {
	const text = "some avg10=99.10 avg60=99.30 avg300=99.23 total=2718158\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=7\n"
	if got := pressure(text); got != 2718158*time.Microsecond {
		t.Errorf("%v", got)
	}
	if got := pressure("nothing"); got != 0 {
		t.Errorf("%v", got)
	}
}

func TestAWaitEndsAtOnceForWhatCanNoLongerCome(t *testing.T) {
	looks := 0
	err := Wait(t.Context(), 10*time.Millisecond, "a record", func(context.Context) error { looks++; return ErrNever })
	if !errors.Is(err, ErrNever) || looks != 1 {
		t.Errorf("after %d looks: %v", looks, err)
	}
}

func TestAWaitEndsWhereNothingComes(t *testing.T) {
	err := Wait(t.Context(), 10*time.Millisecond, "the impossible", func(context.Context) error { return errors.New("nothing") })
	if err == nil || !strings.Contains(err.Error(), "for the impossible") || !strings.Contains(err.Error(), "nothing") {
		t.Errorf("%v", err)
	}
}
