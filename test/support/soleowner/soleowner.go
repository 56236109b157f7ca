// Package soleowner runs an evacuate.Engine without a supervisor: its owner has no cluster, and is alone with Nova.
package soleowner

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// Hooks has a function for each method of evacuate.Owner that a test may replace. New gives each its default.
type Hooks struct {
	FencingTime  func(history.Clock, record.NovaMarker) history.FencingTime
	OnPoll       func([]nova.Service) evacuate.FencedHosts
	Gap          func([]nova.Service) history.Gap
	LastMark     func() (time.Time, bool)
	KnownGroup   func(context.Context, string) ([]string, error)
	MuteHosts    func(string, []string) map[string]bool
	IsFullMember func() bool
	Vetoes       func(string) permit.Vetoes
	CheckQuorum  func() error
	CanReturn    func() bool
	Share        func(destinations int) (slots, burst int)
	PollInterval func() time.Duration
	Forecast     func(ctx context.Context, host string) (evacuate.Forecast, error)
	ReadVetoes   func(context.Context, string) (permit.Vetoes, error)
	OnProgress   func(evacuate.Progress)
	OnRemoval    func(evacuate.Removal)
	NoteMark     func(context.Context, instancemonitor.StorageKind) error
}

// New returns an engine that is ready to Run, and the hooks of its owner. The engine logs nothing, and asks no monitor.
func New(host string, claim record.NovaMarker, n evacuate.Nova, p settings.Policy) (*evacuate.Engine, *Hooks) {
	discard := logrus.New()
	discard.SetOutput(io.Discard)
	e := &evacuate.Engine{Host: host, Marker: claim, Nova: n, Policy: p, Ledger: evacuate.NewLedger(p),
		Throttle: new(evacuate.Throttle), Now: time.Now, Log: logrus.NewEntry(discard)}
	var none evacuate.NoCluster
	hooks := &Hooks{
		FencingTime: func(c history.Clock, _ record.NovaMarker) history.FencingTime { return c.LocalFencing(e.Marker.Since) },
		OnPoll:      none.OnPoll, Gap: none.Gap, LastMark: none.LastMark, KnownGroup: none.KnownGroup,
		MuteHosts: none.MuteHosts, IsFullMember: none.IsFullMember, Vetoes: none.Vetoes,
		CheckQuorum:  func() error { return nil },
		CanReturn:    func() bool { return false },
		Share:        func(int) (int, int) { return e.Policy.MaxInFlight, evacuate.Burst },
		PollInterval: func() time.Duration { return time.Second },
		Forecast:     func(context.Context, string) (evacuate.Forecast, error) { return nil, nil },
		ReadVetoes:   func(context.Context, string) (permit.Vetoes, error) { return permit.None, nil },
		OnProgress:   func(evacuate.Progress) {},
		OnRemoval:    func(evacuate.Removal) {},
		NoteMark:     func(context.Context, instancemonitor.StorageKind) error { return nil },
	}
	e.Owner = owner{host, hooks}
	return e, hooks
}

// owner implements evacuate.Owner.
type owner struct {
	host  string
	hooks *Hooks
}

func (o owner) FencingTime(c history.Clock, m record.NovaMarker) history.FencingTime {
	return o.hooks.FencingTime(c, m)
}

func (o owner) KnownGroup(ctx context.Context, host string) ([]string, error) {
	return o.hooks.KnownGroup(ctx, host)
}

func (o owner) MuteHosts(host string, asked []string) map[string]bool {
	return o.hooks.MuteHosts(host, asked)
}

func (o owner) Forecast(ctx context.Context) (evacuate.Forecast, error) {
	return o.hooks.Forecast(ctx, o.host)
}

func (o owner) ReadVetoes(ctx context.Context, host string) (permit.Vetoes, error) {
	return o.hooks.ReadVetoes(ctx, host)
}

func (o owner) NoteMark(ctx context.Context, kind instancemonitor.StorageKind) error {
	return o.hooks.NoteMark(ctx, kind)
}

func (o owner) OnPoll(s []nova.Service) evacuate.FencedHosts { return o.hooks.OnPoll(s) }
func (o owner) Gap(s []nova.Service) history.Gap             { return o.hooks.Gap(s) }
func (o owner) LastMark() (time.Time, bool)                  { return o.hooks.LastMark() }
func (o owner) IsFullMember() bool                           { return o.hooks.IsFullMember() }
func (o owner) Vetoes(host string) permit.Vetoes             { return o.hooks.Vetoes(host) }
func (o owner) CheckQuorum() error                           { return o.hooks.CheckQuorum() }
func (o owner) CanReturn() bool                              { return o.hooks.CanReturn() }
func (o owner) Share(destinations int) (int, int)            { return o.hooks.Share(destinations) }
func (o owner) PollInterval() time.Duration                  { return o.hooks.PollInterval() }
func (o owner) OnProgress(p evacuate.Progress)               { o.hooks.OnProgress(p) }
func (o owner) OnRemoval(r evacuate.Removal)                 { o.hooks.OnRemoval(r) }
func (owner) MachineOff() bool                               { return false }
func (owner) AbandonedUpTo() int                             { return 0 }
func (owner) LostHosts([]nova.Service) []string              { return nil }
func (owner) BeforeFirstPoll()                               {}
func (owner) BeforeFirstRequest() bool                       { return false }
func (owner) AwaitMark(context.Context)                      {}
func (owner) PurgeQueues(context.Context, string) error      { return errors.ErrUnsupported }
func (owner) StoreProgress(context.Context)                  {}
func (owner) MarkUnconfirmed(context.Context) error          { return nil }

// Source has only the heartbeats to go by.
func (owner) Source(heartbeat history.Liveness) evacuate.SourceState {
	switch heartbeat {
	case history.Alive:
		return evacuate.SourceRuns
	case history.StampChanged:
		return evacuate.SourceUnknown
	}
	return evacuate.SourceOff
}
