package drain

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

func running(changes ...func(*instance)) instance {
	i := instance{Server: nova.Server{ID: "vm", Host: "a", VMState: "active", PowerState: nova.PowerRunning},
		source: "a", wasOnSource: true, limit: time.Minute}
	for _, change := range changes {
		change(&i)
	}
	return i
}

func withRecord(status nova.Status) func(*instance) {
	return func(i *instance) { i.migration = nova.Migration{ID: 1, Live: true, Dest: "b", Status: status} }
}

func migrating(i *instance) { i.TaskState = "migrating" }
func hasLeft(i *instance)   { i.Host = "b" }
func forLong(i *instance)   { i.unchanged = time.Hour }

// Each row has an example for which it is the first match.
func TestTheTable(t *testing.T) {
	gone := func(i *instance) { i.isGone = true }
	inError := func(i *instance) { i.VMState = "error" }
	uploading := func(i *instance) { i.TaskState = "image_uploading" }
	examples := []instance{
		running(func(i *instance) { i.Server = nova.Server{Partial: true} }),
		running(gone, func(i *instance) { i.domain = &instancemonitor.Domain{State: instancemonitor.Running} }),
		running(gone, withRecord(nova.StatusRunning)),
		running(migrating, func(i *instance) { i.doubt = nova.Migration{ID: 1, Status: nova.StatusCompleted} }),
		running(migrating, forLong),
		running(hasLeft, withRecord(nova.StatusRunning)), // the source still cleans up
		running(uploading, forLong, func(i *instance) { i.activeOn = []string{"b"} }),
		running(uploading, forLong),
		running(uploading),
		running(hasLeft, inError, withRecord(nova.StatusCompleted)),
		running(hasLeft, uploading, withRecord(nova.StatusCompleted)),
		running(inError, withRecord(nova.StatusError), func(i *instance) { i.PowerState = nova.PowerShutDown }),
		running(inError, func(i *instance) { i.PowerState = nova.PowerShutDown }),
		running(func(i *instance) { i.PowerState = nova.PowerPaused }),
		running(inError),
		running(withRecord(nova.StatusCancelled)),
		running(withRecord(nova.StatusFailed)),
		running(func(i *instance) { i.requests = maxRequests }),
		running(),
	}
	if len(examples) != len(table) {
		t.Fatalf("%d examples for %d rows", len(examples), len(table))
	}
	for n, i := range examples {
		if got := slices.IndexFunc(table, i.matches); got != n {
			t.Errorf("example %d matches row %d", n, got)
		}
		if e := i.judge().entry(); e.State == Blocks && (e.Why == "" || e.Choices == "") {
			t.Errorf("example %d is not explained: %+v", n, e)
		}
		if isRequested := len(decide([]instance{i}, 1).migrate) > 0; isRequested != (n == len(table)-1) {
			t.Errorf("example %d is migrated: %v", n, isRequested)
		}
	}
}

func TestOnlyARunningMigrationIsAborted(t *testing.T) {
	for _, status := range []nova.Status{nova.StatusQueued, nova.StatusPreparing, nova.StatusRunning, nova.StatusPostCopy} {
		if got := running(migrating, forLong, withRecord(status)).needsAbort(); got != (status == nova.StatusRunning) {
			t.Errorf("%s: %v", status, got)
		}
	}
}

func TestMembersOfAGroupMigrateInTurn(t *testing.T) {
	member := func(id, group string) instance { return running(func(i *instance) { i.ID, i.group = id, group }) }
	got := decide([]instance{member("1", "g"), member("2", "g"), member("3", ""), member("4", "")}, 4).migrate
	if !slices.Equal(got, []string{"1", "3", "4"}) {
		t.Errorf("got %v", got)
	}
}
