package monitor

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/util/mounts"
)

// This file chooses the host's nova-compute, and looks at its storage.

var (
	//go:embed settings.py
	settingsScript string
	//go:embed look.py
	lookScript string
)

// settingsRequest is the input of settings.py.
type settingsRequest struct {
	Arguments []string `json:"arguments,omitempty"`
	HostName  string   `json:"host_name"`
}

// settings say where a nova-compute keeps disks. The memory stores them.
type settings struct {
	protocol.Storage
	IsLibvirt bool   `json:"is_libvirt"`
	CephUser  string `json:"ceph_user"`
	CephConf  string `json:"ceph_conf"`
}

// check fails if the settings of libvirt's driver name no storage that can be used.
func (s settings) check() error {
	if !s.IsLibvirt {
		return nil
	}
	_, err := s.Storage.Checked()
	return err
}

// configuration is the output of settings.py: what nova-compute's files say now.
type configuration struct {
	settings
	change
}

// lookRequest is the input of look.py. Its IDs and names have passed DiskQuestion.Check.
type lookRequest struct {
	Settings  settings `json:"settings"`
	Instances []string `json:"instances"`
	// Write is the Unix time of the mark to write, or zero. Only then are the marks of Retired deleted.
	Write   int64    `json:"write"`
	Retired []string `json:"retired"`
	// InSilence has the mark say that it is written in a silence.
	InSilence bool `json:"in_silence"`
	// ListsServers asks for the monitors of a pool's cluster.
	ListsServers bool `json:"lists_servers"`
}

// lookResult is the output of look.py.
type lookResult struct {
	// Directory is the path of Files without symbolic links, in nova-compute's root directory.
	Directory string           `json:"directory"`
	Marks     map[string]int64 `json:"marks"`
	Found     []string         `json:"found"`
	Unknown   []string         `json:"unknown"`
	// InSilence are the hosts whose marks were written in a silence.
	InSilence []string `json:"in_silence"`
	// Servers have the form host:port.
	Servers []string `json:"servers"`
}

// view is what nova-compute would see now.
type view struct {
	protocol.Storage
	marks              map[string]time.Time
	isInSilence        map[string]bool
	isFound, isUnknown map[string]bool

	directory string
	// mounts and started are nova-compute's.
	mounts  mounts.Table
	started time.Time
}

// compute is the one nova-compute of this host that drives libvirt. It is safe for concurrent use.
type compute struct {
	proc   string
	memory *memory
	// disksBuiltBy is Libvirt.disksBuiltBy.
	disksBuiltBy func(ctx context.Context, nova processID) ([]guestDisk, error)
	log          *logrus.Entry

	// noticed has the processes that hasNewProcess has last found. Only that method uses it.
	noticed []processID
}

// look runs its children one after another, each with the limit. It does not return while one hangs.
func (c *compute) look(ctx context.Context, limit time.Duration, request lookRequest) (view, error) {
	processes, err := findProcesses(c.proc)
	if err != nil {
		return view{}, err
	}
	for _, p := range processes {
		defer p.close()
	}
	p, s, err := c.choose(ctx, limit, processes)
	if err != nil {
		return view{}, err
	}
	var result lookResult
	// Nova makes a new volume at each evacuation, even in a volume group that several hosts have.
	if s.Kind != protocol.LVM {
		request.Settings = s
		if err := p.run(ctx, lookScript, limit, request, &result); err != nil {
			return view{}, fmt.Errorf("look at %s: %w", protocol.Printable(s.Name), err)
		}
	}
	v := view{Storage: s.Storage, marks: map[string]time.Time{}, isInSilence: setOf(result.InSilence),
		isFound: setOf(result.Found), isUnknown: setOf(result.Unknown),
		directory: result.Directory, mounts: p.mounts, started: p.id.started()}
	for host, seconds := range result.Marks {
		if protocol.IsHostName(host) {
			v.marks[host] = time.Unix(seconds, 0).UTC()
		}
	}
	return v, nil
}

// hasNewProcess reports whether a nova-compute with unknown settings has started since the last call. It costs little
// while the earlier ones run. Only one goroutine may call it.
func (c *compute) hasNewProcess() (isNew bool) {
	hasEnded := func(id processID) bool { return !id.runs(c.proc) }
	if len(c.noticed) > 0 && !slices.ContainsFunc(c.noticed, hasEnded) {
		return false
	}
	processes, _ := findProcesses(c.proc) // the next look reports why there is none
	var running []processID
	for _, p := range processes {
		p.close()
		_, isKnown := c.memory.settingsOf(p.id)
		isNew = isNew || !isKnown && !slices.Contains(c.noticed, p.id)
		running = append(running, p.id)
	}
	c.noticed = running
	return isNew
}

// choose returns the only process with libvirt's driver. Another nova-compute may serve Ironic.
func (c *compute) choose(ctx context.Context, limit time.Duration, all []process) (process, settings, error) {
	c.memory.forgetAllBut(all)
	var chosen []process
	var itsSettings settings
	for _, p := range all {
		s, err := c.settingsOf(ctx, limit, p)
		if err != nil {
			return process{}, settings{}, err
		}
		if s.IsLibvirt {
			chosen, itsSettings = append(chosen, p), s
		}
	}
	switch len(chosen) {
	case 0:
		return process{}, settings{}, errors.New("no nova-compute with libvirt's driver runs")
	case 1:
		return chosen[0], itsSettings, nil
	}
	return process{}, settings{}, fmt.Errorf("%d processes are a nova-compute with libvirt's driver", len(chosen))
}

func (c *compute) settingsOf(ctx context.Context, limit time.Duration, p process) (settings, error) {
	if s, isKnown := c.memory.settingsOf(p.id); isKnown {
		return s, nil
	}
	var found configuration
	if err := p.run(ctx, settingsScript, limit, settingsRequest{p.arguments, p.hostName}, &found); err != nil {
		return settings{}, fmt.Errorf("read nova-compute's configuration: %w", err)
	}
	if err := found.check(); err != nil {
		return settings{}, err
	}
	if err := c.believe(ctx, limit, p, found); err != nil {
		return settings{}, err
	}
	c.memory.remember(p.id, found.settings)
	return found.settings, nil
}
