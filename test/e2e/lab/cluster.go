package lab

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/test/support/suite"
)

// Controllers are the names of the full members of the cluster.
var Controllers = []string{"ctl1", "ctl2", "ctl3"}

// Node is a node's state as the cluster sees it.
type Node struct {
	Name    string `xml:"name,attr"`
	Type    string `xml:"type,attr"` // member or remote
	Online  bool   `xml:"online,attr"`
	Unclean bool   `xml:"unclean,attr"` // to be fenced
	Pending bool   `xml:"pending,attr"` // joining
}

func (n Node) String() string {
	s := "offline"
	if n.Online {
		s = "online"
	}
	if n.Unclean {
		s += ", unclean"
	}
	if n.Pending {
		s += ", pending"
	}
	return n.Name + " is " + s
}

// State is the state of all nodes by name, as a controller with quorum sees it.
func (l *Lab) State(ctx context.Context) (map[string]Node, error) {
	type answer struct {
		nodes map[string]Node
		err   error
	}
	// Each answer costs the cluster time. So the controllers are asked one by one, and the
	// next one if none answers within a second.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers, left := make(chan answer, len(Controllers)), Controllers
	var errs []error
	for len(errs) < len(Controllers) {
		var late <-chan time.Time
		if len(left) > 0 {
			ctl := left[0]
			left, late = left[1:], time.After(time.Second)
			go func() {
				nodes, err := l.stateFrom(ctx, ctl)
				answers <- answer{nodes, err}
			}()
		}
		select {
		case a := <-answers:
			if a.err == nil {
				return a.nodes, nil
			}
			errs = append(errs, a.err)
		case <-late:
		}
	}
	return nil, fmt.Errorf("no controller with quorum answers: %w", errors.Join(errs...))
}

// stateFrom returns a controller's view, if the controller has quorum: a member that is cut off is wrong about the
// others.
func (l *Lab) stateFrom(ctx context.Context, ctl string) (map[string]Node, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	out, err := l.Exec(ctx, ctl, "crm_mon", "-1", "--output-as=xml")
	if err != nil {
		return nil, err
	}
	var view struct {
		DC struct {
			Present bool `xml:"present,attr"`
			Quorum  bool `xml:"with_quorum,attr"`
		} `xml:"summary>current_dc"`
		Nodes []Node `xml:"nodes>node"`
	}
	if err := xml.Unmarshal([]byte(out), &view); err != nil {
		return nil, fmt.Errorf("%s: reading crm_mon: %w", ctl, err)
	}
	if !view.DC.Present || !view.DC.Quorum {
		return nil, fmt.Errorf("%s has no DC or no quorum", ctl)
	}
	nodes := map[string]Node{}
	for _, n := range view.Nodes {
		nodes[n.Name] = n
	}
	return nodes, nil
}

// WaitOnline waits until these nodes are online, joined and clean; with no names, until all nodes of the lab are. A
// remote node can be online only after a configuration that has it was loaded.
func (l *Lab) WaitOnline(ctx context.Context, nodes ...string) error {
	return l.waitNodes(ctx, "to be online", nodes, func(n Node) bool { return n.Online && !n.Unclean && !n.Pending })
}

// WaitFenced waits until these nodes are offline and clean: the cluster is sure that they
// are off. With no names it waits for all nodes of the lab.
func (l *Lab) WaitFenced(ctx context.Context, nodes ...string) error {
	return l.waitNodes(ctx, "to be fenced", nodes, func(n Node) bool { return !n.Online && !n.Unclean && !n.Pending })
}

func (l *Lab) waitNodes(ctx context.Context, what string, nodes []string, is func(Node) bool) error {
	if len(nodes) == 0 {
		var err error
		if nodes, err = l.Nodes(); err != nil {
			return err
		}
	}
	return Wait(ctx, 2*time.Minute, strings.Join(nodes, ", ")+" "+what, func(ctx context.Context) error {
		state, err := l.State(ctx)
		if err != nil {
			return err
		}
		var not []string
		for _, name := range nodes {
			if n, known := state[name]; !known {
				not = append(not, name+" is unknown to the cluster")
			} else if !is(n) {
				not = append(not, n.String())
			}
		}
		if not != nil {
			return errors.New(strings.Join(not, "; "))
		}
		return nil
	})
}

// Deadline begins a wait, and returns a function that reports whether its limit is over. The limit is what is enough on
// a machine of two cores that does nothing else. Time in which the machine has other work hardly counts (see idleTime).
func Deadline(limit time.Duration) func() bool {
	start, began := time.Now(), stalled()
	return func() bool { return idleTime(time.Since(start), stalled()-began) > limit }
}

// withDeadline returns a context that ends when a limit is over, as [Deadline] defines it, but without any time to
// spare.
func withDeadline(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	over := Deadline(limit / safetyFactor)
	go func() {
		look := time.NewTicker(time.Second)
		defer look.Stop()
		for !over() {
			select {
			case <-look.C:
			case <-ctx.Done():
				return
			}
		}
		cancel(fmt.Errorf("not done after %v and all that the machine had to do besides", limit))
	}()
	return ctx, func() { cancel(nil) }
}

// ErrNever is what a check wraps to end a [Wait] at once.
var ErrNever = errors.New("it can no longer come")

// Wait calls check again and again until it returns nil or [ErrNever], or the context ends, or the
// limit is over, as [Deadline] defines it. The error of check says what is seen instead of what is waited
// for; the last one is part of Wait's error.
func Wait(ctx context.Context, limit time.Duration, what string, check func(context.Context) error) error {
	start, over := time.Now(), Deadline(limit)
	changed := start // when check last returned another error
	ctx, cancel := context.WithTimeout(ctx, maxSlowdown*limit)
	defer cancel()
	var last error
	for {
		asked := time.Now()
		err := check(ctx)
		if err == nil {
			return nil
		}
		if errors.Is(err, ErrNever) {
			return fmt.Errorf("waited %s for %s: %w", time.Since(start).Round(100*time.Millisecond), what, err)
		}
		if last == nil || err.Error() != last.Error() {
			changed = time.Now()
		}
		// Each poll takes time from the work that is waited for. So the longer nothing changes, the rarer the polls.
		pause := min(max(200*time.Millisecond, 3*time.Since(asked), time.Since(changed)/8), 2*time.Second)
		// An answer that the end of the wait cut off says nothing.
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if over() {
			return fmt.Errorf("waited %s for %s, longer than %s and all that the machine had to do besides; last seen: %w",
				time.Since(start).Round(100*time.Millisecond), what, limit, last)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("waited %s for %s (%w); last seen: %w",
				time.Since(start).Round(100*time.Millisecond), what, ctx.Err(), last)
		}
	}
}

// maxSlowdown is how many times longer all may take on a machine that does much other work.
const maxSlowdown = 10

// idleTime returns how much of a wait counts. While processes wait for a processor, everything takes longer, and nobody
// knows by how much: that time counts for a tenth. The rest counts for a third, so that there is time to spare.
func idleTime(took, stalled time.Duration) time.Duration {
	stalled = min(max(stalled, 0), took)
	return (took-stalled)/safetyFactor + stalled/maxSlowdown
}

// safetyFactor is how many times longer than on a quiet machine all may take in any case.
const safetyFactor = 3

// stalled returns for how long processes of this machine have waited for a processor since
// it was started; 0 if the kernel does not tell.
func stalled() time.Duration {
	text, err := os.ReadFile("/proc/pressure/cpu")
	if err != nil {
		return 0
	}
	return pressure(string(text))
}

// pressure reads the total of the line "some" of a file of /proc/pressure.
func pressure(text string) time.Duration {
	for line := range strings.Lines(text) {
		_, total, found := strings.Cut(line, "total=")
		if n, err := strconv.ParseInt(strings.TrimSpace(total), 10, 64); found && err == nil &&
			strings.HasPrefix(line, "some ") {
			return time.Duration(n) * time.Microsecond
		}
	}
	return 0
}

// RequireRoot ends the test unless labs are enabled and root runs it. A test calls it before it builds, installs or
// starts anything.
func RequireRoot(t testing.TB) {
	t.Helper()
	suite.Invasive(t)
	if os.Geteuid() != 0 {
		suite.Lacks(t, "root")
	}
}

// Nodes are the names of all nodes, on or off.
func (l *Lab) Nodes() ([]string, error) {
	entries, err := os.ReadDir(filepath.Join("/tmp/nova-evac-lab-"+l.name, "nodes"))
	if err != nil {
		return nil, fmt.Errorf("listing the nodes of lab %s: %w", l.name, err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, nil
}

// LoadConfig loads a crmsh configuration into the cluster, in addition to what it has,
// and waits until everything in it runs and the remote nodes are online. @NET@ and
// @AUTH_URL@ in it are replaced.
func (l *Lab) LoadConfig(ctx context.Context, file string) error {
	path, err := filepath.Abs(file)
	if err != nil {
		return fmt.Errorf("loading %s: %w", file, err)
	}
	_, err = l.run(ctx, longTimeout, unix.SIGTERM, "load.sh", path)
	return err
}
