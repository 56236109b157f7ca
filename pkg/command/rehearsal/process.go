package rehearsal

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// process is the supervisor of one controller. After kill, it can neither reach Nova nor write records.
type process struct {
	*supervisor.Supervisor
	died atomic.Pointer[time.Time] // nil while the controller lives
	stop context.CancelFunc
}

func (p *process) kill() {
	p.died.Store(new(time.Now()))
	p.stop()
}

var errDead = errors.New("this controller has failed")

// ifAlive runs a request of a process, or returns errDead if the process was killed.
func ifAlive[T any](p *process, request func() (T, error)) (answer T, err error) {
	if p.died.Load() != nil {
		return answer, errDead
	}
	return request()
}

// store wraps the records, and rejects the writes of a killed process.
type processStore struct {
	store.Store
	p *process
}

func (s processStore) Create(ctx context.Context, r record.Record) (record.Stored, error) {
	return ifAlive(s.p, func() (record.Stored, error) { return s.Store.Create(ctx, r) })
}

func (s processStore) Replace(ctx context.Context, old record.Stored, r record.Record) (record.Stored, error) {
	return ifAlive(s.p, func() (record.Stored, error) { return s.Store.Replace(ctx, old, r) })
}

func (s processStore) Delete(ctx context.Context, old record.Stored) error {
	_, err := ifAlive(s.p, func() (any, error) { return nil, s.Store.Delete(ctx, old) })
	return err
}
