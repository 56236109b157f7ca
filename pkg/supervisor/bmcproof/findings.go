package bmcproof

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// Findings are the failed proofs, as status shows them.
type Findings struct {
	// Entries has the hosts with a critical fault, whichever supervisor has found it. Their cause is status.WrongBMC.
	Entries []status.Host
	// Mismatched has the names of the hosts with the fault Mismatch.
	Mismatched []string
}

// Findings returns the failed proofs. It has those of the note as soon as Site has them, so that no restart ends an alert.
func (p *Prover) Findings() (f Findings) {
	p.follow()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(p.hosts)) {
		h := p.hosts[node]
		name, found := cmp.Or(h.Node.Host, node), p.entryOf(h).Finding
		if found.Fault == NoFault {
			h.listedAt = time.Time{}
			if h.Fault == Mismatch {
				f.Mismatched = append(f.Mismatched, name)
			}
			continue
		}
		h.listedAt = cmp.Or(h.listedAt, p.Now())
		e := status.Host{Host: name, Phase: status.Unprotected, Cause: status.WrongBMC, Since: h.listedAt, Updated: h.listedAt}
		if node != name {
			e.Node = node
		}
		f.Entries = append(f.Entries, e.WithStatus(record.Join(found.message(node))))
	}
	return f
}

// message describes a critical finding.
func (f Finding) message(node string) record.Message {
	m := record.Message{
		Reason: record.ReasonUnprotected,
		Next:   "A fencing could leave " + node + " running, and its instances could then run twice.",
		Action: "Correct the device's address. It is tried again at once.",
	}
	switch f.Fault {
	case OtherHost:
		m.Problem = "A fence device of " + node + " has the BMC of " + record.Foreign(f.Other) + ", and would power that off."
	case SaysOff:
		m.Problem = "A fence device of " + node + " reports the power as off, while the host is running."
		m.Action = "Correct the device's address or outlet, or reset the BMC. This ends within ten minutes of that."
	default:
		m.Problem = "A fence device of " + node + " has a BMC with another UUID than the host's. They have matched before."
	}
	return m
}
