package supervisor

import "context"

// hasRestartWatch runs QueryRestartWatch. Without an answer an operator is asked. So is one beside an older supervisor,
// whose writes would keep withdrawing the request.
func (s *Supervisor) hasRestartWatch(ctx context.Context, node string) bool {
	if s.RestartWatches == nil {
		return false
	}
	watches, err := s.RestartWatches(ctx)
	return err == nil && watches[node] != "" && s.versionsAgree(ctx)
}
