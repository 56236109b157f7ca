package event

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

func TestAMatterIsNotResolvedWhileItsSourceIsUnread(t *testing.T) {
	var got []Name
	a := &Announcer{Notify: func(n Notification) { got = append(got, n.Name) }}
	broken := status.Snapshot{Hosts: []status.Host{
		{Host: "c1", Phase: status.Guests, Urgency: record.ActionRequired, WaitingFor: "A guest has crashed."},
	}}
	unread := status.Snapshot{Unread: status.Unread{status.SourceRecords}}
	for n, s := range []status.Snapshot{broken, broken, unread, broken, unread} {
		a.Observe(s, "", t0.Add(time.Duration(n)*time.Minute))
	}
	if want := []Name{NeedsOperator}; !slices.Equal(got, want) {
		t.Errorf("while unread: got %q, want %q", got, want)
	}
	a.Observe(status.Snapshot{}, "", t0.Add(time.Hour))
	if want := []Name{NeedsOperator, Resolved}; !slices.Equal(got, want) {
		t.Errorf("once read: got %q, want %q", got, want)
	}
}
