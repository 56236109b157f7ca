package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Collector queries the records, the cluster and the cloud for the Facts of a check. It changes nothing.
type Collector struct {
	// Config is the command's configuration. ConfigErr is why it is not valid; the cloud is not queried then.
	Config    config.Config
	ConfigErr error
	Records   interface {
		store.Records
		store.Disarmings
		store.Sharings
		store.Notes
	}
	// InCluster is false if there is only a records file, and no Pacemaker to query.
	InCluster bool
	// Connect creates a client for the command's login, or for that of a resource.
	Connect func(config.Config) (*nova.Client, error)
	// Machine is this machine's host name, and Version this program's version.
	Machine, Version string
}

// Collect returns all facts that are available. unavailable is the first error of a source that provided none.
func (c Collector) Collect(ctx context.Context) (facts Facts, unavailable error) {
	facts = Facts{Now: time.Now(), Supervisor: c.Config.Supervisor, Version: c.Version}
	var recordsErr, disarmedErr, clusterErr error
	facts.Records, recordsErr = c.Records.Query(ctx)
	facts.Disarmed, disarmedErr = c.Records.Disarmed(ctx)
	acknowledged, _ := c.Records.Note(ctx, status.AcknowledgedNote) // without it, all failures warn
	facts.Acknowledged = status.ParseAcknowledged(acknowledged)
	users := []login{{cfg: c.Config, err: c.ConfigErr, evacuates: true, needsPolicy: true}}
	if c.InCluster {
		var state Cluster
		state, clusterErr = c.queryCluster(ctx)
		if clusterErr == nil {
			facts.Cluster = &state
			for _, p := range state.Config.OfType("nova-evacuate") {
				user := loginOf(p)
				user.evacuates, user.needsPolicy = true, true
				users[0].needsPolicy = false
				users = append(users, user)
				facts.Supervisor = user.cfg.Supervisor
				facts.Webhook = inspectWebhook(ctx, user.cfg, http.DefaultTransport.(*http.Transport))
			}
			for _, p := range state.Config.OfType("fence_nova_evac") {
				users = append(users, loginOf(p))
			}
			state.Attributes, clusterErr = queryAttributes(ctx, state.Config, facts.Supervisor.Health.Attributes)
		}
		facts.PacemakerErr = state.Config.CheckPacemakerVersion()
		if facts.PacemakerErr != nil {
			clusterErr = nil // the cluster was reached, and its version explains why a later query fails
		}
	}
	users = distinctLogins(users)
	clients, accounts := make([]*nova.Client, len(users)), make([]Credentials, len(users))
	for n, u := range users {
		clients[n], accounts[n] = c.authenticate(ctx, u)
	}
	cloud := queryCloud(ctx, clients[0], accounts, facts.Supervisor)
	// An operator may run the check as an administrator while the supervisors log in as another user.
	listed := cloud.ListedInstances()
	for n, u := range users {
		if account := &cloud.Accounts[n]; account.Err == nil {
			account.probe(ctx, clients[n], u, listed)
			account.Certificates = clients[n].Certificates()
		}
	}
	facts.Cloud = &cloud
	hypervisors := nova.WithoutIronic(cloud.Services.Value, cloud.Placement.Value.Hypervisors)
	facts.Queues = new(InspectQueues(ctx, c.Config.TransportURLFiles, hypervisors))
	sharingErr := facts.queryDisks(ctx, clients[0], c.Records)
	facts.CIBErr = cmp.Or(recordsErr, disarmedErr, clusterErr, sharingErr)
	return facts, cmp.Or(c.ConfigErr, facts.CIBErr, accounts[0].Err)
}

// probe asks Nova whether the account may do the job of its login. listed are the cloud's instances.
func (a *Credentials) probe(ctx context.Context, client *nova.Client, u login, listed []nova.Server) {
	if !u.evacuates {
		a.IsProven = client.MayChangeServices(ctx) == nil
		return
	}
	a.OtherProjectsErr = client.MayShowOtherProjects(ctx, listed)
	if u.needsPolicy && a.OtherProjectsErr == nil {
		a.IsProbed, a.EvacuationErr = true, client.MayEvacuate(ctx, listed)
	}
	own, err := client.Project(ctx)
	hasOthers := slices.ContainsFunc(listed, func(i nova.Server) bool { return !i.Partial && i.Project != own })
	a.IsProven = hasOthers && cmp.Or(err, a.OtherProjectsErr, a.EvacuationErr) == nil
}

// login is a configuration with which the command, a resource or a fence device logs in.
type login struct {
	resources []string // the IDs of the resources and devices with this login; none for the command
	cfg       config.Config
	err       error
	// evacuates is false for the login of a fence device, which only forces hosts down.
	evacuates bool
	// needsPolicy is true if Nova's policy has to let the login evacuate. The command's own login needs that only if
	// there are no supervisors: the policy is meant to refuse an administrator who runs the check.
	needsPolicy bool
}

// loginOf returns the login of one of nova-evac's resources or fence devices.
func loginOf(p cib.Primitive) login {
	given, secretErr := config.ResolveSecrets(p, config.SecretsDir)
	if secretErr != nil {
		given = p.Parameters // its other parameters still count
	}
	cfg, _, err := config.Load(config.Sources{Given: given})
	return login{resources: []string{p.ID}, cfg: cfg, err: cmp.Or(secretErr, errors.Join(err, cfg.Validate()))}
}

// distinctLogins returns each login once. The first one is the command's own.
func distinctLogins(users []login) []login {
	var all []login
	for _, u := range users {
		n := slices.IndexFunc(all, func(other login) bool {
			return other.err == nil && u.err == nil && sameLogin(other.cfg.Nova, u.cfg.Nova)
		})
		if n >= 0 {
			all[n].resources = append(all[n].resources, u.resources...)
			all[n].evacuates = all[n].evacuates || u.evacuates
			all[n].needsPolicy = all[n].needsPolicy || u.needsPolicy
			continue
		}
		all = append(all, u)
	}
	return all
}

// sameLogin reports whether a and b reach the same cloud as the same user.
func sameLogin(a, b nova.Options) bool {
	for _, o := range []*nova.Options{&a, &b} {
		o.Renew, o.Dial, o.Observe, o.Log = nil, nil, nil, nil
	}
	return reflect.DeepEqual(a, b)
}

// authenticate logs in and lists Nova's services, which every user of nova-evac must be able to do.
func (c Collector) authenticate(ctx context.Context, u login) (*nova.Client, Credentials) {
	a := Credentials{Resources: strings.Join(u.resources, ", "), Err: u.err}
	if a.Err != nil {
		return nil, a
	}
	var client *nova.Client
	if client, a.Err = c.Connect(u.cfg); a.Err != nil {
		return nil, a
	}
	if a.Roles, a.Err = client.Roles(ctx); a.Err == nil {
		_, a.Err = client.Services(ctx)
		a.Expiry, a.ExpiryErr = client.CredentialsExpiry(ctx)
	}
	return client, a
}

// queryCluster reads the configuration and the state of the cluster.
func (c Collector) queryCluster(ctx context.Context) (Cluster, error) {
	var state Cluster
	text, err := cluster.ReadCIB(ctx)
	if err != nil {
		return state, err
	}
	if state.Config, err = cluster.ParseWithAgents(ctx, text); err != nil {
		return state, fmt.Errorf("%w: %w", cluster.ErrUnavailable, err)
	}
	if state.View, state.Resources, err = (cluster.Pacemaker{}).Snapshot(ctx); err != nil {
		return state, err
	}
	state.WriteErr = store.Pacemaker{}.Try(ctx)
	state.Results = cluster.Results(state.Config.Status)
	if state.Config.HasACLs() {
		connections := lists.Filter(state.Config.Primitives,
			func(p cib.Primitive) bool { return p.IsConnection() })
		state.Access, state.AccessErr = cluster.AccessOf(ctx, text, cib.IDs(connections))
	}
	risksSplitBrain := state.Config.MaySpareSingleton()
	if risksSplitBrain || len(foreignResources(state.Config, nil)) > 0 {
		scores, err := cluster.Pacemaker{}.Scores(ctx)
		switch {
		case err == nil:
			state.MayRun = scores.May
		case risksSplitBrain:
			return state, err
		default: // it is tolerable that the scheduler times out in a large cluster
			state.MayRunErr = err
		}
	}
	if state.Versions, err = cluster.VersionAttribute.Values(ctx); err != nil {
		return state, err
	}
	if state.GateVersions, err = cluster.GateVersionAttribute.Values(ctx); err != nil {
		return state, err
	}
	if state.AwaitedMounts, err = cluster.MountAttribute.Values(ctx); err != nil {
		return state, err
	}
	state.Clocks, err = cluster.Clocks(ctx)
	delete(state.Clocks, c.Machine) // queryCloud measures this machine's clock itself
	return state, err
}

// queryAttributes returns the value of Cluster.Attributes. A transient value overrides a permanent one.
func queryAttributes(ctx context.Context, c cib.Config, names []string) (map[string]map[string]string, error) {
	all := map[string]map[string]string{}
	for _, name := range names {
		transient, err := cluster.Attribute(name).Values(ctx)
		if err != nil {
			return all, err
		}
		all[name] = map[string]string{}
		for _, n := range c.Nodes {
			if value, isSet := n.Attributes[name]; isSet {
				all[name][n.Name] = value
			}
		}
		maps.Copy(all[name], transient)
	}
	return all, nil
}
