package lifecycle

import (
	"github.com/nova-evac/nova-evac/pkg/permit"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/settings"
)

// This file gathers the operators' objections to what nova-evac might do to a recorded host.

// VetoesOf returns the vetoes that a host's record and the settings show.
func VetoesOf(r record.Record, s settings.Settings) permit.Vetoes {
	return permit.Held.If(r.Hold == record.HeldByOperator) | permit.ShutDown.If(r.ShutDown) |
		permit.KeepOff.If(s.KeepOff)
}

// vetoes returns all vetoes of the host.
func (h *State) vetoes() permit.Vetoes {
	disarmed := !Maintenance(h.Disarmed, h.Record, h.Match.Service.Host).IsZero()
	return VetoesOf(h.Record, h.Settings) | permit.OfView(h.View, h.NodeName()) | permit.Disarmed.If(disarmed) |
		h.OtherVetoes
}

// powerOnAction returns the row of the table that applies to powering the host on.
func (h *State) powerOnAction() permit.Action {
	if h.IsColdStart() {
		return permit.ColdStart
	}
	return permit.PowerOn
}
