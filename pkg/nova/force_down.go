package nova

import "github.com/nova-evac/nova-evac/pkg/record"

// ForceDownUpdate computes the arguments of Client.ForceDown for a fenced host. disable is the disabled_reason to
// set, or "" to keep the current one, as for a service that an operator disabled. needed is false if the service is
// already in the desired state.
func (s Service) ForceDownUpdate(reason string) (disable string, needed bool) {
	if s.Enabled || s.DisabledByUs() && s.DisabledReason != reason {
		disable = reason
	}
	return disable, !s.ForcedDown || disable != ""
}

// HookUpdate is ForceDownUpdate for the fence hook. It does not overwrite a Nova marker whose claim differs from the
// record's: the CIB has lost that claim, its owner may have requested evacuations, and the marker is the next
// owner's only evidence of that.
func (s Service) HookUpdate(marker record.NovaMarker) (disable string, needed bool) {
	if old, ours := record.ParseMarker(s.DisabledReason); ours && old.Claim != "" && old.Claim != marker.Claim {
		return "", !s.ForcedDown
	}
	return s.ForceDownUpdate(marker.DisabledReason())
}

// FencingMarker returns the marker in the service's disabled_reason. fenced is false unless the host is also forced down.
func (s Service) FencingMarker() (marker record.NovaMarker, fenced bool) {
	marker, ours := record.ParseMarker(s.DisabledReason)
	return marker, ours && s.ForcedDown && marker.Gen > 0
}
