package evacuate

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/support/golden"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

// checkMessages holds messages to their form.
func checkMessages(t *testing.T, words []record.Message) {
	t.Helper()
	for _, m := range words {
		if !m.IsZero() {
			wording.CheckMessage(t, m)
		}
	}
}

// Whatever keeps an instance from being back, an operator
// reads where it is, why, what happens next, and what to do.
func TestEachReasonSaysWhatToDo(t *testing.T) {
	refused := &nova.Error{Op: "evacuate instance 6f0c8a52", Kind: nova.ErrRefused, Code: 403,
		Message: "Policy doesn't allow it to be performed."}
	of := history.Instance{Server: nova.Server{ID: "6f0c8a52", VMState: "paused", Fault: "No valid host was found.",
		Exception: nova.Exception{Kind: nova.NoValidHost}},
		Last: &history.Evacuation{Status: nova.StatusFailed, Dest: "compute-2", Target: "compute-2",
			Events: history.RebuildEvents{Err: "MessagingTimeout"}},
		Guest: history.Guest{Host: "compute-2"}, StaleRequestOn: "compute-3"}
	s := Situation{Now: t0, CanReturn: true, UnsupportedHypervisor: "ironic", InFlight: history.InFlightWindow{Until: t0.Add(6 * time.Minute)},
		Attempts:    map[string]Attempt{"6f0c8a52": {Err: refused.Message}},
		QueryErrors: map[string]error{"6f0c8a52": refused, "": refused}}
	s.History = history.Read(history.Snapshot{Host: "compute-1"})
	var all strings.Builder
	says := func(name string, m record.Message) {
		t.Run(name, func(t *testing.T) { wording.CheckMessage(t, m) })
		fmt.Fprintf(&all, "%s: %s\n", name, m)
	}
	for _, reason := range slices.Sorted(maps.Keys(reasons)) {
		i := Verdict{ID: "6f0c8a52", Name: "web-1", Reason: reason,
			Decision: rules.Decision{Rule: rules.Rule{Action: "leave", What: "metadata", Name: "ha", Value: "no"}}}
		s := s
		if status := map[Reason]nova.VolumeStatus{Obstructed: "backing-up", VolumeInError: "error"}[reason]; status != "" {
			s.Obstacles = map[string]Obstacle{i.ID: {Volume: "3d1e", Status: status, Since: t0}}
		}
		if reason == SecondGuest {
			s.History.GuestReports = guestsOn(i.ID, "compute-3")
		}
		says(string(reason), instanceMessage(i, of, s))
		again := s
		again.Attempts = map[string]Attempt{"6f0c8a52": {Err: refused.Message, Failures: maxAttempts, FirstSent: t0}}
		again.Now, again.CanReturn = t0.Add(alertAfter), false
		if other := instanceMessage(i, of, again); other != instanceMessage(i, of, s) {
			says(string(reason)+", later", other)
		}
	}
	halfDone := s
	halfDone.Obstacles = map[string]Obstacle{"6f0c8a52": {Volume: "3d1e", Status: nova.Attaching, HalfAttached: true, Since: t0}}
	for _, reason := range []Reason{Obstructed, KeepsFailing} {
		says(string(reason)+", half attached", instanceMessage(Verdict{ID: "6f0c8a52", Name: "web-1", Reason: reason}, of, halfDone))
	}
	exists := of
	exists.Guest.Exists = true
	says("a guest exists", instanceMessage(Verdict{ID: "6f0c8a52", Name: "web-1", Reason: RebuildFailed}, exists, s))
	restored := exists
	restored.Server.Volumes = []string{"3d1e"}
	says("a guest with a volume is older than Nova's records",
		instanceMessage(Verdict{ID: "6f0c8a52", Name: "web-1", Reason: RebuildFailed}, restored, s))
	exists.MigratedTo, exists.Guest.State = "compute-2", history.GuestHostUsable
	says("a migrated guest exists",
		instanceMessage(Verdict{ID: "6f0c8a52", Name: "web-1", Reason: RebuildFailed}, exists, s))
	migrated := of
	migrated.Guest = history.Guest{State: history.GuestHostUnusable, Host: "compute-2", LiveMigrating: true}
	says("it may have migrated, and stays",
		instanceMessage(Verdict{ID: "6f0c8a52", Name: "web-1", State: record.InstanceSkipped, Reason: LocalDisk}, migrated, s))
	says("it may have migrated to a host that is down",
		instanceMessage(Verdict{ID: "6f0c8a52", Name: "web-1", Reason: NoResult, GuestAt: "compute-2"}, migrated, s))
	for name, err := range map[string]error{
		"Nova is away": &nova.Error{Op: "list compute services", Kind: nova.ErrNotSent,
			Message: "connection refused"},
		"Nova fails": &nova.Error{Op: "list compute services", Kind: nova.ErrAnswered, Code: 500,
			Message: "Unexpected API Error."},
		"Neutron fails": &nova.Error{Op: "list instances of compute-1", Kind: nova.ErrAnswered, Code: 500,
			Message: "Unexpected API Error. <class 'neutronclient.common.exceptions.InternalServerError'>"},
		"Nova refuses":    refused,
		"a proxy refuses": &nova.Error{Op: "list compute services", Kind: nova.ErrNotSent, Code: 403, Proxy: "proxy:3128", Message: "Forbidden"},
		"Keystone refuses": &nova.Error{Op: "list compute services", Kind: nova.ErrNotSent, Code: 401,
			Message: "The request you have made requires authentication."},
		"the cluster is silent": errors.New("this node must not act: its partition has no quorum"),
	} {
		t.Run(name, func(t *testing.T) { wording.CheckMessage(t, ErrorMessage(err)) })
	}
	golden.Compare(t, "testdata/reasons.golden", all.String())
}

func TestEachMessageHasAllParts(t *testing.T) { wording.CheckLiterals(t, "messages.go") }

func TestTheCommandThatReturnsAPeerToService(t *testing.T) {
	const admit, enable = "nova-evac admit c2", "openstack compute service set --enable c2 nova-compute"
	for _, c := range []struct {
		name    string
		service nova.Service
		want    string
	}{
		{"it is in service", nova.Service{Up: true, Enabled: true}, ""},
		{"it is forced down", nova.Service{ForcedDown: true, Enabled: true}, admit},
		{"nova-evac has disabled it", nova.Service{Up: true, DisabledReason: record.NovaMarker{Gen: 1}.DisabledReason()}, admit},
		{"an operator has disabled it", nova.Service{Up: true, DisabledReason: "a faulty fan"}, enable},
		{"it was forgotten and admitted", nova.Service{Up: true, DisabledReason: nova.DisownedReason}, enable},
		{"it has lost libvirt", nova.Service{Up: true, DisabledReason: "AUTO: Connection to libvirt lost"}, ""},
		{"it is disabled and down", nova.Service{DisabledReason: "a faulty fan"}, ""},
	} {
		c.service.Host = "c2"
		if got := returnCommand(c.service); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
