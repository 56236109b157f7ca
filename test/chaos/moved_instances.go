package chaos

import (
	"context"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- instances that move on after their evacuation, and the hosts that Nova asks before it deletes their old files

var movedSiteCommands = []storyCommand{
	{`a rule leaves ` + someInstances + ` on (?:its|their) host`, false,
		forInstances(func(s *stage, id, _ string) error { return s.cloud.SetTags(id, stayTag) })},
	{someHosts + ` (?:has|have) Nova 31`, false, changeHosts(novasim.HostChange{AsksRebuilder: new(true)})},
}

var movedCommands = []storyCommand{
	{`a user resizes (vm-\d+ to compute-\d+)`, false,
		forInstances(func(s *stage, id, host string) error { return s.cloud.Resize(id, host, "req-resize") })},
	{`its user confirms the resize of ` + someInstances, false,
		forInstances(func(s *stage, id, _ string) error { return s.cloud.ConfirmResize(id, "req-confirm") })},
	{`an operator live-migrates (vm-\d+ to compute-\d+)`, false,
		forInstances(func(s *stage, id, host string) error { return s.cloud.LiveMigrate(id, host, "req-live") })},
	{`a user shelves ` + someInstances, false, forInstances(func(s *stage, id, _ string) error {
		s.halted.Store(id, true)
		return s.cloud.Shelve(id, "req-shelve")
	})},
	{`wait until (vm-\d+) has arrived`, true, forInstances(func(s *stage, id, _ string) error {
		home := s.hostOf(id)
		s.await("it has arrived", func() bool { return s.hostOf(id) != home && s.cloud.Instance(id).Status == "ACTIVE" })
		return nil
	})},
}

// forInstances returns a command whose argument begins with some instances, and may end with a host.
func forInstances(do func(s *stage, id, host string) error) func(*stage, string) {
	return func(s *stage, text string) {
		words := strings.Fields(text)
		for _, id := range s.idsOf(words[0]) {
			s.must(do(s, id, words[len(words)-1]))
		}
	}
}

// hostsAskRebuilder gives half of the worlds with monitors a Nova that asks an evacuation's destination.
func (w *world) hostsAskRebuilder(injector) {
	if w.guards == (guards{}) && w.hasMonitors() && w.chance("Nova asks the rebuilder") < 0.5 {
		w.count("Nova asks the rebuilder before it deletes files")
		w.changeAllHosts(novasim.HostChange{AsksRebuilder: new(true)})
	}
}

// askDisks applies the guards that concern an instance which has moved on. Only a proof asks for the disk of an
// instance that has left the source.
func (p storyProcess) askDisks(
	ctx context.Context, host string, q instancemonitor.DiskQuestion,
) (instancemonitor.DiskAnswer, error) {
	answer, err := p.siteProcess.askDisks(ctx, host, q)
	isOn := func(host string) bool {
		return slices.ContainsFunc(q.Instances, func(id string) bool { return p.s.hostOf(id) == host })
	}
	switch off := p.s.guards; {
	case !off.noRebuilder && !off.noOldFiles, len(q.Instances) == 0, isOn(q.Source):
	case off.noRebuilder && !isOn(host):
		return instancemonitor.DiskAnswer{}, instancemonitor.ErrSilent
	case off.noOldFiles:
		answer.Found = nil
	}
	return answer, err
}
