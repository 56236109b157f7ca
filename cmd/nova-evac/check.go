package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/check"
	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/metrics"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
	"github.com/nova-evac/nova-evac/pkg/screen"
)

var checkFormats = formats{"table", "json", "prometheus"}

func checkCommand() *cli.Command {
	return &cli.Command{
		Name:  "check",
		Usage: "test whether the instances of a host that dies would come back",
		Description: "Asks the cluster, Keystone, Nova and placement, and changes nothing. It lists the worst first.\n" +
			"Exit codes: 0 fine, or hints only; 1 broken; 4 Nova does not answer; 5 the cluster does not answer; 6 warnings.",
		Flags: append(parameterFlags(config.Login, "domain", "records"),
			checkFormats.flag(", which is for a collector of text files")),
		Action: func(c *cli.Context) error {
			format, err := checkFormats.chosen(c)
			switch {
			case err != nil:
				return err
			case c.Args().Present():
				return misuse("check: %s: it checks all hosts, and takes no names", c.Args().First())
			}
			facts, away, err := gather(c)
			if err != nil {
				return err
			}
			findings := check.Findings(facts)
			err = checked(findings, facts).print(c, format)
			switch worst := check.Worst(findings); {
			case err != nil:
				return err
			case away != nil && c.Context.Err() == nil && facts.Cloud.Accounts[0].Err == away:
				return &exit{exitCode(away), nil} // the first finding says it
			case away != nil:
				return away
			case worst == check.Broken:
				return &exit{exitFailed, nil}
			case worst == check.Warning:
				return &exit{exitWarnings, nil}
			}
			return nil
		},
	}
}

// gather asks the records, the cluster and the cloud for all facts. away is the first error of a source that gave no
// facts. err means that there can be no check.
func gather(c *cli.Context) (facts check.Facts, away, err error) {
	ctx := c.Context
	cfg, unusable := load(c)
	b, err := openBackend(cfg.Records)
	if err != nil {
		return facts, nil, err
	}
	facts = check.Facts{Now: time.Now(), Supervisor: cfg.Supervisor, Version: version}
	var noRecords, noDisarmed, noCluster error
	facts.Records, noRecords = b.records.Query(ctx)
	facts.Disarmed, noDisarmed = b.records.Disarmed(ctx)
	users := []credentials{{cfg: cfg, err: unusable, evacuates: true}}
	if !c.IsSet("records") {
		var asked check.Cluster
		if asked, noCluster = askCluster(ctx); noCluster == nil {
			facts.Cluster = &asked
			for _, p := range asked.Config.OfType("nova-evacuate") {
				user := credentialsOf(p)
				user.evacuates = true
				users = append(users, user)
				facts.Supervisor = user.cfg.Supervisor
			}
			for _, p := range asked.Config.OfType("fence_nova_evac") {
				users = append(users, credentialsOf(p))
			}
		}
	}
	users = distinct(users)
	clients, accounts := make([]*nova.Client, len(users)), make([]check.Credentials, len(users))
	for n, u := range users {
		clients[n], accounts[n] = u.login(ctx)
	}
	cloud := askCloud(ctx, clients[0], accounts, facts.Supervisor.Policy.Rules)
	// An operator may run the check as an administrator while the supervisors log in as another user.
	listed := listedInstances(cloud)
	for n, u := range users {
		if account := &cloud.Accounts[n]; u.evacuates && account.Err == nil {
			account.OtherProjects = clients[n].MayShowOtherProjects(ctx, listed)
		}
	}
	facts.Cloud = &cloud
	away = cmp.Or(unusable, noRecords, noDisarmed, noCluster, accounts[0].Err)
	return facts, away, context.Cause(ctx)
}

// listedInstances returns the instances of all hosts, in the order of the hosts' names.
func listedInstances(cloud check.Cloud) []nova.Server {
	var all []nova.Server
	for _, host := range slices.Sorted(maps.Keys(cloud.Instances)) {
		all = append(all, cloud.Instances[host].Answer...)
	}
	return all
}

// credentials are a configuration by which the command, a resource or a fence device logs in.
type credentials struct {
	of  []string // the ids of the resources and devices with this login; none for the command
	cfg config.Config
	err error
	// evacuates is false for the login of a fence device, which only forces hosts down.
	evacuates bool
}

// credentialsOf returns the credentials of one of nova-evac's resources or fence devices.
func credentialsOf(p cibconfig.Primitive) credentials {
	given, secret := config.Revealed(p, config.SecretsDir)
	if secret != nil {
		given = p.Parameters // its other parameters still count
	}
	cfg, _, err := config.Load(config.Sources{Given: given})
	return credentials{of: []string{p.ID}, cfg: cfg, err: cmp.Or(secret, errors.Join(err, cfg.Validate()))}
}

// distinct returns each login once. The first one is the command's own.
func distinct(users []credentials) []credentials {
	var all []credentials
	for _, u := range users {
		n := slices.IndexFunc(all, func(one credentials) bool {
			return one.err == nil && u.err == nil && sameLogin(one.cfg.Nova, u.cfg.Nova)
		})
		if n >= 0 {
			all[n].of = append(all[n].of, u.of...)
			all[n].evacuates = all[n].evacuates || u.evacuates
			continue
		}
		all = append(all, u)
	}
	return all
}

// sameLogin reports whether two options lead to the same cloud as the same user.
func sameLogin(a, b nova.Options) bool {
	for _, o := range []*nova.Options{&a, &b} {
		o.Renew, o.Dial, o.Observe, o.Log = nil, nil, nil, nil
	}
	return reflect.DeepEqual(a, b)
}

// login logs in, and asks Nova for its services, which every user of nova-evac has to see.
func (u credentials) login(ctx context.Context) (*nova.Client, check.Credentials) {
	a := check.Credentials{Of: strings.Join(u.of, ", "), Err: u.err}
	if a.Err != nil {
		return nil, a
	}
	var client *nova.Client
	if client, a.Err = connect(u.cfg, "check"); a.Err != nil {
		return nil, a
	}
	if a.Roles, a.Err = client.Roles(ctx); a.Err == nil {
		_, a.Err = client.Services(ctx)
	}
	return client, a
}

func askCluster(ctx context.Context) (check.Cluster, error) {
	var asked check.Cluster
	text, err := cluster.ReadCIB(ctx)
	if err != nil {
		return asked, err
	}
	if asked.Config, err = cluster.ParseWithFenceActions(ctx, text); err != nil {
		return asked, fmt.Errorf("%w: %w", cluster.ErrUnavailable, err)
	}
	for n := range asked.Config.Primitives {
		p := &asked.Config.Primitives[n]
		p.Type = answersAs(*p)
	}
	if asked.View, asked.Resources, err = (cluster.Pacemaker{}).Snapshot(ctx); err != nil {
		return asked, err
	}
	asked.Unwritable = cib.Pacemaker{}.Try(ctx)
	asked.Results = cluster.Results(asked.Config.Status)
	if len(asked.Config.OfType(cibconfig.Patience)) > 0 {
		placed, err := cluster.Pacemaker{}.Scores(ctx)
		if err != nil {
			return asked, err
		}
		asked.May = placed.May
	}
	if asked.Versions, err = cluster.Versions(ctx); err != nil {
		return asked, err
	}
	asked.Clocks, err = cluster.Clocks(ctx)
	delete(asked.Clocks, machine()) // askCloud measures this machine's clock itself
	return asked, err
}

// questions is how many requests to Nova and placement are out at a time.
const questions = 4

// recent is the age of the oldest evacuation record that the check asks for, only to
// see whether the user may read them.
const recent = 24 * time.Hour

// askCloud asks Nova and placement. If the first account cannot log in, it asks nothing.
func askCloud(ctx context.Context, client *nova.Client, accounts []check.Credentials, set rules.Set) check.Cloud {
	cloud := check.Cloud{Accounts: accounts, Reached: accounts[0].Err == nil}
	if !cloud.Reached {
		return cloud
	}
	cloud.Microversion, _ = client.Microversion(ctx) // known since the services were listed
	cloud.Services = answered(client.Services(ctx))
	cloud.Missing = answered(client.MissingServices(ctx))
	cloud.MayChange = client.MayChangeServices(ctx)
	for _, s := range cloud.Services.Answer {
		if !s.Partial { // one host is enough: a policy hides the records of all hosts
			_, cloud.Migrations = client.Evacuations(ctx, s.Host, time.Now().Add(-recent))
			break
		}
	}
	askRoom(ctx, client, &cloud, set)
	cloud.Masakari = answered(client.MasakariHosts(ctx, time.Now().Add(-check.MasakariMemory)))
	cloud.Skew = client.Skew()
	return cloud
}

func answered[T any](answer T, err error) check.Asked[T] {
	return check.Asked[T]{Answer: answer, Err: err}
}

// askRoom asks where instances are, where there is room for them, and what instance_rules look
// at. cloud has the services already.
func askRoom(ctx context.Context, client *nova.Client, cloud *check.Cloud, set rules.Set) {
	var hosts []string
	for _, s := range cloud.Services.Answer {
		if !s.Partial {
			hosts = append(hosts, s.Host)
		}
	}
	// Each answer has its own error.
	cloud.Instances, _ = askEach(ctx, hosts, func(ctx context.Context, host string) (check.Asked[[]nova.Server], error) {
		return answered(client.Servers(ctx, host)), nil
	})
	if has, err := client.HasPlacement(ctx); err == nil && !has {
		cloud.NoPlacement = true
	} else {
		cloud.Placement = answered(askPlacement(ctx, client))
	}
	cloud.Aggregates = answered(client.Aggregates(ctx))
	ids := map[string]bool{}
	for _, of := range cloud.Instances {
		for _, i := range of.Answer {
			ids[i.Image] = true
		}
	}
	delete(ids, "") // an instance on a volume has no image
	cloud.Images = answered(askEach(ctx, slices.Collect(maps.Keys(ids)), client.Image))
	if !set.Instances.Images() {
		cloud.Images.Err = nil // only the traits that images require are missing
	}
	cloud.StopsEvacuated, _ = client.CanEvacuateStopped(ctx) // Nova's version is known since the services were listed
	cloud.Groups = answered(client.Groups(ctx))
	open := cloud.UnknownRootDisks(set)
	cloud.RootOnVolume, _ = askEach(ctx, slices.Collect(maps.Keys(open)), func(ctx context.Context, id string) (bool, error) {
		onVolume, err := client.RootOnVolume(ctx, open[id])
		if errors.Is(err, nova.ErrNotFound) {
			err = errGone
		}
		return onVolume, err
	})
}

func askPlacement(ctx context.Context, client *nova.Client) (placement check.Placement, err error) {
	if placement.Hypervisors, err = client.Hypervisors(ctx); err != nil {
		return placement, err
	}
	if placement.Providers, err = client.Providers(ctx); err != nil {
		return placement, err
	}
	providers := map[string]nova.Provider{}
	for _, p := range placement.Providers {
		providers[p.ID] = p
	}
	placement.Rooms, err = askEach(ctx, slices.Collect(maps.Keys(providers)),
		func(ctx context.Context, id string) (nova.ProviderUsage, error) {
			room, err := client.ProviderUsage(ctx, providers[id])
			if errors.Is(err, nova.ErrNotFound) {
				err = errGone // deleted since placement listed it
			}
			return room, err
		})
	return placement, err
}

// errGone makes askEach leave out an id: it is the error of ask for something that no longer exists.
var errGone = errors.New("gone")

// askEach calls ask for each id, some at a time. It ends at the first error, and returns the answers until then.
func askEach[T any](
	ctx context.Context, ids []string, ask func(ctx context.Context, id string) (T, error),
) (map[string]T, error) {
	answers := map[string]T{}
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(questions)
	for _, id := range ids {
		group.Go(func() error {
			if ctx.Err() != nil {
				return nil // another question has failed
			}
			answer, err := ask(ctx, id)
			if errors.Is(err, errGone) {
				return nil
			}
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[id] = answer
			}
			return err
		})
	}
	err := group.Wait()
	return answers, err
}

// checked is the answer of a check.
func checked(findings []check.Finding, facts check.Facts) printout {
	told := struct {
		Worst    check.Severity  `json:"worst"`
		Findings []check.Finding `json:"findings"`
		// Losses has an entry for each host, Bears is about the whole cloud. Both
		// are null if placement did not answer.
		Losses []check.Loss `json:"losses"`
		Bears  *check.Bears `json:"bears"`
	}{Worst: check.Worst(findings), Findings: append([]check.Finding{}, findings...), Losses: check.Losses(facts)}
	if bears, known := check.Borne(facts); known {
		told.Bears = &bears
	}
	return printout{
		value: told,
		text:  func(terminal screen.Terminal) string { return findingsText(findings, terminal) },
		own: func(w io.Writer) error {
			return metrics.WriteCheck(w, facts.Now, findings, told.Losses, told.Bears)
		},
	}
}

// findingsText has a row for each finding.
func findingsText(findings []check.Finding, terminal screen.Terminal) string {
	rows := [][]string{{"SEVERITY", "CHECK", "ABOUT", "FOUND -> WHAT TO DO"}}
	styles := map[check.Severity]screen.Style{check.Broken: screen.Red, check.Warning: screen.Yellow}
	var ofRows []screen.Style
	counts := map[check.Severity]int{}
	for _, f := range findings {
		line := f.Found
		if f.Do != "" {
			line += " -> " + f.Do
		}
		rows = append(rows, []string{f.Severity.String(), string(f.Topic), cmp.Or(f.About, "-"), line})
		ofRows = append(ofRows, styles[f.Severity])
		counts[f.Severity]++
	}
	return screen.Grid(rows, terminal, ofRows...) +
		fmt.Sprintf("broken: %d, warnings: %d, hints: %d\n", counts[check.Broken], counts[check.Warning], counts[check.Hint])
}
