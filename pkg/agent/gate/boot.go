package gate

import (
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// BootWait keeps nova-compute from starting until its host's boot has a record. Until then, the instances that Nova has as
// active are exactly those that the boot has left off. A minute later Nova has turned them into stops that look like any
// guest's own.
type BootWait struct {
	// Report and Withdraw are cluster.ReportBoot and cluster.WithdrawBoot.
	Report   func(ctx context.Context, boot string, view cluster.View) (cluster.BootProgress, error)
	Withdraw func(ctx context.Context) error

	began, supervisedAt time.Time
	ended               bool
}

// supervisorStartTime is how long a BootWait lasts while no supervisor runs. After a blackout, the cluster connects to the
// compute hosts before it starts the supervisors.
const supervisorStartTime = 2 * time.Minute

// Poll reports the boot, and returns whether nova-compute must go on waiting. notice says what for, or why the wait has
// ended without an answer. A cluster that cannot be asked counts as one without a supervisor.
func (w *BootWait) Poll(ctx context.Context, boot string, view cluster.View) (waits bool, notice string) {
	now := time.Now()
	if w.began.IsZero() {
		w.began, w.supervisedAt = now, now
	}
	progress, err := w.Report(ctx, boot, view)
	awaited := "a supervisor has started, and has recorded this boot"
	if progress == cluster.BootPending {
		awaited, w.supervisedAt = "a supervisor has recorded this boot", now
	}
	limit := int(timing.BootRecordWait.Minutes())
	const goesOn = "nova-compute starts without a record of this boot"
	switch {
	case progress == cluster.BootSettled:
	case now.Sub(w.began) >= timing.BootRecordWait:
		notice = fmt.Sprintf("%s, because no supervisor has written one in %d minutes", goesOn, limit)
	case now.Sub(w.supervisedAt) >= supervisorStartTime && err != nil:
		notice = fmt.Sprintf("%s: report it to the cluster: %v", goesOn, err)
	case now.Sub(w.supervisedAt) >= supervisorStartTime:
		notice = goesOn + ", because no supervisor runs"
	default:
		return true, fmt.Sprintf("nova-compute waits until %s, so that the guests are started afterwards. "+
			"That takes seconds if Nova answers, and %d minutes at most.", awaited, limit)
	}
	w.end(ctx)
	return false, notice
}

// end withdraws the report, also if ctx has ended. A report that remains only costs the supervisors a query.
func (w *BootWait) end(ctx context.Context) {
	if !w.began.IsZero() && !w.ended {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_ = w.Withdraw(ctx)
	}
	w.ended = true
}
