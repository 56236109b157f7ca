// Package localdisks finds the hosts whose running instances would not be evacuated, only because nobody has chosen what
// happens to their local disks. The default keeps those disks, and that must not surprise an operator at night.
package localdisks

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// concurrency is the number of hosts that are examined at once.
const concurrency = 4

// Nova is what a Finder reads. *nova.Client implements it.
type Nova interface {
	Aggregates(ctx context.Context) ([]nova.Aggregate, error)
	CanEvacuateStopped(ctx context.Context) (bool, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	ServersChangedSince(ctx context.Context, since time.Time) ([]nova.Server, error)
	Server(ctx context.Context, id string) (nova.Server, error)
	RootOnVolume(ctx context.Context, server nova.Server) (bool, error)
	Image(ctx context.Context, id string) (nova.Image, error)
	Skew() nova.Skew
}

// Finder finds such hosts. It lists each host's instances once. After that, it follows one waiting instance of a host
// that has any, and Nova's changes for all others. It is not safe for concurrent use.
type Finder struct {
	Nova   Nova
	Policy settings.Policy
	Now    func() time.Time

	known map[string]finding // by host
}

// finding is what was found on a host whose disks are not declared as shared. The zero value says nothing.
type finding struct {
	// witness is the ID of one instance that would wait, or empty.
	witness string
	// at is the time by Nova's clock up to which the host's instances are judged.
	at time.Time
}

func (f finding) isClear() bool { return f.witness == "" && !f.at.IsZero() }

// Find returns the names of those among the hosts. A host whose query fails keeps its last result, so the names are valid
// with an error too. Nova is not asked if the site has chosen.
func (f *Finder) Find(ctx context.Context, hosts []nova.Service) (names []string, err error) {
	if f.Policy.Rules.LocalDisks == "" && len(hosts) > 0 {
		err = f.renew(ctx, hosts)
	}
	for _, h := range hosts {
		if f.known[h.Host].witness != "" {
			names = append(names, h.Host)
		}
	}
	return names, err
}

func (f *Finder) renew(ctx context.Context, hosts []nova.Service) error {
	aggregates, err := f.Nova.Aggregates(ctx)
	if err != nil {
		return err
	}
	cloud := rules.CloudFacts{}.WithAggregates(aggregates)
	if cloud.CanEvacuateStopped, err = f.Nova.CanEvacuateStopped(ctx); err != nil {
		return err
	}
	hosts = slices.DeleteFunc(slices.Clone(hosts), func(h nova.Service) bool { return cloud.Of(h).SharesDisks() })
	// A change is stamped before Nova's database shows it, and by the clock of another machine.
	began := f.Now().Add(f.Nova.Skew().Min - timing.ServiceDownTime)
	changed, err := f.changes(ctx, hosts)
	if err != nil {
		return err
	}
	found, errs := make([]finding, len(hosts)), make([]error, len(hosts))
	var group errgroup.Group
	group.SetLimit(concurrency)
	for n, h := range hosts {
		group.Go(func() error {
			found[n].at = began
			found[n].witness, errs[n] = f.examine(ctx, h.Host, cloud.Of(h), changed[h.Host])
			if errs[n] != nil {
				found[n] = f.known[h.Host]
			}
			return nil
		})
	}
	_ = group.Wait() // errs has the errors
	f.known = map[string]finding{}
	for n, h := range hosts {
		f.known[h.Host] = found[n]
	}
	return cmp.Or(errs...) // the others mostly say the same
}

// changes returns, by host, the instances that have changed since the hosts without a witness were judged.
func (f *Finder) changes(ctx context.Context, hosts []nova.Service) (map[string][]nova.Server, error) {
	var judgedAt []time.Time
	for _, h := range hosts {
		if last := f.known[h.Host]; last.isClear() {
			judgedAt = append(judgedAt, last.at)
		}
	}
	if len(judgedAt) == 0 {
		return nil, nil
	}
	servers, err := f.Nova.ServersChangedSince(ctx, slices.MinFunc(judgedAt, time.Time.Compare))
	byHost := map[string][]nova.Server{}
	for _, s := range servers {
		byHost[s.Host] = append(byHost[s.Host], s)
	}
	return byHost, err
}

// examine returns a host's witness, or "". changed are its instances among the result of changes.
func (f *Finder) examine(ctx context.Context, host string, facts rules.HostFacts, changed []nova.Server) (string, error) {
	facts.Images, facts.RootOnVolume = map[string]nova.Image{}, map[string]bool{}
	last := f.known[host]
	if last.isClear() {
		return f.firstToWait(ctx, changed, facts)
	}
	if last.witness != "" {
		s, err := f.Nova.Server(ctx, last.witness)
		if err != nil && !errors.Is(err, nova.ErrNotFound) {
			return "", err
		}
		if s.Host == host {
			if witness, err := f.firstToWait(ctx, []nova.Server{s}, facts); witness != "" || err != nil {
				return witness, err
			}
		}
	}
	all, err := f.Nova.Servers(ctx, host)
	if err != nil {
		return "", err
	}
	return f.firstToWait(ctx, all, facts)
}

// firstToWait returns the ID of the first instance that would wait, or "". It adds to facts what the rules need.
func (f *Finder) firstToWait(ctx context.Context, servers []nova.Server, facts rules.HostFacts) (string, error) {
	for _, s := range servers {
		err := f.complete(ctx, s, facts)
		switch {
		case errors.Is(err, nova.ErrNotFound): // it was deleted meanwhile
		case err != nil:
			return "", err
		case evacuate.WaitsUnchosen(s, facts, f.Policy):
			return s.ID, nil
		}
	}
	return "", nil
}

// complete adds the facts that the rules need about an instance.
func (f *Finder) complete(ctx context.Context, s nova.Server, facts rules.HostFacts) error {
	if f.Policy.Rules.Of(s, facts).Missing == rules.Image {
		image, err := f.Nova.Image(ctx, s.Image)
		if err != nil {
			return err
		}
		facts.Images[s.Image] = image
	}
	if f.Policy.Rules.Of(s, facts).Missing == rules.RootDisk {
		isOnVolume, err := f.Nova.RootOnVolume(ctx, s)
		if err != nil {
			return err
		}
		facts.RootOnVolume[s.ID] = isOnVolume
	}
	return nil
}
