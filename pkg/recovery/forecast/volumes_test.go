package forecast

import (
	"context"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// oneVolume is a Cinder with one service, and one volume in this pool.
type oneVolume string

func (pool oneVolume) VolumeSummaries(context.Context) (map[string]nova.VolumeSummary, error) {
	return map[string]nova.VolumeSummary{"v": {ID: "v", Pool: string(pool)}}, nil
}

func (oneVolume) VolumeBackends(context.Context) ([]nova.VolumeBackend, error) {
	return []nova.VolumeBackend{{Name: "ctl@rbd"}}, nil
}

func TestServicesAreQueriedOnlyIfAVolumeNamesOne(t *testing.T) {
	for pool, want := range map[oneVolume]int{"": 0, "ctl@rbd#rbd": 1} {
		var c Cloud
		c.queryVolumes(t.Context(), pool)
		if len(c.Volumes.Value) != 1 || len(c.Backends.Value) != want {
			t.Errorf("pool %q: %+v, %+v", pool, c.Volumes, c.Backends)
		}
	}
}
