package playbook

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

func readHosts(ctx context.Context, client *nova.Client) (hostname.Directory, error) {
	services, err := client.Services(ctx)
	return hostname.NewDirectory(services, "", history.Clock{}), err
}

// servicesOf returns the nova-compute of each node, in order.
func servicesOf(ctx context.Context, client *nova.Client, nodes []string) (services []nova.Service, err error) {
	hosts, err := readHosts(ctx, client)
	if err != nil {
		return nil, err
	}
	for _, node := range nodes {
		match := hosts.Named(node)
		if match.State != hostname.Unique {
			return nil, fmt.Errorf("%s matches %d of Nova's compute hosts, and not one: start its nova-compute, or "+
				"correct the inventory", node, len(match.Candidates))
		}
		services = append(services, match.Service)
	}
	return services, nil
}

func (s *step) declare(ctx context.Context, client *nova.Client) error {
	nodes := slices.Sorted(maps.Keys(s.SharedDisks))
	services, err := servicesOf(ctx, client, nodes)
	if err != nil {
		return err
	}
	declared := map[string]string{}
	for n, service := range services {
		declared[service.Host] = s.SharedDisks[nodes[n]]
	}
	existing, err := client.Aggregates(ctx)
	if err != nil {
		return err
	}
	incomplete, err := incompleteAggregates(declared, existing)
	s.Changed = len(incomplete) > 0
	for _, aggregate := range incomplete {
		if err == nil && !s.DryRun {
			err = client.ExtendAggregate(ctx, aggregate)
		}
	}
	return err
}

// incompleteAggregates returns the declared aggregates that Nova lacks, or has without a host or without the mark.
// declared has the aggregate of each host of the inventory, or "".
func incompleteAggregates(declared map[string]string, existing []nova.Aggregate) (all []nova.Aggregate, err error) {
	hosts := slices.Sorted(maps.Keys(declared))
	for _, name := range slices.Compact(slices.Sorted(maps.Values(declared))) {
		if name == "" {
			continue
		}
		var has nova.Aggregate
		if n := slices.IndexFunc(existing, func(a nova.Aggregate) bool { return a.Name == name }); n >= 0 {
			has = existing[n]
		}
		isMarked := has.Metadata[rules.SharedDisks] == "true"
		// A host that does not share the disks would get instances without their data. A marked aggregate may have the
		// hosts of another cluster.
		others := lists.Without(has.Hosts, func(host string) bool {
			its, isInInventory := declared[host]
			return its == name || (isMarked && !isInInventory)
		})
		if len(others) > 0 {
			return nil, fmt.Errorf("the aggregate %s has %s, for which the inventory does not declare it: correct the "+
				"inventory or the aggregate, or choose another name", name, strings.Join(others, ", "))
		}
		lacking := lists.Filter(hosts, func(h string) bool { return declared[h] == name && !slices.Contains(has.Hosts, h) })
		if !isMarked || len(lacking) > 0 {
			mark := map[string]string{rules.SharedDisks: "true"}
			all = append(all, nova.Aggregate{Name: name, Hosts: lacking, Metadata: mark})
		}
	}
	return all, nil
}

func (s *step) survey(ctx context.Context, client *nova.Client) error {
	hosts, err := readHosts(ctx, client)
	if err != nil {
		return err
	}
	isInside := map[string]bool{}
	for _, node := range s.Nodes {
		isInside[hosts.Named(node).Service.Host] = true
	}
	for _, service := range lists.Without(hosts.Services, func(s nova.Service) bool { return isInside[s.Host] }) {
		s.Outside = append(s.Outside, service.Host)
	}
	slices.Sort(s.Outside)
	for _, list := range []func(context.Context) ([]nova.Service, error){client.Schedulers, client.Conductors} {
		services, err := list(ctx)
		if err != nil {
			return err
		}
		for _, service := range services {
			s.Controllers = append(s.Controllers, service.Host)
		}
	}
	s.HasMasakari, err = client.HasMasakari(ctx)
	return err
}

// grant fails unless a fresh token passes the rule that the playbook is about to write.
func (s *step) grant(ctx context.Context, client *nova.Client) error {
	roles, err := client.Roles(ctx)
	has := func(role string) bool { // as oslo.policy compares them
		return slices.ContainsFunc(roles, func(name string) bool { return strings.EqualFold(name, role) })
	}
	s.Changed = !has(nova.EvacuatorRole)
	if err == nil && s.Changed {
		if s.DryRun {
			return nil
		}
		if err := client.GrantRole(ctx, nova.EvacuatorRole); err != nil {
			return err
		}
		roles, err = client.Roles(ctx)
	}
	if lacking := lists.Without([]string{"admin", nova.EvacuatorRole}, has); err == nil && len(lacking) > 0 {
		return fmt.Errorf("a fresh token of %s lacks %s", s.Login["username"], strings.Join(lacking, " and "))
	}
	return err
}

func (s *step) enable(ctx context.Context, client *nova.Client) error {
	services, err := servicesOf(ctx, client, s.Nodes)
	for _, service := range services {
		isDrained := service.DisabledReason == nova.DrainReason && !service.ForcedDown
		s.Changed = s.Changed || isDrained
		if err == nil && isDrained && !s.DryRun {
			err = client.Enable(ctx, service)
		}
	}
	return err
}
