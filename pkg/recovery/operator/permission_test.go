package operator

import (
	"context"
	"errors"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestCheckPermission(t *testing.T) {
	errForbidden := errors.New("forbidden")
	probe := func(_ context.Context, listed []nova.Server) error {
		if len(listed) == 0 {
			return nova.ErrNothingToProbe
		}
		return errForbidden
	}
	for _, c := range []struct {
		name, host string
		want       error
	}{
		{"a host with instances", host, errForbidden},
		{"its short name", "compute-1", errForbidden},
		{"an empty host needs no permission", other, nil},
		{"a node that Nova knows by another name", "node-7", errForbidden},
	} {
		run(t, c.name, func(f *fixture) {
			manual := ManualEvacuation{Nova: novasim.Direct{Cloud: f.cloud}, Records: f.records}
			if err := manual.CheckPermission(f.Context(), c.host, probe); !errors.Is(err, c.want) {
				f.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
