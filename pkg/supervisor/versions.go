package supervisor

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/cluster"
)

// hasOtherVersion reports whether a supervisor that runs according to view has another version than this one.
func (s *Supervisor) hasOtherVersion(ctx context.Context, view cluster.View) (bool, error) {
	if !s.isClusterDaemon() {
		return false, nil
	}
	versions, err := s.Cluster.Versions(ctx)
	if err != nil {
		return false, err
	}
	for node, runs := range view.Supervisors {
		if runs && versions[node] != versions[s.Owner] {
			return true, nil
		}
	}
	return false, nil
}

// versionsAgree reports whether all supervisors are known to run this one's version.
func (s *Supervisor) versionsAgree(ctx context.Context) bool {
	mixed, err := s.hasOtherVersion(ctx, s.cluster.last())
	return err == nil && !mixed
}
