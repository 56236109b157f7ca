// Package fence has the fence agents: the hook, and fence_nova_patience.
//
// The hook powers nothing. It records that a host was powered off. It stands behind the power
// device in a level of Pacemaker's fencing topology, so it is called when the host is off for sure.
//
// off succeeds when the record is written, whether or not Nova and Keystone answer. A
// repeated off changes nothing. Pacemaker gives the parameters on standard input. On a command
// line a person gives them: then off is refused unless Nova has the host down.
package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/safefile"
)

// Nova is the part of Nova's API that the hook uses. *nova.Client implements it.
type Nova interface {
	Services(ctx context.Context) ([]nova.Service, error)
	ForceDown(ctx context.Context, service nova.Service, reason string) error
	Skew() nova.Skew
}

// Connection is the cluster's connection to a node. *cluster.Power implements it.
type Connection interface {
	BanRemote(ctx context.Context, node string) error
}

// Hook is the fence agent that records a fencing. Its fields are set before Run.
type Hook struct {
	Protocol
	// Records opens the store: path is the parameter records, empty for the CIB.
	Records func(path string) (cib.Records, error)
	// Nova makes a client, without any request to the network.
	Nova func(config.Config) (Nova, error)
	// Connection keeps the cluster from connecting to a node that is off. Optional.
	Connection Connection
	// Supervised reports whether a supervisor runs that would lift the ban of a node. Optional.
	Supervised func(context.Context) bool
	// Recorded is called after a host was recorded. Optional.
	Recorded func()
	Now      func() time.Time
	// Machine names this machine, whose clock Now is (see record.Record.StampedBy).
	Machine string
	// CloudsDirs are the directories to look for clouds.yaml in; nil is the usual ones.
	CloudsDirs []string
}

const (
	// recordTime bounds all work on the record. Pacemaker gives a fence agent 60 seconds
	// by default.
	recordTime = 20 * time.Second
	// supervisedTime bounds Hook.Supervised, for which the record waits. It normally takes 10 ms.
	supervisedTime = time.Second
	// poll is the pause between two looks of an `on` that waits (on_wait).
	poll = 500 * time.Millisecond
)

// call is one call of the agent, with its parameters.
type call struct {
	*Hook
	request
	byHand   bool   // nothing proves that the host is off: a person gave the parameters, on a command line
	host     string // Nova's name of the host
	node     string // the cluster's name of the host; empty if it is host, too
	records  cib.Records
	novaTime time.Duration // bounds the requests to Nova
	onWait   time.Duration
}

// Run carries out one call, and returns its exit code. Without arguments the parameters
// come from stdin.
func (a *Hook) Run(ctx context.Context, args []string, stdin io.Reader) int {
	r, code, over := a.begin(args, stdin)
	if over {
		return code
	}
	if config.DisablesHook(r.given["record_only"]) {
		// As in fence_compute: the device stands in the configuration and does nothing.
		a.warn("record_only=%s: nothing is recorded and nothing is evacuated", r.given["record_only"])
		return exitOK
	}
	if r.action != "monitor" { // Pacemaker calls it each minute
		for _, unknown := range agents.Unknown(r.raw) {
			a.warn("%s", unknown)
		}
	}
	c := &call{Hook: a, request: r, node: r.raw["nodename"]}
	c.byHand = (len(args) > 0 || a.As.OnlyDown) && r.raw[force] == ""
	if err := c.read(); err != nil {
		return a.fail(err)
	}
	return c.do(ctx)
}

func (c *call) do(ctx context.Context) int {
	switch c.action {
	case "off":
		return c.off(ctx)
	case "on":
		if c.As.OnlyDown {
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
		if c.As.OnlyDown {
			return c.off(ctx)
		}
		return c.fail(errors.New("reboot: this device does not control power; Pacemaker must use off, which it does " +
			"by default because reboot is not advertised"))
	}
	return c.fail(fmt.Errorf("unknown action %q", c.action))
}

// read reads the parameters that the hook itself needs. A mistake in the cloud's
// parameters must not keep a fencing from being recorded.
func (c *call) read() (err error) {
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
			c.warn("nodename: %v; using the host's name instead", err) // no reason to fail a fencing
			c.node = ""
		}
	}
	for name, into := range map[string]*time.Duration{"nova_timeout": &c.novaTime, "on_wait": &c.onWait} {
		text := c.given[name]
		if text == "0" {
			text = "" // the default
		}
		if warning := config.Offered(name)[0].LimitWarning(text); warning != "" {
			c.warn("%s", warning)
		}
		if *into, err = config.Duration(name, text); err != nil {
			if c.action != "off" && c.action != "reboot" {
				return err
			}
			c.warn("%v; using the default", err)
			*into, _ = config.Duration(name, "")
		}
	}
	c.records, err = c.Records(c.given["records"])
	return err
}

// off records the host first, then tells Nova.
func (c *call) off(ctx context.Context) int {
	if c.byHand {
		if err := c.within(ctx, c.seenDown); err != nil {
			return c.fail(fmt.Errorf("off: host %s is NOT recorded: %w. Recording it as fenced starts its "+
				"evacuation, and instances that still run there would run on two hosts (split brain). Run 'nova-evac "+
				"host --fence %[1]s' to power it off first, or use --force to record it anyway", c.host, err))
		}
	}
	recording, cancel := context.WithTimeout(ctx, recordTime)
	defer cancel()
	store := &offStore{Records: c.records, node: cmp.Or(c.node, c.host),
		mayBan: sync.OnceValue(func() bool { return c.mayBan(recording) })}
	go store.mayBan() // concurrently with the query of the records
	s, written, err := cib.NoteFenced(recording, store, c.host, c.node, record.Stamp{At: c.Now(), By: c.Machine})
	if err != nil {
		return c.fail(fmt.Errorf("off: host %s is NOT recorded: %w", c.host, err))
	}
	if written {
		fmt.Fprintf(c.Stderr, "host %s is recorded as fenced, generation %d\n", c.host, s.Gen)
		if c.Recorded != nil {
			c.Recorded()
		}
	}
	if !store.banned && store.mayBan() {
		// This has to happen before the fencing ends: the cluster's next transition would connect to the node.
		if err := c.Connection.BanRemote(recording, store.node); err != nil {
			c.warn("%v; the supervisor will retry", err)
		}
	}
	if err := c.within(ctx, func(ctx context.Context) error { return c.forceDown(ctx, s) }); err != nil {
		c.warn("host %s is recorded, but not yet marked as down in Nova: %v; the supervisor will retry",
			c.host, err)
	}
	return exitOK
}

// mayBan reports whether off should keep the cluster from connecting to the node.
func (c *call) mayBan(ctx context.Context) bool {
	if c.Connection == nil || c.given["records"] != "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, supervisedTime)
	defer cancel()
	return c.Supervised == nil || c.Supervised(ctx)
}

// within runs ask for at most nova_timeout, even if ask ignores its context. Neither a hang nor a
// panic of ask may fail a fencing.
func (c *call) within(ctx context.Context, ask func(context.Context) error) error {
	interrupted := ctx
	ctx, cancel := context.WithTimeout(ctx, c.novaTime)
	defer cancel()
	result := make(chan error, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				result <- fmt.Errorf("internal error: %v", p)
			}
		}()
		result <- ask(ctx)
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		if interrupted.Err() != nil {
			return errors.New("interrupted")
		}
		return fmt.Errorf("no response within %v", c.novaTime)
	}
}

// seenDown gives an error unless Nova has the host down.
func (c *call) seenDown(ctx context.Context) error {
	service, err := c.service(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("cannot query Nova for its state: %w", err)
	case service.Partial:
		return errors.New("Nova does not know whether it is up: its cell is unreachable")
	case service.Up:
		return errors.New("Nova reports that it is up")
	case service.Enabled && c.As.OnlyDown:
		return errors.New("it is not disabled in Nova, so nothing shows that it was fenced")
	}
	return nil
}

func (c *call) service(ctx context.Context) (nova.Service, error) {
	cloud, _, err := c.cloud(ctx)
	if err != nil {
		return nova.Service{}, err
	}
	m := cloud.Named(c.host)
	return m.Service, m.Err()
}

func (c *call) cloud(ctx context.Context) (hostname.Directory, Nova, error) {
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

func (c *call) forceDown(ctx context.Context, s cib.Stored) error {
	cloud, client, err := c.cloud(ctx)
	if err != nil {
		return err
	}
	m := cloud.Fenced(c.host, c.Now())
	switch {
	case m.State != hostname.Unique:
		return m.Err()
	case m.LongDown:
		return fmt.Errorf("%s has sent no heartbeat since %s, and may be a stale name",
			m.Service.Host, m.Service.Updated.UTC().Format(time.RFC3339))
	}
	disable, needed := m.Service.HookUpdate(c.witness(s.Record, m.Service, cloud.Clock))
	if !needed {
		return nil
	}
	return client.ForceDown(ctx, m.Service, disable)
}

// witness is what the hook tells Nova of a fencing. If this machine
// has stamped the fencing, the witness has its time by Nova's clock.
func (c *call) witness(r record.Record, service nova.Service, clock history.Clock) record.NovaMarker {
	told, _ := record.ParseMarker(service.DisabledReason)
	return clock.RecordedFencing(r, told, c.Machine, history.FirstSeen{Before: c.Now()}).AddTo(r.NovaMarker())
}

func (c *call) connect() (Nova, config.Config, error) {
	cfg, err := c.config()
	if err != nil {
		return nil, cfg, err
	}
	client, err := c.Nova(cfg)
	return client, cfg, err
}

// config reads the cloud's parameters. It ignores the environment, which is Pacemaker's own.
func (c *call) config() (config.Config, error) {
	given := maps.Clone(c.given)
	script := cmp.Or(c.raw["password_script"], c.raw["passwd_script"])
	if script != "" && given["password"] == "" && given["password_file"] == "" {
		password, err := printedBy(script, scriptTime)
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

// on notes that the host was powered on, and succeeds at once. With on_wait it waits until
// no instance is left to evacuate, which holds up the whole cluster's next transition.
func (c *call) on(ctx context.Context) int {
	noting, cancel := context.WithTimeout(ctx, recordTime)
	defer cancel()
	s, _, err := cib.NotePowerOn(noting, c.records, c.host, c.node, c.Now())
	if err != nil {
		return c.fail(fmt.Errorf("on: the return of host %s is not recorded: %w", c.host, err))
	}
	if c.onWait == 0 || !s.Unfinished() {
		return exitOK
	}
	waiting, cancelWait := context.WithTimeout(ctx, c.onWait)
	defer cancelWait()
	tick := time.NewTicker(poll)
	defer tick.Stop()
	for {
		select {
		case <-waiting.Done():
			return c.fail(fmt.Errorf("on: host %s is not evacuated after on_wait=%v: %s", c.host, c.onWait, s.Status))
		case <-tick.C:
		}
		all, err := c.records.Query(waiting)
		if err != nil {
			continue
		}
		records := cib.Plugged(all, c.host, c.node)
		waits := slices.IndexFunc(records, func(r cib.Stored) bool { return r.Unfinished() })
		if waits < 0 {
			return exitOK
		}
		s = records[waits]
	}
}

// status prints OFF while the host has a record that is not returning. Without such a
// record, it asks Nova. Pacemaker calls it for pcmk_host_check=status: exit codes 0
// and 2 both mean that the device can fence the host, an error means that it cannot.
func (c *call) status(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, recordTime)
	defer cancel()
	all, err := c.records.Query(ctx)
	if err != nil {
		return c.fail(err)
	}
	isOff := func(r cib.Stored) bool { return r.Err == nil && r.Phase != record.Returning }
	if slices.ContainsFunc(cib.Plugged(all, c.host, c.node), isOff) {
		fmt.Fprintln(c.Stdout, "Status: OFF")
		return exitOff
	}
	down := false
	err = c.within(ctx, func(ctx context.Context) error {
		service, err := c.service(ctx)
		down = err == nil && service.ForcedDown && !service.Enabled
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

// monitor reports whether a fencing could be recorded now. It does not ask Nova: a device
// that failed because Keystone is down would be missing when it is needed.
func (c *call) monitor(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, recordTime)
	defer cancel()
	if _, err := c.records.Query(ctx); err != nil {
		return c.fail(err)
	}
	return exitOK
}

// list names the hosts that the device can fence: those that Nova knows, by their
// full and their short names. If Nova does not answer, it names the recorded hosts.
func (c *call) list(ctx context.Context) int {
	names := map[string]bool{}
	var services []nova.Service
	err := c.within(ctx, func(ctx context.Context) error {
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
	if _, err := c.config(); err != nil {
		return c.fail(err)
	}
	return exitOK
}

// scriptTime bounds a password_script.
const scriptTime = 3 * time.Second

// printedBy runs a command without a shell, for at most timeout, and returns what it prints.
func printedBy(command string, timeout time.Duration) (string, error) {
	words := strings.Fields(command)
	if len(words) == 0 {
		return "", errors.New("expected a program")
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.WaitDelay = time.Second // a child of the command may hold the pipe open
	var out limitedBuffer
	cmd.Stdout = &out
	err := cmd.Run()
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("it did not finish within %v", timeout)
	}
	if err = cmp.Or(out.err, err); err != nil {
		return "", err
	}
	return strings.TrimRight(string(out.text), "\r\n"), nil
}

// limitedBuffer collects up to safefile.Most bytes. A write beyond that fails, and sets err.
type limitedBuffer struct {
	text []byte
	err  error
}

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if len(b.text)+len(p) > safefile.Most {
		b.err = fmt.Errorf("its output is longer than %d MiB", safefile.Most>>20)
		return 0, b.err
	}
	b.text = append(b.text, p...)
	return len(p), nil
}
