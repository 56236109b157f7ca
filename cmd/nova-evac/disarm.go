package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

func disarmCommand() *cli.Command {
	return &cli.Command{
		Name:      "disarm",
		Usage:     "suspend evacuations until a given time; hosts are still fenced",
		ArgsUsage: "[NAME…]",
		Description: "Without NAME, this applies to the whole cloud. " +
			"A host that fails during the window is still fenced. It is\n" +
			"evacuated when the window ends, or after 'nova-evac arm'; " +
			"'nova-evac resume NAME' starts its evacuation\n" +
			"immediately. Evacuations in progress continue.\n\n" +
			"Pacemaker still fences a host that loses its power. Before you work on a machine, use 'nova-evac maintenance'.",
		Flags: append(parameterFlags(config.Login, "domain", "records"),
			&cli.StringFlag{Name: "until",
				Usage: "when the window ends: a `TIME` from now, such as 90m or 2h, or a local time, " +
					"such as 2026-03-01T06:00"},
			&cli.StringFlag{Name: "reason", Usage: "`TEXT` that status shows to the operator on call"}),
		Action: func(c *cli.Context) error {
			d := record.Disarmed{At: time.Now(), By: machine(), Reason: strings.TrimSpace(c.String("reason"))}
			var err error
			if d.Until, err = parseUntil(c.String("until"), d.At); err != nil {
				return misuse("disarm: %w", err)
			}
			if d.Reason == "" {
				return misuse("disarm: --reason is missing: explain the suspension to the operator on call")
			}
			b, err := openBackend(c.String("records"))
			if err != nil {
				return err
			}
			names := disarmTargets(c)
			for n, name := range names { // resolve all names before disarming any host
				if name != record.AllHosts {
					if names[n], err = resolveDisarmName(c, b.members, name); err != nil {
						return err
					}
				}
			}
			recorded, windows, err := b.records.All(c.Context)
			if err != nil {
				return err
			}
			for _, window := range windows {
				if window.Parks && slices.Contains(names, window.Host) { // the new window would end by itself
					return fmt.Errorf("disarm: %s is in maintenance, and so disarmed until you run "+
						"'nova-evac maintenance --end %[1]s'", window.Host)
				}
			}
			for _, name := range names {
				d.Host = name
				if err := b.records.Disarm(c.Context, d); err != nil {
					return err
				}
				fmt.Fprintf(c.App.Writer, "%s: disarmed until %s\n", displayName(name),
					d.Until.Local().Format("2006-01-02 15:04:05 MST"))
				for _, r := range recorded {
					if r.Err == nil && r.Unfinished() && !r.OnHold() &&
						(name == record.AllHosts || hostname.Of(r.Record).Matches(name)) {
						fmt.Fprintf(c.App.Writer, "%s: an evacuation that has started continues; "+
							"'nova-evac hold %[1]s' pauses it\n",
							r.Host)
					}
				}
			}
			return nil
		},
	}
}

func armCommand() *cli.Command {
	return &cli.Command{
		Name:      "arm",
		Usage:     "allow evacuations again before the time that disarm has set",
		ArgsUsage: "[NAME…]",
		Description: "Without NAME, this ends the window of the whole cloud. " +
			"Hosts that were disarmed by name stay disarmed.",
		Flags: parameterFlags("records"),
		Action: func(c *cli.Context) error {
			b, err := openBackend(c.String("records"))
			if err != nil {
				return err
			}
			for _, name := range disarmTargets(c) {
				all, err := b.records.Disarmed(c.Context)
				if err != nil {
					return err
				}
				d, err := findDisarmed(c.Command.Name, all, name, "is not disarmed")
				if err != nil {
					return err
				}
				if err := b.records.Arm(c.Context, d); err != nil {
					return err
				}
				fmt.Fprintf(c.App.Writer, "%s: armed\n", displayName(d.Host))
			}
			remaining, err := b.records.Disarmed(c.Context)
			for _, d := range remaining {
				fmt.Fprintf(c.App.Writer, "%s: still disarmed. %s\n", displayName(d.Host), d.Message())
			}
			return err
		},
	}
}

// disarmTargets returns the names to which disarm or arm applies. Without arguments, that is the whole cloud.
func disarmTargets(c *cli.Context) []string {
	if c.Args().Present() {
		return c.Args().Slice()
	}
	return []string{record.AllHosts}
}

// displayName returns the name of a host, or of the whole cloud, for display.
func displayName(host string) string {
	if host == record.AllHosts {
		return "the whole cloud"
	}
	return host
}

// parseUntil returns the end of a maintenance window. text is a duration from now, or an absolute time.
func parseUntil(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, errors.New("--until is missing: use a duration, such as 2h, or a time, " +
			"such as 2026-03-01T06:00")
	}
	var end time.Time
	if duration, err := config.ParseDuration(text); err == nil {
		end = now.Add(duration)
	}
	for _, format := range []string{"2006-01-02T15:04", "2006-01-02T15:04:05", "2006-01-02 15:04",
		"2006-01-02 15:04:05", time.RFC3339} {
		if moment, err := time.ParseInLocation(format, text, time.Local); err == nil {
			end = moment
		}
	}
	switch {
	case end.IsZero():
		return end, fmt.Errorf("--until %s: use a duration, such as 90m or 2h, or a time, "+
			"such as 2026-03-01T06:00", text)
	case !end.After(now):
		return end, fmt.Errorf("--until %s: that time is in the past", text)
	}
	return end, nil
}

// resolveDisarmName returns the name under which a host is disarmed: that of its remote node, or else Nova's. A
// misspelt name thus fails now, and not when the host goes down. Nova is queried only if the cluster has no such node.
func resolveDisarmName(c *cli.Context, members supervisor.Membership, name string) (string, error) {
	view, err := members.View(c.Context)
	if err != nil {
		return "", err
	}
	var remote []string
	for node, state := range view.Nodes {
		if state.Remote {
			remote = append(remote, node)
		}
	}
	if node := hostname.NodeOf(remote, name); node != "" {
		return node, nil
	}
	cfg, err := load(c)
	if err != nil {
		return "", err
	}
	client, err := connect(cfg, "shell")
	if err != nil {
		return "", err
	}
	services, err := client.Services(c.Context)
	if err != nil {
		return "", err
	}
	m := hostname.NewDirectory(services, cfg.Supervisor.Domain, history.ClockOf(client.Skew())).Named(name)
	return m.Service.Host, m.ArgumentErr()
}

// findDisarmed returns the maintenance window that name refers to. command begins the errors, and lacksWindow is what
// they say of a host without one.
func findDisarmed(command string, all []record.Disarmed, name, lacksWindow string) (record.Disarmed, error) {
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
	return record.Disarmed{}, fmt.Errorf("%s: %s %s%s", command, displayName(name), lacksWindow,
		hostname.Hint(name, hosts))
}
