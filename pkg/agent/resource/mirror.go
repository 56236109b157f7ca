package resource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

const (
	// busyInterval is the time between polls while a host has a record, or an attribute calls for an evacuation.
	busyInterval = 2 * time.Second
	// idleInterval is the time between polls otherwise. Each poll starts processes, and NovaEvacuate polled no more
	// often.
	idleInterval = 10 * time.Second
)

// adoptedReason is the disabled_reason of a host that an older agent has fenced, until its record's owner writes the
// marker. nova.Service.DisabledByUs is true for it.
const adoptedReason = record.ReasonPrefix + ": fenced by an older agent; 'nova-evac status' says more"

// Attributes reads and writes a node attribute. It is implemented by cluster.Attribute.
type Attributes interface {
	Values(ctx context.Context) (map[string]string, error)
	Set(ctx context.Context, node, value string) error
}

// Mirror keeps EvacuateAttribute in sync with the records. It runs alongside a supervisor.
type Mirror struct {
	// Node is the name of the local node.
	Node       string
	Attributes Attributes
	Members    facts.Membership
	// Manual records the hosts whose attribute requests an evacuation. It refuses a host that may be on.
	Manual operator.ManualEvacuation
	Log    *logrus.Entry

	novaNames map[string]string // Nova's host names, by the name in the record, once resolved
	recorded  map[string]bool   // the hosts that had a record at the previous poll, by Nova's name
	logged    map[string]string // the last message, by host
}

// Run polls until ctx ends.
func (m *Mirror) Run(ctx context.Context) {
	m.novaNames, m.logged = map[string]string{}, map[string]string{}
	for {
		interval, err := m.poll(ctx)
		if err != nil && ctx.Err() == nil {
			m.warn("", "cannot maintain the attribute %s: %v", EvacuateAttribute, err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
	}
}

// poll syncs the attribute with the records, and returns the time until the next poll.
func (m *Mirror) poll(ctx context.Context) (interval time.Duration, err error) {
	values, err := m.Attributes.Values(ctx)
	if err != nil {
		return busyInterval, err
	}
	records, err := m.Manual.Records.Query(ctx)
	if err != nil {
		return busyInterval, err
	}
	if len(records) == 0 && !slices.ContainsFunc(slices.Collect(maps.Values(values)), needsEvacuation) {
		m.recorded = nil
		return idleInterval, nil
	}
	view, err := m.Members.View(ctx)
	if err != nil || !view.Quorum {
		return busyInterval, err
	}
	hosts := map[string]mirroredHost{}
	for name, value := range values {
		hosts[name] = mirroredHost{value: value, returned: m.recorded[name]}
	}
	recorded, unidentified := map[string]bool{}, ""
	for _, r := range records {
		name, err := m.nameInNova(ctx, r.Record)
		if err != nil {
			return busyInterval, err
		}
		if name == "" {
			unidentified = r.Host
			continue
		}
		unfinished := r.Err != nil || r.Unfinished()
		hosts[name] = mirroredHost{value: values[name], recorded: true, unfinished: unfinished}
		recorded[name] = true
	}
	for name, h := range hosts {
		err = errors.Join(err, m.syncHost(ctx, name, h, view, unidentified))
	}
	m.recorded = recorded
	return busyInterval, err
}

// nameInNova returns Nova's name for the host of r, or "" if Nova cannot identify the host.
func (m *Mirror) nameInNova(ctx context.Context, r record.Record) (string, error) {
	if name := m.novaNames[r.Host]; name != "" {
		return name, nil
	}
	service, err := m.service(ctx, r)
	if err == nil && service.Host != "" {
		m.novaNames[r.Host] = service.Host
	}
	return service.Host, err
}

// syncHost performs the mirrorAction of one host. unidentified names a record whose host Nova cannot identify, and is
// empty if there is none.
func (m *Mirror) syncHost(ctx context.Context, host string, h mirroredHost, view cluster.View,
	unidentified string) error {
	now := m.Manual.Now()
	switch mirrorAction(h, m.Node, view, now) {
	case writeInProgress:
		return m.Attributes.Set(ctx, host, inProgressValue(m.Node, now))
	case writeFinished:
		return m.Attributes.Set(ctx, host, valueFinished)
	case recordHost:
		if unidentified == "" {
			// The host is recorded even if Nova refuses the adoption, because its instances are down.
			err := m.adoptService(ctx, host)
			return errors.Join(err, m.record(ctx, host, h.value))
		}
		// The unidentified record may be this host's, and a second record would get the host evacuated twice.
		m.warn(host, "%s=%s, but the host is not evacuated until an operator identifies the host of the record %s",
			EvacuateAttribute, h.value, unidentified)
	case awaitAgent:
		m.warn(host, "an older agent is evacuating the host (%s=%s); "+
			"nova-evac waits for it to finish", EvacuateAttribute, h.value)
	}
	return nil
}

// adoptService gives our reason to a service that fence_compute has disabled without one, so that it is enabled when
// the host returns to service. That has to precede the record, whose owner would take the empty reason for an
// operator's.
func (m *Mirror) adoptService(ctx context.Context, host string) error {
	service, err := m.service(ctx, record.Record{Host: host, Since: m.Manual.Now()})
	if err != nil || !service.ForcedDown || service.Enabled || service.DisabledReason != "" {
		return err
	}
	return m.Manual.Nova.ForceDown(ctx, service, adoptedReason)
}

// record creates a record for a host whose attribute has the given value, so that the supervisors evacuate it.
func (m *Mirror) record(ctx context.Context, host, value string) error {
	manual := m.Manual
	// An older agent may already have sent evacuation requests: it writes yes again if it fails halfway.
	manual.Unconfirmed = true
	recorded, err := manual.Record(ctx, host)
	var up *operator.HostUpError
	switch {
	case errors.As(err, &up) && value != valueRequested:
		// The host is back in service, so the older agent has finished.
		return m.Attributes.Set(ctx, host, valueFinished)
	case err != nil:
		m.warn(host, "%s=%s, but the host is not evacuated: %v", EvacuateAttribute, value, err)
		return nil
	}
	m.warn(host, "%s=%s: the host is recorded, and nova-evac evacuates it", EvacuateAttribute, value)
	service, err := m.service(ctx, recorded.Record)
	if err != nil || service.Host == "" {
		return err
	}
	if service.Host != host { // the attribute was set under an alias; from now on, Nova's name holds the value
		return m.Attributes.Set(ctx, host, "")
	}
	return nil
}

// service returns the nova-compute service of r's host, or the zero Service if Nova cannot identify the host.
func (m *Mirror) service(ctx context.Context, r record.Record) (nova.Service, error) {
	services, err := m.Manual.Nova.Services(ctx)
	if err != nil {
		return nova.Service{}, err
	}
	match := hostname.NewDirectory(services, m.Manual.Domain, history.ClockOf(m.Manual.Nova.Skew())).Of(r)
	if match.State != hostname.Unique {
		return nova.Service{}, nil
	}
	return match.Service, nil
}

// warn logs a warning about a host, unless it repeats the previous one.
func (m *Mirror) warn(host, format string, args ...any) {
	log := m.Log
	if host != "" {
		log = log.WithField("host", host)
	}
	text := fmt.Sprintf(format, args...)
	if m.logged[host] != text {
		m.logged[host] = text
		log.Warn(text)
	}
}
