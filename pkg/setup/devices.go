package setup

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// devices sees to it that the power devices fence reliably.
func (b *builder) devices() {
	for _, p := range b.c.Primitives {
		if flaw := p.Unreliable(); flaw != "" {
			b.note("%s (%s) does not count as a power device: it %s", p.ID, p.Type, flaw)
		}
	}
	b.decideRace()
}

// decideRace sees to it that one of two members survives a split. With stonith-action=off, nobody would be left to power
// the other one on.
func (b *builder) decideRace() {
	members := b.c.Members()
	if !b.c.MayFenceEachOther() || slices.Equal(members, b.controllers()) {
		return
	}
	device := b.devicesOf(members[0])[0]
	if b.fencesOneOf(device, members[1:]) {
		b.parameter(device, "pcmk_delay_max", "30s", "two nodes that lose their link must not fence each other at the same moment")
		return
	}
	b.parameter(device, "pcmk_delay_base", cibconfig.FenceDelay,
		"two nodes that lose their link must not fence each other: "+members[0]+" survives")
}
