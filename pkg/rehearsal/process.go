package rehearsal

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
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
type store struct {
	cib.Store
	p *process
}

func (s store) Create(ctx context.Context, r record.Record) (cib.Stored, error) {
	return ifAlive(s.p, func() (cib.Stored, error) { return s.Store.Create(ctx, r) })
}

func (s store) Replace(ctx context.Context, old cib.Stored, r record.Record) (cib.Stored, error) {
	return ifAlive(s.p, func() (cib.Stored, error) { return s.Store.Replace(ctx, old, r) })
}

func (s store) Delete(ctx context.Context, old cib.Stored) error {
	_, err := ifAlive(s.p, func() (any, error) { return nil, s.Store.Delete(ctx, old) })
	return err
}
