package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Patience is the agent fence_nova_patience, which stands alone in the first fencing level of compute
// hosts. If a host seems dead, off fails at once, and the next level cuts the power. In a network failure,
// off keeps asking the host, and succeeds if the host answers. Pacemaker takes that success for a fencing.
type Patience struct {
	Protocol
	CIB     func(context.Context) ([]byte, error)
	Records func(context.Context) ([]cib.Stored, error)
	// Answer asks a remote node's machine whether it is on.
	Answer func(ctx context.Context, node string) (cluster.ProbeResult, error)
	// Wanted names the client, other than the cluster itself, that wants a node fenced now.
	Wanted func(ctx context.Context, node string) (string, error)
	// Note tells `status` that a host is being asked. An empty text says that this is over.
	Note func(ctx context.Context, node, text string) error
}

const (
	// askEvery is the pause between two questions to a host. A machine that boots refuses connections
	// for a moment before its pacemaker_remote runs, and the device must not miss that moment.
	askEvery = 250 * time.Millisecond
	// asksLeast is how often a host is asked at least, even if its time is over: one packet may be lost.
	asksLeast = 4
	// asksAtOnce bounds how many hosts are asked at once.
	asksAtOnce = 200
	// wishEvery is the pause between two checks whether somebody wants the host off. wishMore is added for
	// each host that fell silent: the device runs for each of them, and each check reads the whole cluster.
	wishEvery, wishMore = 10 * time.Second, 100 * time.Millisecond
)

// Run carries out one call, and returns its exit code.
func (p *Patience) Run(ctx context.Context, args []string, stdin io.Reader) int {
	r, code, over := p.begin(args, stdin)
	if over {
		return code
	}
	limit, wrong := agents.PatienceTime.Duration(r.raw[agents.PatienceTime.Name])
	if warning := agents.PatienceTime.LimitWarning(r.raw[agents.PatienceTime.Name]); warning != "" {
		p.warn("%s", warning)
	}
	switch action := r.action; {
	case action == "off", action == "reboot":
		node := cmp.Or(r.raw["nodename"], r.given["plug"])
		if err := record.CheckHost(node); err != nil {
			return p.fail(fmt.Errorf("off: set plug to the node's name in the cluster: %w", err))
		}
		if wrong != nil {
			p.warn("%v; using the default", wrong)
			limit, _ = agents.PatienceTime.Duration("")
		}
		why := p.off(ctx, node, limit)
		if why == nil {
			return exitOK
		}
		return p.fail(fmt.Errorf("%s is passed to the next fencing level, which cuts its power: %w", node, why))
	case wrong != nil:
		return p.fail(wrong)
	case action == "validate-all":
		return exitOK
	case action == "monitor", action == "list", action == "list-status", action == "status":
		return p.list(ctx, action)
	case action == "on":
		return p.fail(errors.New("on: unsupported action: this device does not control power"))
	}
	return p.fail(fmt.Errorf("unknown action %q", r.action))
}

func (p *Patience) list(ctx context.Context, action string) int {
	hosts, err := p.hosts(ctx)
	if err != nil {
		return p.fail(err)
	}
	return p.printHosts(slices.Sorted(maps.Keys(hosts)), action)
}

func (p *Patience) hosts(ctx context.Context) (remotes, error) {
	text, err := p.CIB(ctx)
	if err != nil {
		return nil, err
	}
	hosts, err := parseRemotes(text)
	if err != nil {
		return nil, err
	}
	records, err := p.Records(ctx)
	for _, r := range records {
		if r.Err != nil || r.Phase != record.Returning {
			hosts.keepOff(r.NodeName(), "it was fenced, and is not back in service")
		}
	}
	return hosts, err
}

// off returns nil if the host answers, and otherwise why its power is to be cut.
func (p *Patience) off(ctx context.Context, node string, limit time.Duration) error {
	began := time.Now()
	hosts, err := p.hosts(ctx)
	if err != nil {
		return err
	}
	if err := hosts.refusal(node); err != nil {
		return err
	}
	failure := hosts.noticed(node, began)
	if !failure.ofNetwork() {
		failure = hosts.failureOf(node, p.silent(ctx, hosts.connected(), node), limit, began)
	}
	if !failure.ofNetwork() {
		return fmt.Errorf("unreachable hosts: %d; a network failure is assumed only with %d or more",
			len(failure.hosts), manySilent)
	}
	if err := p.wish(ctx, node); err != nil {
		return err
	}
	until := began.Add(failure.left(limit, began))
	fmt.Fprintf(p.Stderr, "%s became unreachable together with %d other hosts. It is probed until %s, "+
		"and keeps its power until then\n",
		node, len(failure.hosts)-1, until.UTC().Format(time.RFC3339))
	note := Asking{Hosts: len(failure.hosts), Since: failure.since, Until: until}
	noted := p.note(ctx, node, note.String())
	err = p.ask(ctx, node, until, wishEvery+time.Duration(len(failure.hosts))*wishMore)
	<-noted
	<-p.note(ctx, node, "")
	if err == nil {
		fmt.Fprintf(p.Stderr, "%s is reachable again after %v: it keeps its power and its instances\n",
			node, time.Since(began).Round(time.Second))
	}
	return err
}

// silent names those of the nodes, except but, that do not answer.
func (p *Patience) silent(ctx context.Context, nodes []string, but string) (silent []string) {
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(asksAtOnce)
	for _, node := range nodes {
		if node == but {
			continue
		}
		asking.Go(func() error {
			answer, err := p.Answer(ctx, node)
			if err == nil && answer == cluster.Unreachable || errors.Is(err, cluster.ErrUnresolved) {
				mu.Lock()
				defer mu.Unlock()
				silent = append(silent, node)
			}
			return nil
		})
	}
	_ = asking.Wait() // each gives nil
	return silent
}

// note calls Note in the background, because `status` must hold
// nothing up. The channel is closed when Note has returned.
func (p *Patience) note(ctx context.Context, node, text string) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := p.Note(ctx, node, text); err != nil {
			p.warn("publish the grace period for 'nova-evac status': %v", err)
		}
	}()
	return done
}

// ask asks a host until the host answers or the time is over. After
// each pause of look it checks whether somebody wants the host off.
func (p *Patience) ask(ctx context.Context, node string, until time.Time, look time.Duration) error {
	tick := time.NewTicker(askEvery)
	defer tick.Stop()
	looked := time.Now()
	for asked := 1; ; asked++ {
		answer, err := p.Answer(ctx, node)
		if errors.Is(err, cluster.ErrUnresolved) { // the name server may be behind the same switch
			answer, err = cluster.Unreachable, nil
		}
		switch {
		case err != nil:
			return err
		case answer == cluster.Connectable:
			return p.wish(ctx, node) // somebody may want the host off since the last check
		case answer == cluster.Reachable:
			return errors.New("it refuses connections, as a booting machine does, so its instances are off")
		case answer == cluster.NotProbed:
			return errors.New("the cluster has no address for it")
		case asked >= asksLeast && !time.Now().Before(until):
			return errors.New("it did not respond within the grace period")
		}
		if time.Since(looked) >= look {
			if err := p.wish(ctx, node); err != nil {
				return err
			}
			looked = time.Now()
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.New("interrupted")
		}
	}
}

// wish gives an error if somebody wants the host off, whatever the host answers, or if nobody
// can tell. If a host that has to be off kept its power, its instances would run twice.
func (p *Patience) wish(ctx context.Context, node string) error {
	by, err := p.Wanted(ctx, node)
	if err != nil {
		return err
	}
	if by != "" {
		return fmt.Errorf("%s requested its fencing", by)
	}
	hosts, err := p.hosts(ctx)
	if err != nil {
		return err
	}
	return hosts.refusal(node)
}
