package evacuate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestSummaryNamesEachCause(t *testing.T) {
	const volume = "Volume 5b1c0a52-8f5a-4d0e-9a53-6f0f3f7f4b1%d cannot be attached"
	var many []string
	for n := range 12 {
		many = append(many, fmt.Sprintf("Fault number %d", n))
	}
	for name, c := range map[string]struct {
		faults        []string
		want, omitted string
	}{
		"two causes":                    {[]string{"Bad image", "Bad image", "Bad volume"}, "(Bad volume)", "vm-1"},
		"one cause with different IDs":  {[]string{fmt.Sprintf(volume, 1), fmt.Sprintf(volume, 2)}, "vm-0", "vm-1"},
		"more causes than a record has": {many, "further causes are not shown", "vm-9"},
	} {
		for _, failingFor := range []time.Duration{time.Minute, time.Hour} {
			s := newScene(func(s *scene) {
				s.Now = t0.Add(failingFor)
				for n, fault := range c.faults {
					i := inError(fmt.Sprint(n))
					i.Fault = fault
					s.Snapshot.Servers = append(s.Snapshot.Servers, i)
					s.Snapshot.Evacuations = append(s.Snapshot.Evacuations,
						evacuation(n+1, i.ID, "failed", fmt.Sprint("d", n%2+1)))
				}
			}).situation()
			var plan Plan
			for _, i := range s.History.Instances {
				plan.Instances = append(plan.Instances,
					Verdict{ID: i.Server.ID, Name: i.Server.Name, State: record.InstanceFailed, Reason: RebuildFailed})
			}
			m := stateSummary(plan, s, record.InstanceFailed, nil)
			if m.NeedsOperator() != (failingFor == time.Hour) {
				t.Errorf("%s, after %v: the urgency is %v", name, failingFor, m.Urgency)
			}
			text := record.Join(m).String()
			if !strings.Contains(text, c.want) || strings.Contains(text, c.omitted) ||
				!strings.HasSuffix(text, "nova-evac status src --instances") {
				t.Errorf("%s, after %v: %s", name, failingFor, text)
			}
		}
	}
}

func TestLeftoverGuestsNeedAHoldIfTheyAreSeveral(t *testing.T) {
	for _, c := range []struct {
		guests        int
		want, omitted string
	}{
		{1, "remove the leftover guest: virsh destroy", "in the manual"},
		{2, "in the manual. | To see all: nova-evac status src --instances", "virsh"},
		{100, "in the manual. | To see all: nova-evac status src --instances", "virsh"},
	} {
		s := newScene(func(s *scene) {
			for n := range c.guests {
				i := inError(fmt.Sprintf("5b1c0a52-8f5a-4d0e-9a53-%012d", n))
				i.Exception.Guest = nova.FoundGuest
				s.Snapshot.Servers = append(s.Snapshot.Servers, i)
				s.Snapshot.Evacuations = append(s.Snapshot.Evacuations,
					evacuation(n+1, i.ID, "failed", fmt.Sprint("d", n%2+1)))
			}
		}).situation()
		plan := Plan{Service: s.History.Service}
		for _, i := range s.History.Instances {
			plan.Instances = append(plan.Instances, Verdict{ID: i.Server.ID, Name: "vm", State: record.InstanceFailed, Reason: RebuildFailed})
		}
		status := record.Join(Messages(plan, s)...)
		text := status.String()
		for _, m := range instanceMessages(plan, s) {
			text += "\n" + m.String()
		}
		if !status.Pages() || !strings.Contains(text, c.want) || strings.Contains(text, c.omitted) {
			t.Errorf("%d guests: got %s, want an alert with %q and without %q", c.guests, text, c.want, c.omitted)
		}
	}
}
