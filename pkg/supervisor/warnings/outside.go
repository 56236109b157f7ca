package warnings

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// outsideInterval is how long the first instance of a host outside the cluster, or its last, may go unnoticed.
const outsideInterval = 5 * time.Minute

// outside finds the hosts with instances that are no nodes of the cluster. It asks Nova only if there are such hosts.
// Another cluster may have hundreds, so it follows one instance of each instead of listing all again.
type outside struct {
	nova    Nova
	ignored []string
	now     func() time.Time

	// witnesses has, for each host that was judged, the ID of one of its instances. It is empty if the host needs no
	// warning. judged are the hosts of the last attempt, askedAt is its time, and err its error.
	witnesses map[string]string
	judged    []string
	askedAt   time.Time
	err       error
}

func (o *outside) isRead() bool { return o.witnesses != nil && o.err == nil }

// hosts returns those with instances, except any that have joined the cluster since.
func (o *outside) hosts(census *status.Census) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(o.witnesses)), func(host string) bool {
		return o.witnesses[host] == "" || isInside(census, host)
	})
}

// isInside reports whether a host, by its name in Nova, is a node of the cluster.
func isInside(census *status.Census, host string) bool {
	return slices.ContainsFunc(census.Names, func(name string) bool { return hostname.Matches(name, host) })
}

// renew judges the hosts again if they have changed, or the result is old. Without Nova's list the last one stays.
func (o *outside) renew(ctx context.Context, site Site) {
	c := site.Census
	if c == nil || c.Starting || c.NovaUnavailable || site.Directory.Services == nil {
		return
	}
	var hosts []string
	for _, s := range site.Directory.Services {
		if !isInside(c, s.Host) && !hostname.IsListed(o.ignored, s.Host, nil) {
			hosts = append(hosts, s.Host)
		}
	}
	slices.Sort(hosts)
	isCurrent := o.isRead() && slices.Equal(hosts, o.judged) && o.now().Sub(o.askedAt) < outsideInterval
	if isCurrent || o.now().Sub(o.askedAt) < queryInterval {
		return
	}
	o.judged, o.askedAt = hosts, o.now()
	o.err = o.judge(ctx, hosts)
}

// judge renews the witnesses. A host whose query fails keeps its last one.
func (o *outside) judge(ctx context.Context, hosts []string) (err error) {
	var aggregates []nova.Aggregate
	if len(hosts) > 0 && len(o.ignored) > 0 {
		aggregates, err = o.nova.Aggregates(ctx)
		if err != nil {
			return err
		}
	}
	before := o.witnesses
	o.witnesses = map[string]string{}
	for _, host := range hosts {
		if hostname.IsListed(o.ignored, host, aggregates) {
			continue
		}
		witness, hostErr := o.witnessOn(ctx, host, before[host])
		if hostErr != nil {
			witness, err = before[host], cmp.Or(err, hostErr)
		}
		o.witnesses[host] = witness
	}
	return err
}

// witnessOn returns the ID of an instance on a host, or "". last is the previous result. Ironic's machines are no
// guests of their nova-compute's host.
func (o *outside) witnessOn(ctx context.Context, host, last string) (string, error) {
	if last != "" {
		server, err := o.nova.Server(ctx, last)
		if err != nil && !errors.Is(err, nova.ErrNotFound) {
			return "", err
		}
		if server.Host == host {
			return last, nil
		}
	}
	hypervisor, err := o.nova.Hypervisor(ctx, host)
	if err != nil || hypervisor.Type == nova.Ironic {
		return "", err
	}
	servers, err := o.nova.Servers(ctx, host)
	if err != nil || len(servers) == 0 {
		return "", err
	}
	return servers[0].ID, nil
}
