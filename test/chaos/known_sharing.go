package chaos

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- local_disks=evacuate beside hosts that share their disks, and the note that keeps it from those

// mixedDisks is how a recommended site treats its disks.
type mixedDisks struct {
	// evacuatesLocal: the site has set local_disks=evacuate.
	evacuatesLocal bool
	// options are a story's further settings.
	options []func(*supervisor.Options)
}

const givesUpSharedDisk = "gives up the shared disk"

func (s *site) chooseLocalDisks(o *supervisor.Options) {
	o.Policy.Rules.LocalDisks = rules.Leave
	if s.mixed.evacuatesLocal {
		o.Policy.Rules.LocalDisks = rules.Evacuate
	}
	for _, set := range s.mixed.options {
		set(o)
	}
}

// givesUpDisksOf reports whether the operator has accepted that a host's failure costs its disks.
func (s *site) givesUpDisksOf(host string) bool {
	isLocal := !s.isStory && !slices.Contains(s.sharingHosts(), s.compute(host))
	return !s.recommended || s.mixed.evacuatesLocal && isLocal
}

// checkSchedulerMayChoose notes a violation if a request without Nova's check may send a shared disk anywhere. That the
// scheduler then chooses a peer is luck.
func (p *siteProcess) checkSchedulerMayChoose(id, dest string) {
	_, isExpendable := p.s.mayLoseDisk.Load(id)
	if p.s.recommended && dest == "" && !isExpendable && p.s.cloud.Instance(id).HasHostDisk {
		p.s.violateAs(lostDisk, "%s %s of %.8s", p.node, givesUpSharedDisk, id)
	}
}

func (r siteRecords) SharingValue(ctx context.Context) (string, error) {
	if err := r.p.call("sharing"); err != nil {
		return "", err
	}
	if r.p.s.guards.noSharingNote {
		return disks.Known{}.Encode(), nil
	}
	return r.Store.SharingValue(ctx)
}

// ReplaceSharing also holds the supervisors to writing only what has changed. No site moves disks out of its shared
// storage, so only an empty host may leave the note.
func (r siteRecords) ReplaceSharing(ctx context.Context, old, value string) error {
	if r.p.s.guards.noSharingNote {
		return nil
	}
	if err := r.p.inCluster("sharing", (*site).transition); err != nil {
		return err
	}
	dropped := disks.ParseKnown(old).Without(disks.ParseKnown(value).Hosts()).Hosts()
	hasInstances := func(host string) bool { return len(r.p.s.cloud.Servers(host)) > 0 }
	if old == value || slices.ContainsFunc(dropped, hasInstances) {
		r.p.s.violate("%s replaces the note of shared disks %q by %q", r.p.node, old, value)
	}
	return r.Store.ReplaceSharing(ctx, old, value)
}

// sharings is the note of shared disks, as a process of TestChaos reaches it.
type sharings struct{ p *process }

func (s sharings) SharingValue(ctx context.Context) (value string, err error) {
	err = records(s).access("query", "sharing", func(m *store.Memory) (err error) {
		value, err = m.SharingValue(ctx)
		return err
	})
	return value, err
}

func (s sharings) ReplaceSharing(ctx context.Context, old, value string) error {
	return records(s).access("replace", "sharing", func(m *store.Memory) error {
		return m.ReplaceSharing(ctx, old, value)
	})
}

var sharingSiteCommands = []storyCommand{
	{`the site has set (local_disks=evacuate)`, false, func(s *stage, _ string) { s.mixed.evacuatesLocal = true }},
	{`(ctl[1-3]) has never reached a monitor`, false, func(s *stage, node string) { s.silences.blind.Store(node, true) }},
}

var sharingCommands = []storyCommand{
	{`the storage of ` + someHosts + ` answers again`, false, changeHosts(novasim.HostChange{StorageHangs: new(false)})},
	{`(compute-\d+) is rebooted`, false, func(s *stage, host string) {
		s.boots.Go(func() { s.rebootOnce("story", s.compute(host)) })
	}},
	{`(the supervisors) are restarted`, false, func(s *stage, _ string) { s.stopSupervisors("1s") }},
	{`the disks of (compute-\d+) are expendable`, true, func(s *stage, host string) {
		for _, i := range s.cloud.Servers(host) {
			s.mayLoseDisk.Store(i.ID, true)
		}
	}},
}
