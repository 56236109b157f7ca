package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

func disarmCommand() *cli.Command {
	return &cli.Command{
		Name:      "disarm",
		Usage:     "suspend evacuations until a given time; a silent host keeps its power",
		ArgsUsage: "[NAME…]",
		Description: "Without NAME, this applies to the whole cloud. " +
			"A host that fails during the window is evacuated when\n" +
			"that ends, or after 'nova-evac arm'. Evacuations in progress continue.\n\n" +
			"A remote node that falls silent keeps its power; 'nova-evac host --fence NAME' cuts it. The command lists\n" +
			"the machines that can still lose their power, such as full members.\n\n" +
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
			err = operator.Disarm(c.Context, b.records, d, names, func(name string, continuing []string) {
				fmt.Fprintf(c.App.Writer, "%s: disarmed until %s\n", operator.DisplayName(name),
					d.Until.Local().Format("2006-01-02 15:04:05 MST"))
				for _, host := range continuing {
					fmt.Fprintf(c.App.Writer, "%s: an evacuation that has started continues; "+
						"'nova-evac hold %[1]s' pauses it\n", host)
				}
			})
			if err == nil && b.power != nil {
				printExposed(c.Context, c.App.Writer, names)
			}
			return err
		},
	}
}

// printExposed lists the machines that can lose their power although these names are disarmed.
func printExposed(ctx context.Context, w io.Writer, names []string) {
	cibConfig, configErr := cluster.ReadConfig(ctx)
	records, recordsErr := store.Pacemaker{}.Query(ctx)
	if err := cmp.Or(configErr, recordsErr); err != nil { // the windows are stored, so the command has not failed
		fmt.Fprintf(w, "It is unknown which machines can still lose their power: %v\n", err)
		return
	}
	var windows []record.Disarmed
	for _, name := range names {
		windows = append(windows, record.Disarmed{Host: name})
	}
	exposed := sparing.Exposed(cibConfig, records, func(node, plug string) bool {
		_, isCovered := hostname.Disarmed(windows, record.Record{Host: plug, Node: node}, "")
		return isCovered
	})
	if len(exposed) > 0 {
		fmt.Fprintln(w, "Pacemaker still cuts the power of these machines if they fall silent:")
	}
	for _, why := range slices.Sorted(maps.Keys(exposed)) {
		fmt.Fprintf(w, "    %s: %s\n", why, strings.Join(exposed[why], ", "))
	}
}

func armCommand() *cli.Command {
	return &cli.Command{
		Name:      "arm",
		Usage:     "allow evacuations again: end a trial, or a window of disarm before its time",
		ArgsUsage: "[NAME…]",
		Description: "Without NAME, this ends the window of the whole cloud. " +
			"Hosts that were disarmed by name stay disarmed.\n" +
			"A host that is still silent gets the usual wait, and is then powered off and evacuated.",
		Flags: parameterFlags("records"),
		Action: func(c *cli.Context) error {
			b, err := openBackend(c.String("records"))
			if err != nil {
				return err
			}
			for _, name := range disarmTargets(c) {
				d, err := operator.Arm(c.Context, b.records, name)
				if err != nil {
					return err
				}
				fmt.Fprintf(c.App.Writer, "%s: armed\n", operator.DisplayName(d.Host))
			}
			remaining, err := b.records.Disarmed(c.Context)
			for _, d := range remaining {
				fmt.Fprintf(c.App.Writer, "%s: still disarmed. %s\n", operator.DisplayName(d.Host), d.Message())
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
	if moment, isTime := parseTime(text); isTime {
		end = moment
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

// parseTime parses a date with a time of day. It is in this machine's time zone, unless it names another.
func parseTime(text string) (moment time.Time, isTime bool) {
	for _, format := range []string{"2006-01-02T15:04", "2006-01-02T15:04:05", "2006-01-02 15:04",
		"2006-01-02 15:04:05", "2006-01-02T15:04Z07:00", time.RFC3339} {
		if moment, err := time.ParseInLocation(format, text, time.Local); err == nil {
			return moment, true
		}
	}
	return time.Time{}, false
}

// resolveDisarmName returns the name under which a host is disarmed. It logs in only if the cluster has no such node.
func resolveDisarmName(c *cli.Context, members facts.Membership, name string) (string, error) {
	view, err := members.View(c.Context)
	if err != nil {
		return "", err
	}
	return operator.WindowName(view, name, func() (hostname.Directory, error) {
		client, directory, err := maintenanceNova(c)
		if err != nil {
			return hostname.Directory{}, err
		}
		services, err := client.Services(c.Context)
		return directory(services), err
	})
}
