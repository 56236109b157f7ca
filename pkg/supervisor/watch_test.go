package supervisor

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

func TestForeignEvacuationCountsAsFollowedOnlyOnceTheRecordIsReopened(t *testing.T) {
	log := logrus.New()
	log.SetOutput(io.Discard)
	recordStore, ctx := &store.Memory{}, context.Background()
	w := watch{s: &Supervisor{facts: &facts.Facts{Records: recordStore},
		Records: recordStore, Log: logrus.NewEntry(log)}, memories: map[string]*hostMemory{}}
	outdated, err := recordStore.Create(ctx, record.NewlyFenced("compute-1", "", record.Stamp{At: t0}).Finished(t0))
	if err != nil {
		t.Fatal(err)
	}
	current, err := recordStore.Replace(ctx, outdated, outdated.Finished(t0.Add(time.Second)))
	if err != nil {
		t.Fatal(err)
	}
	reopen := lifecycle.Step{Next: current.Reopened(t0), Follows: 7}
	if err := w.apply(ctx, outdated, "compute-1", reopen); err == nil || w.memoryOf("compute-1").followed != 0 {
		t.Errorf("after a conflict: %v, %+v", err, w.memoryOf("compute-1"))
	}
	if err := w.apply(ctx, current, "compute-1", reopen); err != nil || w.memoryOf("compute-1").followed != 7 {
		t.Errorf("after the write: %v, %+v", err, w.memoryOf("compute-1"))
	}
}
