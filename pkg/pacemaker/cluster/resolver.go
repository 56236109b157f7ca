package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

// ErrUnresolved means that a machine was not probed because its name has no known address. It implies nothing about
// the machine's power state.
var ErrUnresolved = errors.New("its name cannot be resolved")

// lookupTimeout lets a resolver give up on two name servers, at its default of five seconds each (resolv.conf(5)).
const lookupTimeout = 12 * time.Second

// Resolver resolves host names separately from probes, so that a slow name server does not make a running machine
// appear off. While lookups fail, it keeps returning a name's last known addresses.
type Resolver struct {
	lookup func(ctx context.Context, name string) ([]string, error)
	now    func() time.Time

	running singleflight.Group
	names   sync.Map // of resolution, by name
}

// NewResolver returns a Resolver that uses the system's name servers. It is safe for concurrent use.
func NewResolver(now func() time.Time) *Resolver {
	return &Resolver{lookup: net.DefaultResolver.LookupHost, now: now}
}

// resolution is the result of the last successful lookup of a name. It is empty if all have failed.
type resolution struct {
	ips []string
	at  time.Time
}

// Resolve turns a host:port into an ip:port for each IP address of the host.
func (r *Resolver) Resolve(ctx context.Context, address string) (resolved []string, err error) {
	name, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	ips, err := r.ips(ctx, name)
	for _, ip := range ips {
		resolved = append(resolved, net.JoinHostPort(ip, port))
	}
	return resolved, err
}

// ips returns the IP addresses of a name. It waits for the first lookup to finish. For later lookups it waits only
// probeTimeout, after which they continue in the background.
func (r *Resolver) ips(ctx context.Context, name string) ([]string, error) {
	if _, err := netip.ParseAddr(name); err == nil {
		return []string{name}, nil
	}
	last, tried := r.last(name)
	if len(last.ips) > 0 && r.now().Sub(last.at) <= addressTTL {
		return last.ips, nil
	}
	var timeout <-chan time.Time
	if tried {
		timeout = time.After(probeTimeout)
	}
	select {
	case <-r.running.DoChan(name, func() (any, error) { r.refresh(name); return nil, nil }):
	case <-timeout:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if last, _ = r.last(name); len(last.ips) == 0 {
		return nil, fmt.Errorf("probe %s: %w", name, ErrUnresolved)
	}
	return last.ips, nil
}

func (r *Resolver) last(name string) (last resolution, tried bool) {
	stored, tried := r.names.Load(name)
	last, _ = stored.(resolution)
	return last, tried
}

func (r *Resolver) refresh(name string) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	if ips, err := r.lookup(ctx, name); err == nil {
		r.names.Store(name, resolution{ips, r.now()})
	} else {
		r.names.LoadOrStore(name, resolution{})
	}
}

// probe connects to all addresses of a machine concurrently, and returns the strongest result.
func (p *Power) probe(ctx context.Context, address string) (ProbeResult, error) {
	resolved, err := p.resolver.Resolve(ctx, address)
	if err != nil {
		return NotProbed, err
	}
	results := make(chan ProbeResult, len(resolved))
	for _, address := range resolved {
		go func() { results <- probeResultOf(p.dial(ctx, address)) }()
	}
	strongest := Unreachable
	for range resolved {
		if strongest = max(strongest, <-results); strongest == Connectable {
			break
		}
	}
	return strongest, nil
}
