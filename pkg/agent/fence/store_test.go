package fence

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

var _ constraintStore = store.Pacemaker{}

// tracedCIB lists the round trips to a store that takes constraints.
type tracedCIB struct {
	store.Records
	calls   []string
	applies bool  // CreateWithConstraint writes the record
	err     error // of CreateWithConstraint
}

func (c *tracedCIB) Query(ctx context.Context) ([]record.Stored, error) {
	c.calls = append(c.calls, "query")
	return c.Records.Query(ctx)
}

func (c *tracedCIB) Create(ctx context.Context, r record.Record) (record.Stored, error) {
	c.calls = append(c.calls, "record")
	return c.Records.Create(ctx, r)
}

func (c *tracedCIB) CreateWithConstraint(ctx context.Context, r record.Record, remote, _ string) (s record.Stored, err error) {
	c.calls = append(c.calls, "record and ban "+remote)
	if c.applies {
		s, err = c.Records.Create(ctx, r)
	}
	return s, errors.Join(err, c.err)
}

func TestOffRoundTrips(t *testing.T) {
	for name, c := range map[string]struct {
		store      tracedCIB
		supervised bool
		want       []string
	}{
		"one read and one write": {tracedCIB{applies: true}, true, []string{"query", "record and ban node-1"}},
		"no supervisor runs":     {tracedCIB{applies: true}, false, []string{"query", "record"}},
		"the transaction is refused": {tracedCIB{err: store.ErrConflict}, true,
			[]string{"query", "record and ban node-1", "record", "ban node-1"}},
		"its response is lost": {tracedCIB{applies: true, err: store.ErrUnavailable}, true,
			[]string{"query", "record and ban node-1", "record", "query", "ban node-1"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir, n, recordStore := t.TempDir(), up(), &c.store
			recordStore.Records = store.File{Path: filepath.Join(dir, "records")}
			a := Hook{
				As: ocf.Hook, Stdout: io.Discard, Stderr: io.Discard,
				Connection: connection{nil, func(node string) { recordStore.calls = append(recordStore.calls, "ban "+node) }},
				Supervised: func(context.Context) bool { return c.supervised },
				Records:    func(string) (store.Records, error) { return recordStore, nil },
				Nova:       func(config.Config) (Nova, error) { return n, nil },
				Now:        func() time.Time { return t0 }, CloudsDirs: []string{dir},
			}
			code := a.Run(t.Context(), nil, strings.NewReader("action=off\nplug=compute-1\nnodename=node-1\n"+cloudParams))
			if s, found := stored(t, dir, "compute-1"); code != 0 || !found || s.Gen != 1 || len(n.forced) != 1 {
				t.Errorf("exit code %d, record %q, forced down: %q", code, s.Encode(), n.forced)
			}
			if diff := cmp.Diff(c.want, recordStore.calls); diff != "" {
				t.Error(diff)
			}
		})
	}
}
