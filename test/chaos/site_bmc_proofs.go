package chaos

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// ---- what the monitors and the BMCs of a site tell a bmcproof.Prover

// siteBMC describes the BMC at which a host's fence device points, beside siteLine.hasStrangersBMC.
type siteBMC struct {
	// isAddressTaken is true if the stranger has come without a change of the device. isStrangerOff is its power.
	isAddressTaken, isStrangerOff bool
}

func uuidOf(name string) bmc.UUID {
	sum := sha256.Sum256([]byte(name))
	return bmc.UUID(sum[:])
}

func (h *siteHost) machine() instancemonitor.Machine {
	return instancemonitor.Machine{UUID: uuidOf(h.name).String(), BootID: fmt.Sprint(h.poweredAt.UnixNano())}
}

// powerFingerprint is that of cluster.Cover. The caller has locked the site.
func (s *site) powerFingerprint(h *siteHost) string {
	switch {
	case s.guards.noBMCProof, !s.sharedPower()[h.name].IsZero():
		return ""
	case h.hasStrangersBMC && !h.isAddressTaken && !s.guards.noDeviceChanges:
		return "edited"
	}
	return "first"
}

// Ask implements bmcproof.Cluster.
func (p *siteProcess) Ask(ctx context.Context, q bmc.Question) (answer bmc.Answer, _ error) {
	var level bmc.Level
	isChanged := false
	p.s.awaitBMC(ctx)
	err := p.inCluster("prove "+q.Node, func(s *site) {
		h, machine := s.compute(q.Node), uuidOf(q.Node)
		level.Power, isChanged = s.powerOf(h), s.powerFingerprint(h) != q.Fingerprint
		if h.hasStrangersBMC && level.Power.IsReport() {
			machine = uuidOf("the stranger of " + q.Node)
			level.Power = map[bool]cluster.PowerStatus{true: cluster.ReportedOff, false: cluster.ReportedOn}[h.isStrangerOff]
		}
		if level.Power.IsReport() {
			level.Machines = []bmc.UUID{machine}
		}
	})
	if isChanged {
		err = errors.New("its fence devices have just changed")
	}
	return bmc.Answer{Levels: []bmc.Level{level}}, err
}

// ReplaceNote implements bmcproof.Cluster.
func (p *siteProcess) ReplaceNote(_ context.Context, _, old, value string) error {
	var conflict error
	err := p.inCluster("note the BMCs", func(s *site) {
		switch {
		case s.guards.noBMCNote:
		case s.bmcNote != old:
			conflict = store.ErrConflict
		default:
			s.bmcNote = value
			s.configurationChanged()
		}
	})
	return errors.Join(err, conflict)
}

// bmcCommands are more storyCommands.
var bmcCommands = []storyCommand{
	{`an operator points the fence device of (compute-\d+) at a stranger's BMC`, false, editDevice(true)},
	{`an operator corrects the fence device of (compute-\d+)`, false, editDevice(false)},
	{`a machine that is off takes the address of the BMC of (compute-\d+)`, false, func(s *stage, host string) {
		s.locked(func() {
			h := s.compute(host)
			h.hasStrangersBMC, h.siteBMC = true, siteBMC{isAddressTaken: true, isStrangerOff: true}
		})
	}},
	{`the BMC at that address stops answering for (compute-\d+)`, false, func(s *stage, host string) {
		s.locked(func() { s.compute(host).cut.bmc = true })
	}},
	{`all supervisors (start) anew`, false, func(s *stage, _ string) {
		for _, name := range siteControllers {
			s.kill(name)
		}
		s.startCluster("story")
	}},
	{`expect each supervisor to page for the BMC of (compute-\d+)`, true, (*stage).expectWrongBMC},
}

func editDevice(isWrong bool) func(*stage, string) {
	return func(s *stage, host string) {
		s.locked(func() {
			h := s.compute(host)
			h.hasStrangersBMC, h.cut.bmc = isWrong, false
			s.configurationChanged()
		})
	}
}

func (s *stage) expectWrongBMC(host string) {
	for _, p := range s.processes() {
		if !slices.ContainsFunc(p.supervisor.Status(), func(h status.Host) bool {
			return h.Host == host && h.Cause == status.WrongBMC && h.NeedsOperator(time.Now())
		}) {
			s.violate("%s does not page for the BMC of %s", p.node, host)
		}
	}
}
