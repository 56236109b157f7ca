package nova

import "github.com/nova-evac/nova-evac/pkg/record"

// ForceDownUpdate says what nova-evac has to tell Nova about a fenced host: that the host is down and, unless disable is empty,
// that the host is disabled with disable as the reason. A service that an operator has disabled keeps its reason.
// needed is false if Nova knows all of this already.
func (s Service) ForceDownUpdate(reason string) (disable string, needed bool) {
	if s.Enabled || s.DisabledByUs() && s.DisabledReason != reason {
		disable = reason
	}
	return disable, !s.ForcedDown || disable != ""
}

// HookUpdate is Telling for the fence hook. If Nova has a claim that the record lacks, the hook does not
// overwrite that claim: the cluster has lost it, and the claim's owner may have sent instances. The next owner
// learns so from Nova alone.
func (s Service) HookUpdate(w record.NovaMarker) (disable string, needed bool) {
	if told, ours := record.ParseMarker(s.DisabledReason); ours && told.Claim != "" && told.Claim != w.Claim {
		return "", !s.ForcedDown
	}
	return s.ForceDownUpdate(w.DisabledReason())
}

// FencingMarker returns the marker in the service's disabled_reason. fenced is false unless the host is also forced down.
func (s Service) FencingMarker() (marker record.NovaMarker, fenced bool) {
	marker, ours := record.ParseMarker(s.DisabledReason)
	return marker, ours && s.ForcedDown && marker.Gen > 0
}
