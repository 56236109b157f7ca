package nova

import "github.com/nova-evac/nova-evac/pkg/record"

// ForceDownUpdate computes the arguments of Client.ForceDown for a fenced host. marker is the disabled_reason that
// encodes its marker; if an operator has disabled the service, it is appended to the operator's reason. disable is the
// disabled_reason to set, or "" to keep the current one. needed is false if the service is already in the desired state.
//
// The marker replaces nova-compute's own reason. Appended to that, it would be erased when nova-compute starts, and the
// host would be enabled before its return to service.
func (s Service) ForceDownUpdate(marker string) (disable string, needed bool) {
	if reason, _ := s.reasonWith(marker); s.Enabled || s.DisabledReason != reason {
		disable = reason
	}
	return disable, !s.ForcedDown || disable != ""
}

// CanStore reports whether the service's disabled_reason has room for a marker besides an operator's reason.
func (s Service) CanStore(marker string) bool {
	_, fits := s.reasonWith(marker)
	return fits
}

func (s Service) reasonWith(marker string) (reason string, fits bool) {
	if s.rule().replacedBy&fence != 0 {
		return marker, true
	}
	return record.AppendMarker(s.OperatorReason(), marker)
}

// Disowned returns the change that removes the marker from a Marked service, which remains disabled. An operator's
// reason is restored. nova-evac's own reasons are not: their end would enable the host.
func (s Service) Disowned() ServiceChange {
	if s.rule().replacedBy&forget != 0 {
		return Disabled(DisownedReason)
	}
	return s.Unmarked()
}

// Unmarked returns the change that removes the marker of a fencing that is over. The service remains disabled, and
// whoever has disabled it remains responsible for enabling it.
func (s Service) Unmarked() ServiceChange {
	if !s.hasAppendedMarker() && s.DisabledByUs() {
		return Disabled(ReturnedReason)
	}
	change := Disabled(s.OperatorReason())
	if s.OperatorReason() == "" { // Nova refuses an empty reason
		change.DisabledReason = nil
	}
	return change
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

// OutlivedMarker returns the marker in the service's disabled_reason. outlived is true if the host has run since that
// fencing: Nova has it up, which takes a heartbeat, and the end of forced_down. updated_at would prove neither.
func (s Service) OutlivedMarker() (marker record.NovaMarker, outlived bool) {
	marker, _ = record.ParseMarker(s.DisabledReason)
	return marker, marker.Gen > 0 && s.Up && !s.ForcedDown
}

// FencingMarker returns the marker in the service's disabled_reason. fenced is false unless the host is also forced down.
func (s Service) FencingMarker() (marker record.NovaMarker, fenced bool) {
	marker, ours := record.ParseMarker(s.DisabledReason)
	return marker, ours && s.ForcedDown && marker.Gen > 0
}
