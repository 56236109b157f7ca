package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file begins and ends the windows in which a host, or the whole cloud, is not evacuated.

// Windows is where the windows are stored.
type Windows interface {
	store.Disarmings
	// All reads the records and the windows together.
	All(ctx context.Context) ([]record.Stored, []record.Disarmed, error)
}

// WindowName returns the name under which a host is disarmed: that of its remote node, or else Nova's. A misspelt name
// thus fails now, and not when the host goes down. It calls askNova only if the cluster has no such node.
func WindowName(view cluster.View, name string, askNova func() (hostname.Directory, error)) (string, error) {
	var remote []string
	for node, state := range view.Nodes {
		if state.Remote {
			remote = append(remote, node)
		}
	}
	if node := hostname.NodeOf(remote, name); node != "" {
		return node, nil
	}
	directory, err := askNova()
	if err != nil {
		return "", err
	}
	match := directory.Named(name)
	return match.Service.Host, match.ArgumentErr()
}

// Disarm stores window for each name, which is a result of WindowName, or record.AllHosts. It stores none if one of the
// hosts is in maintenance, or if that would end a trial. After each write it calls done, with the hosts under that name
// whose evacuation has started and continues.
func Disarm(
	ctx context.Context, w Windows, window record.Disarmed, names []string, done func(name string, continuing []string),
) error {
	records, windows, err := w.All(ctx)
	if err != nil {
		return err
	}
	for _, existing := range windows {
		if existing.Parks && slices.Contains(names, existing.Host) { // the new window would end by itself
			return fmt.Errorf("disarm: %s is in maintenance, and so disarmed until you run "+
				"'nova-evac maintenance --end %[1]s'", existing.Host)
		}
		if existing.IsTrial() && slices.Contains(names, existing.Host) { // likewise
			return errors.New("disarm: the whole cloud is in its trial, and so disarmed until you run 'nova-evac arm'")
		}
	}
	for _, name := range names {
		window.Host = name
		if err := w.Disarm(ctx, window); err != nil {
			return err
		}
		var continuing []string
		for _, r := range records {
			isEvacuating := r.Err == nil && r.Unfinished() && !r.OnHold()
			if isEvacuating && (name == record.AllHosts || hostname.Of(r.Record).Matches(name)) {
				continuing = append(continuing, r.Host)
			}
		}
		done(name, continuing)
	}
	return nil
}

// Arm ends the window that name refers to, and returns it. name may be record.AllHosts.
func Arm(ctx context.Context, w store.Disarmings, name string) (record.Disarmed, error) {
	all, err := w.Disarmed(ctx)
	if err != nil {
		return record.Disarmed{}, err
	}
	window, err := FindWindow("arm", all, name, "is not disarmed")
	if err != nil {
		return window, err
	}
	return window, w.Arm(ctx, window)
}

// FindWindow returns the window that name refers to. command begins the errors, and lacksWindow is what they say
// of a host without one.
func FindWindow(command string, all []record.Disarmed, name, lacksWindow string) (record.Disarmed, error) {
	var names []hostname.Names
	var hosts []string
	for _, d := range all {
		if d.Host == name {
			return d, nil
		}
		names = append(names, hostname.Names{Host: d.Host})
		hosts = append(hosts, d.Host)
	}
	wholeCloud := slices.ContainsFunc(all, func(d record.Disarmed) bool { return d.Host == record.AllHosts })
	switch matches := hostname.Pick(names, name); {
	case len(matches) == 1:
		return all[matches[0]], nil
	case len(matches) > 1:
		return record.Disarmed{}, fmt.Errorf("%s: the name %s matches both %s and %s: use the full name", command, name,
			all[matches[0]].Host, all[matches[1]].Host)
	case wholeCloud:
		return record.Disarmed{}, fmt.Errorf("%s: %s is disarmed because the whole cloud is: "+
			"run 'nova-evac arm' to end that window", command, name)
	}
	return record.Disarmed{}, fmt.Errorf("%s: %s %s%s", command, DisplayName(name), lacksWindow,
		hostname.Hint(name, hosts))
}

// DisplayName returns the name of a host, or of the whole cloud, for display.
func DisplayName(host string) string {
	if host == record.AllHosts {
		return "the whole cloud"
	}
	return host
}
