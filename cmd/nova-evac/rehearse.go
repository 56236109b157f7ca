package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/check"
	"github.com/nova-evac/nova-evac/pkg/command/plan"
	"github.com/nova-evac/nova-evac/pkg/command/rehearsal"
	"github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

var rehearsalFormats = formats{"text", "json", "html"}

func rehearseCommand() *cli.Command {
	return &cli.Command{
		Name:      "rehearse",
		Usage:     "simulate the failure of hosts in a copy of this cloud, and report the result",
		ArgsUsage: "NAME…",
		Description: "Copies the current state of the cloud into a simulation. " +
			"There the hosts lose power, and the real code evacuates\n" +
			"them within seconds. Your cloud is not changed. The report has the format of 'nova-evac report'.\n" +
			"It uses the settings of the supervisors. To try other rules or limits, give them as options.",
		Flags: append(parameterFlags(config.Login, "domain", "records", config.Planning),
			&cli.BoolFlag{
				Name: "owner-dies",
				Usage: "also fail the controller that evacuates the first host, " +
					"once a third of the instances have moved",
				DisableDefaultText: true,
			},
			durationFlag("rebuild-time", "the `TIME` that one evacuation takes, such as 30 or 2m "+
				"(default: the mean of this cloud's recent evacuations, or 30s)"),
			rehearsalFormats.flag(", which is one page with a chart")),
		Action: func(c *cli.Context) error {
			names, err := hostNames(c)
			if err != nil {
				return err
			}
			format, err := rehearsalFormats.selected(c)
			switch {
			case err != nil:
				return err
			case format == "html" && len(names) > 1:
				return misuse("rehearse: --output html: an HTML report covers only one host")
			case c.IsSet("rebuild-time") && durationOf(c, "rebuild-time") <= 0:
				return misuse("rehearse: --rebuild-time %v: it must be greater than zero",
					durationOf(c, "rebuild-time"))
			}
			facts, notes, err := rehearsalFacts(c, names)
			if err != nil {
				return err
			}
			reports, err := runInterruptibly(c.Context, func() ([]report.Report, error) { return rehearsal.Run(facts) })
			if err != nil {
				return err
			}
			text := func(terminal screen.Terminal) string {
				text := screen.Note(fmt.Sprintf("This is a simulation: nothing has happened to %s. "+
					"Each evacuation takes about %s.",
					strings.Join(facts.FailingHosts, " and "), notes.basis), terminal)
				for _, caveat := range notes.caveats {
					text += screen.Note(caveat, terminal)
				}
				for _, r := range reports {
					text += "\n" + r.Text(terminal)
				}
				return text
			}
			if format == "json" || format == "html" { // these are the formats of a real report, which has no caveats
				for _, caveat := range notes.caveats {
					fmt.Fprint(c.App.ErrWriter, screen.Note(caveat, screen.Terminal{}))
				}
			}
			return printout{value: reports, text: text, custom: reports[0].HTML}.print(c, format)
		},
	}
}

// assumptions are what a rehearsal is based on.
type assumptions struct {
	// basis is a phrase with the assumed duration of one evacuation, and its source.
	basis string
	// caveats name the options that are not live, and what the simulation cannot judge and assumes to go well.
	caveats []string
}

// rehearsalFacts reads the current state of the cloud and the cluster.
func rehearsalFacts(c *cli.Context, names []string) (f rehearsal.Facts, notes assumptions, err error) {
	conn, err := openConnections(c)
	if err != nil {
		return f, notes, err
	}
	hosts, err := conn.findInNova(c, names...)
	if err != nil {
		return f, notes, err
	}
	for _, h := range hosts {
		if h.Recorded {
			return f, notes, refused("rehearse: host %s: it was fenced: "+
				"'nova-evac status %[1]s' and 'nova-evac report %[1]s' show the real evacuation", h.Name)
		}
		if !slices.Contains(f.FailingHosts, h.Service.Host) {
			f.FailingHosts = append(f.FailingHosts, h.Service.Host)
		}
	}
	warnOfUnknownPolicy(c, conn.cfg)
	configured := conn.cfg.Supervisor
	f.Settings = settings.Settings{
		Policy: configured.Policy, Guard: configured.Guard,
		EvacuateDelay: configured.EvacuateDelay, Reserve: configured.Reserve,
	}
	if f.Records, err = conn.records.Query(c.Context); err != nil {
		return f, notes, err
	}
	if f.Controllers, err = controllers(c.Context, conn.members); err != nil {
		return f, notes, err
	}
	f.OwnerDies = c.Bool("owner-dies")
	if f.OwnerDies && len(f.Controllers) < 2 {
		return f, notes, refused("rehearse: --owner-dies: there is no other controller that could take over")
	}
	if notes.caveats, err = conn.cloudFacts(c.Context, &f); err != nil {
		return f, notes, err
	}
	notes.caveats = append(trialNotes(conn.cfg), notes.caveats...)
	f.Now = time.Now()
	f.Rebuild, notes.basis, err = rebuildTime(c, conn.nova)
	return f, notes, err
}

// cloudFacts copies the cloud into f, and returns the caveats about the failing hosts.
func (conn connections) cloudFacts(ctx context.Context, f *rehearsal.Facts) (caveats []string, err error) {
	client, configured := conn.nova, conn.cfg.Supervisor
	witnesses, err := conn.witnesses(ctx)
	if err != nil {
		return nil, err
	}
	start := time.Now()
	cloud := forecast.Cloud{KnownSharing: witnesses.Known}
	if cloud.Services.Value, err = client.Services(ctx); err != nil {
		return nil, err
	}
	f.Latency = time.Since(start)
	cloud.QueryInventory(ctx, client, configured.Policy.Rules)
	cloud.QueryDisks(ctx, client, configured.Policy.Rules, witnesses.Monitors, witnesses.Reports(ctx), f.FailingHosts...)
	f.Looks = cloud.Disks.Looks
	f.Services, f.Aggregates, f.Images = cloud.Services.Value, cloud.Aggregates.Value, cloud.Images.Value
	f.StopsEvacuated, f.RootOnVolume = cloud.StopsEvacuated, cloud.RootOnVolume.Value
	f.Instances = map[string][]nova.Server{}
	for host, instances := range cloud.Instances {
		if instances.Err != nil {
			return nil, instances.Err
		}
		f.Instances[host] = instances.Value
	}
	f.Refusals, f.Faults = map[string]string{}, map[string]string{}
	for id, o := range forecast.Obstacles(&cloud, f.FailingHosts...) {
		switch o.Outcome {
		case forecast.Refused:
			f.Refusals[id] = o.Cause
		case forecast.Fails:
			f.Faults[id] = o.Cause
		}
	}
	facts := forecast.Facts{Cloud: &cloud, Supervisor: configured}
	if s := forecast.NewScheduler(facts); s != nil {
		f.Fits = s.Fits
	}
	return check.Caveats(facts, f.FailingHosts...), nil
}

// controllers returns the full members of the cluster that are online. Without a cluster there may be none,
// and "here" stands for this machine.
func controllers(ctx context.Context, members facts.Membership) ([]string, error) {
	view, err := members.View(ctx)
	if err != nil {
		return nil, err
	}
	nodes := slices.DeleteFunc(slices.Sorted(maps.Keys(view.Nodes)), func(name string) bool {
		return view.Nodes[name].Remote || !view.Nodes[name].Live()
	})
	if _, isLocal := members.(cluster.Local); isLocal && len(nodes) == 0 {
		nodes = []string{"here"}
	}
	if len(nodes) == 0 {
		return nil, refused("rehearse: no controller is online")
	}
	return nodes, nil
}

// assumedRebuild is the duration of one evacuation if there is neither --rebuild-time nor an earlier evacuation.
const assumedRebuild = 30 * time.Second

// rebuildTime returns the duration of one evacuation, and a phrase that names its source.
func rebuildTime(c *cli.Context, client *nova.Client) (time.Duration, string, error) {
	if given := durationOf(c, "rebuild-time"); given > 0 {
		return given, given.String() + ", as set by --rebuild-time", nil
	}
	durations, err := plan.EvacuationDurations(c.Context, client)
	if err != nil {
		return 0, "", err
	}
	if len(durations) == 0 {
		return assumedRebuild, fmt.Sprintf("%v, an assumed value: Nova has no record of a successful evacuation, "+
			"and --rebuild-time is not given", assumedRebuild), nil
	}
	var sum time.Duration
	for _, d := range durations {
		sum += d
	}
	mean := max(sum/time.Duration(len(durations)), time.Second)
	return mean, fmt.Sprintf("%s, the mean of the last %d in this cloud", report.Seconds(mean), len(durations)), nil
}
