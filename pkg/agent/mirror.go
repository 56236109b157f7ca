package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/operator"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

const (
	// busyPause is the time between two looks while a host has a record, or an attribute asks for something.
	busyPause = 2 * time.Second
	// idlePause is that time otherwise. Each look starts processes, and NovaEvacuate looked no more often.
	idlePause = 10 * time.Second
)

// Attributes have a value for each node. *cluster.Attribute is one.
type Attributes interface {
	Values(ctx context.Context) (map[string]string, error)
	Set(ctx context.Context, node, value string) error
}

// Mirror keeps EvacuateAttribute in step with the records. It runs beside a supervisor.
type Mirror struct {
	// Me is the node of this process.
	Me         string
	Attributes Attributes
	Members    supervisor.Membership
	// Hand records the hosts that an attribute asks for. It refuses a host that may be on.
	Hand operator.ManualEvacuation
	Log  *logrus.Entry

	names    map[string]string // Nova's name by the name in the record, if Nova has said it
	recorded map[string]bool   // the hosts on record at the last look, by Nova's names
	logged   map[string]string // the last message by host
}

// Run looks at the attribute again and again, until ctx ends.
func (m *Mirror) Run(ctx context.Context) {
	m.names, m.logged = map[string]string{}, map[string]string{}
	for {
		pause, err := m.look(ctx)
		if err != nil && ctx.Err() == nil {
			m.warn("", "cannot maintain the attribute %s: %v", EvacuateAttribute, err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// look looks once, and does what there is to do. pause is the time until the next look.
func (m *Mirror) look(ctx context.Context) (pause time.Duration, err error) {
	values, err := m.Attributes.Values(ctx)
	if err != nil {
		return busyPause, err
	}
	records, err := m.Hand.Records.Query(ctx)
	if err != nil {
		return busyPause, err
	}
	if len(records) == 0 && !slices.ContainsFunc(slices.Collect(maps.Values(values)), asksForWork) {
		m.recorded = nil
		return idlePause, nil
	}
	view, err := m.Members.View(ctx)
	if err != nil || !view.Quorum {
		return busyPause, err
	}
	hosts := map[string]mirrored{}
	for name, value := range values {
		hosts[name] = mirrored{value: value, letIn: m.recorded[name]}
	}
	recorded, unclear := map[string]bool{}, ""
	for _, r := range records {
		name, err := m.nameInNova(ctx, r.Record)
		if err != nil {
			return busyPause, err
		}
		if name == "" {
			unclear = r.Host
			continue
		}
		hosts[name] = mirrored{value: values[name], recorded: true, unfinished: r.Err != nil || r.Unfinished()}
		recorded[name] = true
	}
	for name, h := range hosts {
		err = errors.Join(err, m.act(ctx, name, h, view, unclear))
	}
	m.recorded = recorded
	return busyPause, err
}

// nameInNova is Nova's name of a record's host; empty if Nova does not say which host that is.
func (m *Mirror) nameInNova(ctx context.Context, r record.Record) (string, error) {
	if name := m.names[r.Host]; name != "" {
		return name, nil
	}
	service, err := m.service(ctx, r)
	if err == nil && service.Host != "" {
		m.names[r.Host] = service.Host
	}
	return service.Host, err
}

// act does what there is to do about a host. unclear names a record
// of which nobody knows the host; it is empty if there is none.
func (m *Mirror) act(ctx context.Context, host string, h mirrored, view cluster.View, unclear string) error {
	now := m.Hand.Now()
	switch mirrorAction(h, m.Me, view, now) {
	case sayBegun:
		return m.Attributes.Set(ctx, host, begunValue(m.Me, now))
	case sayFinished:
		return m.Attributes.Set(ctx, host, valueFinished)
	case recordHost:
		if unclear == "" {
			return m.record(ctx, host, h.value)
		}
		// That record may be of this host. A second record would have the host evacuated twice.
		m.warn(host, "%s=%s, but the host is not evacuated until an operator identifies the host of the record %s",
			EvacuateAttribute, h.value, unclear)
	case awaitAgent:
		m.warn(host, "an older agent is evacuating the host (%s=%s); "+
			"nova-evac waits for it to finish", EvacuateAttribute, h.value)
	}
	return nil
}

// record records a host whose attribute has this value, so that the supervisors evacuate it.
func (m *Mirror) record(ctx context.Context, host, value string) error {
	hand := m.Hand
	hand.Unconfirmed = true // an older agent may have sent instances: it writes yes again if it fails half-way
	recorded, err := hand.Record(ctx, host)
	var up *operator.HostUpError
	switch {
	case errors.As(err, &up) && value != valueWanted:
		return m.Attributes.Set(ctx, host, valueFinished) // the host was let in, so the older agent has finished
	case err != nil:
		m.warn(host, "%s=%s, but the host is not evacuated: %v", EvacuateAttribute, value, err)
		return nil
	}
	m.warn(host, "%s=%s: the host is recorded, and nova-evac evacuates it", EvacuateAttribute, value)
	service, err := m.service(ctx, recorded.Record)
	if err != nil || service.Host == "" {
		return err
	}
	// fence_compute disables a service without a reason. With our reason, the service is enabled when the host
	// is let in. A reason of an operator's stays.
	if service.ForcedDown && !service.Enabled && service.DisabledReason == "" {
		if err := m.Hand.Nova.ForceDown(ctx, service, recorded.NovaMarker().DisabledReason()); err != nil {
			return err
		}
	}
	if service.Host != host { // somebody has used another name of the host; from here on Nova's name has the value
		return m.Attributes.Set(ctx, host, "")
	}
	return nil
}

// service is the nova-compute of a record's host. It has no name if Nova does not say which one it is.
func (m *Mirror) service(ctx context.Context, r record.Record) (nova.Service, error) {
	services, err := m.Hand.Nova.Services(ctx)
	if err != nil {
		return nova.Service{}, err
	}
	match := hostname.NewDirectory(services, m.Hand.Domain, history.ClockOf(m.Hand.Nova.Skew())).Of(r)
	if match.State != hostname.Unique {
		return nova.Service{}, nil
	}
	return match.Service, nil
}

// warn logs a message about a host, unless it was the last one.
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
