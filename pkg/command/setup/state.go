package setup

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// State is the cluster at one moment, for the plans that add or remove something while it runs.
type State struct {
	// CIB is the output of 'cibadmin --query'. A patch for it fails if a record has been written since.
	CIB       []byte
	Config    cib.Config
	View      cluster.View
	Resources []cluster.Resource
	Records   []record.Stored
	Windows   []record.Disarmed
}

// ReadState reads the cluster.
func ReadState(ctx context.Context) (s State, err error) {
	if s.CIB, err = cluster.ReadCIB(ctx); err != nil {
		return s, err
	}
	if s.Config, err = cluster.ParseWithAgents(ctx, s.CIB); err != nil {
		return s, err
	}
	if s.Records, s.Windows, err = (store.Pacemaker{}).All(ctx); err != nil {
		return s, err
	}
	s.View, s.Resources, err = cluster.Pacemaker{}.Snapshot(ctx)
	return s, err
}

// isOnline reports whether a node is up. Pacemaker shows a remote node as online while its connection is only starting.
func (s State) isOnline(node string) bool {
	if n := s.View.Nodes[node]; !n.Live() || !n.Remote {
		return n.Live()
	}
	isConnected := false
	for _, results := range cluster.Results(s.Config.Status) {
		r := results[node]
		if r.Starting {
			return false
		}
		if r.Action != "" && r.Runs() && r.Code == 0 {
			isConnected = true
		}
	}
	return isConnected && !slices.ContainsFunc(s.Resources, func(r cluster.Resource) bool {
		return r.ID == node && (!r.Active || r.Failed)
	})
}

// running returns those of the resources that are still active.
func (s State) running(ids []string) []string {
	return lists.Filter(ids, func(id string) bool {
		return slices.ContainsFunc(s.Resources, func(r cluster.Resource) bool { return r.ID == id && r.Active })
	})
}

// configuration returns the elements at a path of the CIB's configuration.
func (s State) configuration(path ...string) []*cib.Element {
	root, _ := cib.ParseElement(s.CIB) // Config has been parsed from it
	return root.Child("configuration").Find(path...)
}

// Kind says why a host cannot be added or removed, or nova-evac cannot be removed. Its values are stable.
type Kind string

// The kinds of refusal.
const (
	NoQuorum      Kind = "no_quorum"
	FencingOff    Kind = "fencing_off"
	HasRecord     Kind = "record"
	IsController  Kind = "controller"
	UnknownNode   Kind = "unknown_node"
	IsUnclean     Kind = "unclean"
	HasInstances  Kind = "instances"
	HasMigrations Kind = "migrations"
	AmbiguousHost Kind = "ambiguous_host"
	LastHost      Kind = "last_host"
	ComputeIsUp   Kind = "compute_is_up"
	IsOffline     Kind = "offline"
	IsBusy        Kind = "busy"
	IsGrouped     Kind = "grouped"
	NotInNova     Kind = "not_in_nova"
	BadAddress    Kind = "address"
	BadDevice     Kind = "device"
	BadBMC        Kind = "bmc"
	Unconfined    Kind = "unconfined"
)

func (p *Proposal) requireQuorum(s State) {
	if !s.View.Quorum {
		p.refuse(NoQuorum, "The cluster has no quorum, or this controller is cut off from it")
	}
}

// requireNoRecord refuses a host that has a record under one of its names.
func (p *Proposal) requireNoRecord(s State, names ...string) {
	for _, name := range names {
		for _, r := range hostname.Recorded(s.Records, name) {
			p.refuse(HasRecord, "%s has been fenced, and has a record. Wait until it is back in service. If it will "+
				"never boot again, wait until it is evacuated, and run: nova-evac forget %[1]s", r.Host)
		}
	}
}
