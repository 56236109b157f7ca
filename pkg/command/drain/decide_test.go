package drain

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func running(changes ...func(*instance)) instance {
	i := instance{ID: "vm", Host: "a", VMState: "active", PowerState: nova.PowerRunning,
		source: "a", wasOnSource: true, limits: Limits{Timeout: time.Minute}}
	for _, change := range changes {
		change(&i)
	}
	return i
}

func withRecord(status nova.Status) func(*instance) {
	return func(i *instance) {
		i.migration = nova.Migration{ID: 1, Live: true, Dest: "b", Status: status}
		i.progress.IsRunning = true // as of an earlier poll
	}
}

func migrating(i *instance) { i.TaskState = "migrating" }
func hasLeft(i *instance)   { i.Host = "b" }
func forLong(i *instance)   { i.unchanged = time.Hour }

// Each row has an example for which it is the first match.
func TestTheTable(t *testing.T) {
	gone := func(i *instance) { i.isGone = true }
	inError := func(i *instance) { i.VMState = "error" }
	putInError := func(i *instance) { i.VMState, i.wasPutInError = "error", true }
	erredByAbort := func(i *instance) { i.VMState, i.hasErred = "error", true }
	uploading := func(i *instance) { i.TaskState = "image_uploading" }
	movingCold := func(i *instance) {
		i.Host, i.VMState = "b", nova.VMResized
		i.cold = coldMove{isUnderWay: true, record: nova.Migration{ID: 1, Dest: "b", Status: nova.StatusFinished}}
	}
	stopped := func(i *instance) { i.VMState, i.PowerState, i.cold.isAsked = "stopped", nova.PowerShutDown, true }
	examples := []instance{
		running(func(i *instance) { i.Server = nova.Server{Partial: true} }),
		running(gone, func(i *instance) { i.domain = &instancemonitor.Domain{State: instancemonitor.Running} }),
		running(gone, withRecord(nova.StatusRunning)),
		running(hasLeft, inError, func(i *instance) { i.cold.hasErred = true }),
		running(movingCold, forLong),
		running(movingCold, forLong, func(i *instance) { i.cold.record.Status = nova.StatusConfirming }),
		running(movingCold),
		running(migrating, func(i *instance) { i.doubt = nova.Migration{ID: 1, Status: nova.StatusCompleted} }),
		running(migrating, forLong),
		running(hasLeft, withRecord(nova.StatusRunning)), // the source still cleans up
		running(uploading, forLong, func(i *instance) { i.activeOn = []string{"b"} }),
		running(func(i *instance) { i.wentDown, i.PowerState, i.doubt.ID = true, nova.PowerShutDown, 1 }),
		running(hasLeft, putInError, withRecord(nova.StatusCompleted)),
		running(hasLeft, func(i *instance) { i.wentDown = true }),
		running(uploading, forLong),
		running(uploading),
		running(hasLeft, uploading, withRecord(nova.StatusCompleted)),
		running(putInError, withRecord(nova.StatusError), func(i *instance) { i.PowerState = nova.PowerShutDown }),
		running(erredByAbort, func(i *instance) {
			i.isOwnAbort, i.isWitnessed, i.domain = true, true, &instancemonitor.Domain{State: instancemonitor.Running}
		}),
		running(erredByAbort),
		running(stopped, func(i *instance) { i.doubt.ID = 1 }),
		running(stopped, func(i *instance) { i.cold.revertedFrom = "b" }),
		running(stopped, func(i *instance) {
			i.cold.setbacks = slices.Repeat([]setback{{record: nova.Migration{Dest: "b"}}}, maxCopies)
		}),
		running(stopped, func(i *instance) { i.choice = choice{mustName: true, seemsLocal: true} }),
		running(stopped, func(i *instance) { i.choice.mustName = true }),
		running(stopped, func(i *instance) { i.cold.requests = maxRequests }),
		running(stopped),
		running(inError, func(i *instance) { i.PowerState = nova.PowerShutDown }),
		running(func(i *instance) { i.PowerState = nova.PowerPaused }),
		running(inError),
		running(withRecord(nova.StatusCancelled)),
		running(withRecord(nova.StatusError), func(i *instance) { i.choice = choice{mustName: true, seemsLocal: true} }),
		running(withRecord(nova.StatusFailed)),
		running(func(i *instance) { i.choice.mustName = true }),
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
		if e := i.judge().entry(time.Time{}); e.State == Blocks && (e.Why == "" || e.Choices == "") {
			t.Errorf("example %d is not explained: %+v", n, e)
		}
		if isRequested := len(decide([]instance{i}, 1).migrate) > 0; isRequested != (table[n].state == Waiting) {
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
	if !slices.EqualFunc(got, []string{"1", "3", "4"}, hasID) {
		t.Errorf("got %v", got)
	}
}

func hasID(i instance, id string) bool { return i.ID == id }

func TestTheLargestInstanceMigratesFirst(t *testing.T) {
	sized := func(id string, size float64) instance { return running(func(i *instance) { i.ID, i.size = id, size }) }
	got := decide([]instance{sized("app1", 0.1), sized("app2", 0.1), sized("db", 0.4)}, 2).migrate
	if !slices.EqualFunc(got, []string{"db", "app1"}, hasID) {
		t.Errorf("got %v", got)
	}
}

func TestOnlyACopyThatWasRolledBackIsRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		status       nova.Status
		wasCancelled bool
		aborts       int
		want         State
	}{
		"rolled back":                  {status: nova.StatusFailed, want: Waiting},
		"without a rollback":           {status: nova.StatusError, want: Blocks},
		"aborted by Nova":              {status: nova.StatusCancelled, want: Blocks},
		"aborted by an operator":       {status: nova.StatusFailed, wasCancelled: true, want: Blocks},
		"an abort has got no response": {status: nova.StatusFailed, aborts: 1, want: Blocks},
	} {
		i := running(withRecord(c.status))
		i.abort = intervention{c.aborts, nova.ErrUnknownOutcome}
		i.setbacks = []setback{{record: i.migration, WasCancelled: c.wasCancelled}}
		if got := i.judge().state; got != c.want {
			t.Errorf("%s: %s", name, got)
		}
	}
}
