package daemon

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// slowKeystone takes ten seconds for a list. Its n-th list has the project "p" with a name of n letters.
type slowKeystone struct {
	projectSource
	lists atomic.Int32
	err   error
}

func (k *slowKeystone) ProjectNames(ctx context.Context) (map[string]string, error) {
	n := k.lists.Add(1)
	select {
	case <-time.After(10 * time.Second):
	case <-ctx.Done():
	}
	return map[string]string{"p": "abc"[:n]}, k.err
}

func TestProjectNamesNeverWaitForKeystone(t *testing.T) {
	denied := &nova.Error{Op: "list the projects", Kind: nova.ErrRefused, Code: http.StatusForbidden}
	for _, c := range []struct {
		name  string
		err   error
		want  string
		lists int32
	}{{"a missing name causes one more list", nil, "ab", 2}, {"not if Keystone denies it", denied, "", 1}} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				logger, _ := logtest.NewNullLogger()
				keystone := &slowKeystone{err: c.err}
				names, began := newProjectNames(keystone, logrus.NewEntry(logger)), time.Now()
				go names.run(t.Context())
				synctest.Wait()
				if name := names.of("p"); name != "" || time.Since(began) > 0 {
					t.Errorf("during the first list: got %q after %v, want nothing at once", name, time.Since(began))
				}
				time.Sleep(projectsMaxAge / 2)
				if name, lists := names.of("p"), keystone.lists.Load(); name != c.want || lists != c.lists {
					t.Errorf("got %q after %d lists, want %q after %d", name, lists, c.want, c.lists)
				}
			})
		})
	}
}
