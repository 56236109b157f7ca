package verify

import (
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// stoppingCloud has one instance, whose guest is off by the time that its counters are read. It then shows as after.
type stoppingCloud struct{ shown, after nova.Server }

func (c *stoppingCloud) Server(context.Context, string) (nova.Server, error) { return c.shown, nil }

func (c *stoppingCloud) Diagnostics(context.Context, string) (nova.Diagnostics, error) {
	c.shown = c.after
	return nova.Diagnostics{}, nil
}

func (*stoppingCloud) Ports(context.Context, []string) ([]nova.Port, error) { return nil, nil }

func (*stoppingCloud) VolumeAttachments(context.Context, []string) ([]nova.VolumeAttachment, error) {
	return nil, nil
}

func TestAStopDuringAProbeIsNoFault(t *testing.T) {
	for name, c := range map[string]struct {
		vmState, task string
		want          Cause
	}{
		"nobody has stopped it": {"active", "", NotRunning},
		"it is being stopped":   {"active", "powering-off", Busy},
		"it was stopped":        {"stopped", "", Inactive},
	} {
		cloud := &stoppingCloud{
			shown: nova.Server{ID: "a", Host: "new", VMState: "active"},
			after: nova.Server{ID: "a", Host: "new", VMState: c.vmState, TaskState: c.task},
		}
		if got := Assess(*Probe(t.Context(), cloud, []string{"a"}, time.Now)["a"], "old").Cause; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
