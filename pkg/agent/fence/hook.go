package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Nova is the part of Nova's API that the hook uses. It is implemented by *nova.Client.
type Nova interface {
	Services(ctx context.Context) ([]nova.Service, error)
	ForceDown(ctx context.Context, service nova.Service, reason string) error
	Skew() nova.Skew
}

// Connection controls the cluster's connection to a remote node. It is implemented by *cluster.Power.
type Connection interface {
	BanRemote(ctx context.Context, node string) error
}

// Hook is the fence agent fence_nova_evac, which records that a host was fenced. It does not control power. It follows
// the power device in a level of Pacemaker's fencing topology, so it is called only once the host is known to be off.
//
// The off action is idempotent, and succeeds as soon as the record is written, whether or not Nova and Keystone
// respond. Pacemaker passes the parameters on standard input. Parameters on the command line come from an operator and
// prove no fencing, so off is then refused unless Nova reports the host as down.
//
// Set the fields before calling Run.
type Hook struct {
	Protocol
	// Records opens the record store. path is the value of the records parameter; empty selects the CIB.
	Records func(path string) (store.Records, error)
	// Nova creates a client. It must not use the network.
	Nova func(config.Config) (Nova, error)
	// Connection keeps the cluster from connecting to a node that is off. It may be nil.
	Connection Connection
	// Supervised reports whether a supervisor is running that would later lift a node's ban. It may be nil.
	Supervised func(context.Context) bool
	// Coverage reads the cluster's configuration. It is nil only if there is no cluster.
	Coverage func(context.Context) (cluster.Coverage, error)
	// WhyFenced is as in cluster.Witness. It may be nil.
	WhyFenced func(ctx context.Context, node string) (record.Cause, error)
	// PowerFound is as in sparing.Witness. It is nil only if there is no cluster.
	PowerFound func(ctx context.Context, node string) (record.PowerFound, error)
	// Recorded is called after a record was written. It may be nil.
	Recorded func()
	// Now returns the current time.
	Now func() time.Time
	// Machine names the machine whose clock Now reads. See record.Record.StampedBy.
	Machine string
	// CloudsDirs are the directories to search for clouds.yaml. Nil selects the standard ones.
	CloudsDirs []string
}

const (
	// recordTimeout bounds all work on the record. By default, Pacemaker allows a fence agent 60 seconds.
	recordTimeout = 20 * time.Second
	// CoverageTimeout bounds Hook.Coverage, and leaves the rest of recordTimeout to the record.
	CoverageTimeout = recordTimeout * 3 / 4
	// supervisedTimeout bounds Hook.Supervised, which delays the record. The call normally takes 10 ms.
	supervisedTimeout = time.Second
	// causeTimeout bounds Hook.WhyFenced, which delays the record too. It takes 0.2 s, and up to 2 s under load.
	causeTimeout = 3 * time.Second
	// onWaitInterval is how often the on action polls the record during on_wait.
	onWaitInterval = 500 * time.Millisecond
)

// call is one invocation of the hook, with its parsed parameters.
type call struct {
	*Hook
	request
	manual      bool   // an operator ran the hook, so nothing proves that the host is off
	byPacemaker bool   // the parameters came on standard input, so a power device has just succeeded
	host        string // the host's name in Nova
	node        string // the host's name in the cluster; empty if it equals host
	records     store.Records
	novaTimeout time.Duration // bounds the requests to Nova
	onWait      time.Duration // bounds the on action's wait for the evacuation; 0 disables the wait
}

// Run performs one action and returns the exit code. If args is empty, it reads the parameters from stdin.
func (h *Hook) Run(ctx context.Context, args []string, stdin io.Reader) int {
	r, code, done := h.parseRequest(args, stdin)
	if done {
		return code
	}
	if config.DisablesHook(r.given["record_only"]) {
		// As with fence_compute, the device remains configured but does nothing.
		h.warn("record_only=%s: nothing is recorded and nothing is evacuated", r.given["record_only"])
		return exitOK
	}
	if r.action != "monitor" { // monitor runs every minute, and would flood the log
		for _, unknown := range ocf.UnknownParameters(r.raw) {
			h.warn("%s", unknown)
		}
	}
	c := &call{Hook: h, request: r, node: r.raw["nodename"], byPacemaker: len(args) == 0}
	c.manual = (len(args) > 0 || h.As.RequiresDown) && r.raw[forceOption] == ""
	if err := c.parseParameters(); err != nil {
		return h.fail(err)
	}
	return c.dispatch(ctx)
}

func (c *call) dispatch(ctx context.Context) int {
	switch c.action {
	case "off":
		return c.off(ctx)
	case "on":
		if c.As.RequiresDown {
			return c.fail(errors.New("on: unsupported action: nova-evac returns a host to service when it is running " +
				"again and its instances have moved"))
		}
		return c.on(ctx)
	case "status":
		return c.status(ctx)
	case "monitor":
		return c.monitor(ctx)
	case "list", "list-status":
		return c.list(ctx)
	case "validate-all":
		return c.validate()
	case "reboot":
		if c.As.RequiresDown {
			return c.off(ctx)
		}
		return c.fail(errors.New("reboot: this device does not control power; Pacemaker must use off, which it does " +
			"by default because reboot is not advertised"))
	}
	return c.fail(fmt.Errorf("unknown action %q", c.action))
}

// parseParameters parses only the parameters that the hook itself needs. The cloud's parameters are left to loadConfig,
// because a mistake in them must not keep a fencing from being recorded.
func (c *call) parseParameters() (err error) {
	c.host = cmp.Or(c.given["plug"], c.node)
	if slices.Contains([]string{"off", "on", "status", "reboot"}, c.action) {
		if c.host == "" {
			return fmt.Errorf("%s: the host is missing: set plug to its name in Nova", c.action)
		}
		if err := record.CheckHost(c.host); err != nil {
			return fmt.Errorf("plug: %w", err)
		}
	}
	if c.node == c.host {
		c.node = ""
	}
	if c.node != "" {
		if err := record.CheckHost(c.node); err != nil {
			c.warn("nodename: %v; using the host's name instead", err) // not worth failing a fencing
			c.node = ""
		}
	}
	for name, field := range map[string]*time.Duration{"nova_timeout": &c.novaTimeout, "on_wait": &c.onWait} {
		text := c.given[name]
		if text == "0" {
			text = "" // the default
		}
		if warning := config.Offered(name)[0].LimitWarning(text); warning != "" {
			c.warn("%s", warning)
		}
		*field, err = config.Duration(name, text)
		if err != nil {
			if c.action != "off" && c.action != "reboot" {
				return err
			}
			c.warn("%v; using the default", err)
			*field, _ = config.Duration(name, "")
		}
	}
	c.records, err = c.Records(c.given["records"])
	return err
}

// off records the fencing, bans the node, and forces the host down in Nova, in that order. Only the record has to
// succeed: a supervisor retries the other two steps. It records no fencing that may have hit another machine.
func (c *call) off(ctx context.Context) int {
	if c.manual {
		if err := c.withNovaTimeout(ctx, c.requireDown); err != nil {
			return c.fail(fmt.Errorf("off: host %s is NOT recorded: %w. Recording it as fenced starts its "+
				"evacuation, and instances that still run there would run on two hosts (split brain). Run 'nova-evac "+
				"host --fence %[1]s' to power it off first, or use --force to record it anyway", c.host, err))
		}
	}
	recordCtx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	recordStore := &offStore{Records: c.records, node: cmp.Or(c.node, c.host),
		mayBan: sync.OnceValue(func() bool { return c.mayBan(recordCtx) })}
	go recordStore.mayBan() // overlaps with the query of the records
	stamp := record.Stamp{At: c.Now(), By: c.Machine}
	cause := make(chan record.Cause, 1)
	go func() { cause <- c.cause(recordCtx, recordStore.node) }()
	power := make(chan record.PowerFound, 1)
	go func() { power <- c.powerFound(recordCtx, recordStore.node) }()
	_, _ = recordStore.Query(recordCtx) // it is cached, and repeated if it fails
	cover, err := c.cover(recordCtx, recordStore.node)
	if err != nil {
		return c.fail(fmt.Errorf("off: host %s is NOT recorded: %w", c.host, err))
	}
	if !cover.SharedPower.IsZero() {
		return c.offWithoutProof(recordCtx, recordStore, cover)
	}
	stored, written, err := store.NoteFencedFor(recordCtx, recordStore, c.host, c.node, stamp, <-cause, <-power)
	if err != nil {
		return c.fail(fmt.Errorf("off: host %s is NOT recorded: %w", c.host, err))
	}
	if written {
		fmt.Fprintf(c.Stderr, "host %s is recorded as fenced, generation %d\n", c.host, stored.Gen)
		if c.Recorded != nil {
			c.Recorded()
		}
	}
	if !recordStore.banned && recordStore.mayBan() {
		// The ban must be in place before the fencing ends, or the cluster's next transition would connect to the node.
		if err := c.Connection.BanRemote(recordCtx, recordStore.node); err != nil {
			c.warn("%v; the supervisor will retry", err)
		}
	}
	forceDown := func(ctx context.Context) error { return c.forceDown(ctx, stored) }
	if err := c.withNovaTimeout(ctx, forceDown); err != nil {
		c.warn("host %s is recorded, but not yet marked as down in Nova: %s; the supervisor will retry",
			c.host, nova.Explain(err))
	}
	return exitOK
}

// cause returns why the node is fenced. If the hook cannot tell, a supervisor decides before it moves any instance.
func (c *call) cause(ctx context.Context, node string) record.Cause {
	if c.WhyFenced == nil || c.given["records"] != "" {
		return record.CauseUnknown
	}
	ctx, cancel := context.WithTimeout(ctx, causeTimeout)
	defer cancel()
	cause, err := c.WhyFenced(ctx, node)
	if err != nil {
		c.warn("%v; a supervisor will decide", err)
	}
	return cause
}

// powerFound returns how the fencing has found the node's power. Only a sparing agent looks at that before the cut.
func (c *call) powerFound(ctx context.Context, node string) record.PowerFound {
	if !c.byPacemaker && !c.As.RequiresDown { // no device has switched anything
		return record.ConfirmedOff
	}
	ctx, cancel := context.WithTimeout(ctx, CoverageTimeout)
	defer cancel()
	if cover, _ := c.cover(ctx, node); !cover.SparesSilent || c.PowerFound == nil {
		return record.FoundUnknown
	}
	found, err := c.PowerFound(ctx, node)
	if err != nil {
		c.warn("find out whether %s was already off: %v", node, err)
	}
	return found
}

// mayBan reports whether off should keep the cluster from connecting to the node.
func (c *call) mayBan(ctx context.Context) bool {
	if c.Connection == nil || c.given["records"] != "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, supervisedTimeout)
	defer cancel()
	return c.Supervised == nil || c.Supervised(ctx)
}

// withNovaTimeout runs query for at most nova_timeout, even if query ignores its context. It turns a panic into an
// error, because neither a hang nor a panic may fail a fencing.
func (c *call) withNovaTimeout(ctx context.Context, query func(context.Context) error) error {
	parent := ctx
	ctx, cancel := context.WithTimeout(ctx, c.novaTimeout)
	defer cancel()
	// The query gives up a moment earlier, so that its error can say which step hangs.
	queryCtx, cancelQuery := context.WithTimeout(ctx, c.novaTimeout-c.novaTimeout/50)
	defer cancelQuery()
	result := make(chan error, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				result <- fmt.Errorf("internal error: %v", p)
			}
		}()
		result <- query(queryCtx)
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		if parent.Err() != nil {
			return errors.New("interrupted")
		}
		return fmt.Errorf("no response within %v", c.novaTimeout)
	}
}

// requireDown returns an error unless Nova reports the host as down.
func (c *call) requireDown(ctx context.Context) error {
	service, err := c.service(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("cannot query Nova for its state: %w", err)
	case service.Partial:
		return errors.New("Nova does not know whether it is up: its cell is unreachable")
	case service.Up:
		return errors.New("Nova reports that it is up")
	case service.MeantToBeEnabled() && c.As.RequiresDown:
		return errors.New("it is not disabled in Nova, so nothing shows that it was fenced")
	}
	return nil
}

// service returns the host's nova-compute service.
func (c *call) service(ctx context.Context) (nova.Service, error) {
	hosts, _, err := c.directory(ctx)
	if err != nil {
		return nova.Service{}, err
	}
	match := hosts.Named(c.host)
	return match.Service, match.Err()
}

// directory returns Nova's compute hosts, and the client that listed them.
func (c *call) directory(ctx context.Context) (hostname.Directory, Nova, error) {
	client, cfg, err := c.connect()
	if err != nil {
		return hostname.Directory{}, nil, err
	}
	services, err := client.Services(ctx)
	if err != nil {
		return hostname.Directory{}, nil, err
	}
	return hostname.NewDirectory(services, cfg.Supervisor.Domain, history.ClockOf(client.Skew())), client, nil
}

// forceDown marks the recorded host as down in Nova. It refuses a name that is ambiguous or may be stale.
func (c *call) forceDown(ctx context.Context, stored record.Stored) error {
	hosts, client, err := c.directory(ctx)
	if err != nil {
		return err
	}
	match := hosts.RanAt(c.host, c.Now())
	switch {
	case match.State != hostname.Unique:
		return match.Err()
	case match.LongDown:
		return fmt.Errorf("%s has sent no heartbeat since %s, and may be a stale name",
			match.Service.Host, match.Service.Updated.UTC().Format(time.RFC3339))
	}
	reason, needed := match.Service.HookUpdate(c.marker(stored.Record, match.Service, hosts.Clock))
	if !needed {
		return nil
	}
	return client.ForceDown(ctx, match.Service, reason)
}

// marker returns the description of the fencing that the hook stores in Nova. If this machine stamped the fencing, the
// marker includes its time by Nova's clock.
func (c *call) marker(r record.Record, service nova.Service, clock history.Clock) record.NovaMarker {
	current, _ := record.ParseMarker(service.DisabledReason)
	fencing := clock.RecordedFencing(r, current, c.Machine, history.FirstSeen{Before: c.Now()})
	return fencing.AddTo(r.NovaMarker())
}

func (c *call) connect() (Nova, config.Config, error) {
	cfg, err := c.loadConfig()
	if err != nil {
		return nil, cfg, err
	}
	client, err := c.Nova(cfg)
	return client, cfg, err
}

// loadConfig parses the cloud's parameters. It ignores the environment, which belongs to Pacemaker.
func (c *call) loadConfig() (config.Config, error) {
	given := maps.Clone(c.given)
	script := cmp.Or(c.raw["password_script"], c.raw["passwd_script"])
	if script != "" && given["password"] == "" && given["password_file"] == "" {
		password, err := runScript(script, scriptTimeout)
		if err != nil {
			return config.Config{}, fmt.Errorf("password_script %s: %w", script, err)
		}
		given["password"] = password
	}
	cfg, warnings, err := config.Load(config.Sources{Given: given, CloudsDirs: c.CloudsDirs})
	for _, w := range warnings {
		c.warn("%s", w)
	}
	return cfg, errors.Join(err, cfg.Validate())
}

// on records that the host was powered on, and normally returns immediately. With on_wait, it waits until no instance
// remains to be evacuated, which delays the next transition of the whole cluster.
func (c *call) on(ctx context.Context) int {
	recordCtx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	stored, _, err := store.NotePowerOn(recordCtx, c.records, c.host, c.node, c.Now())
	if err != nil {
		return c.fail(fmt.Errorf("on: the return of host %s is not recorded: %w", c.host, err))
	}
	if c.onWait == 0 || !stored.Unfinished() {
		return exitOK
	}
	waitCtx, cancelWait := context.WithTimeout(ctx, c.onWait)
	defer cancelWait()
	ticker := time.NewTicker(onWaitInterval)
	defer ticker.Stop()
	for {
		select {
		case <-waitCtx.Done():
			return c.fail(fmt.Errorf("on: host %s is not evacuated after on_wait=%v: %s",
				c.host, c.onWait, stored.Status))
		case <-ticker.C:
		}
		all, err := c.records.Query(waitCtx)
		if err != nil {
			continue
		}
		records := store.Plugged(all, c.host, c.node)
		unfinished := slices.IndexFunc(records, func(r record.Stored) bool { return r.Unfinished() })
		if unfinished < 0 {
			return exitOK
		}
		stored = records[unfinished]
	}
}

// status prints OFF if the host has a record in any phase but returning. Otherwise it queries Nova.
//
// Pacemaker calls it for pcmk_host_check=status. There, exit codes 0 and 2 both mean that the device can fence the
// host, and an error means that it cannot.
func (c *call) status(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	all, err := c.records.Query(ctx)
	if err != nil {
		return c.fail(err)
	}
	isOff := func(r record.Stored) bool { return r.Err == nil && r.Phase != record.Returning }
	if slices.ContainsFunc(store.Plugged(all, c.host, c.node), isOff) {
		fmt.Fprintln(c.Stdout, "Status: OFF")
		return exitOff
	}
	down := false
	err = c.withNovaTimeout(ctx, func(ctx context.Context) error {
		service, err := c.service(ctx)
		down = err == nil && service.ForcedDown && !service.MeantToBeEnabled()
		return err
	})
	if err != nil {
		c.warn("status of %s: cannot query Nova: %v", c.host, err)
	} else if down {
		fmt.Fprintln(c.Stdout, "Status: OFF")
		return exitOff
	}
	fmt.Fprintln(c.Stdout, "Status: ON")
	return exitOK
}

// monitor checks that a fencing could be recorded now. It does not query Nova: a device that had failed because of a
// Keystone outage would be unavailable when it is needed.
func (c *call) monitor(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	if _, err := c.records.Query(ctx); err != nil {
		return c.fail(err)
	}
	return exitOK
}

// list prints the hosts that the device can fence: the full and short names of all hosts in Nova. If Nova is
// unreachable, it prints the recorded hosts instead.
func (c *call) list(ctx context.Context) int {
	names := map[string]bool{}
	var services []nova.Service
	err := c.withNovaTimeout(ctx, func(ctx context.Context) error {
		client, _, err := c.connect()
		if err == nil {
			services, err = client.Services(ctx)
		}
		return err
	})
	if err == nil {
		for _, s := range services {
			short, _, _ := strings.Cut(s.Host, ".")
			names[s.Host], names[short] = true, true
		}
	} else {
		c.warn("list: cannot query Nova: %v; only recorded hosts are listed", err)
		all, err := c.records.Query(ctx)
		if err != nil {
			c.warn("list: %v", err)
		}
		for _, s := range all {
			names[s.Host] = true
		}
	}
	return c.printHosts(slices.Sorted(maps.Keys(names)), c.action)
}

func (c *call) validate() int {
	if _, err := c.loadConfig(); err != nil {
		return c.fail(err)
	}
	return exitOK
}
