package warnings

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// seenFile is the file in the state_dir that has seen.failures. Like the journal, it lasts until the machine reboots.
const seenFile = "failures.json"

// failure is the last failure of a machine.
type failure struct {
	At time.Time `json:"at"`
	// IsDown is true for a controller that has not joined the cluster since.
	IsDown bool `json:"down,omitempty"`
	// HasBooted is that of status.Failure.
	HasBooted bool `json:"booted,omitempty"`
	// IsExcused is true if the machine was disarmed or in maintenance, so that an operator may have switched it off.
	IsExcused bool `json:"excused,omitempty"`
}

// seen has the failures that this machine's supervisors have seen. Each takes evidence: a record whose host has failed,
// or a controller that the cluster has to fence. A machine that leaves cleanly gives none.
type seen struct {
	path    string
	period  time.Duration
	windows func(context.Context) ([]record.Disarmed, error)
	now     func() time.Time

	// failures are by the name in Nova, that of a controller, or record.AllHosts. saved is the content of the file.
	failures, saved map[string]failure
	// liveAt is the last round in which each controller was online.
	liveAt map[string]time.Time
	// fencedAt has the last fencing of each controller, as of the last round.
	fencedAt map[string]time.Time
}

func newSeen(o Options) seen {
	return seen{
		path: filepath.Join(o.StateDir, seenFile), period: period(o.Flapping.Within), windows: o.Windows, now: o.Now,
		failures: map[string]failure{}, liveAt: map[string]time.Time{}, fencedAt: map[string]time.Time{},
	}
}

// load reads the failures of this machine's earlier supervisors.
func (s *seen) load() error {
	text, err := safefile.ReadOwned(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &s.saved); err != nil {
		return fmt.Errorf("read %s: %w", s.path, err)
	}
	maps.Copy(s.failures, s.saved)
	return nil
}

func (s *seen) save() error {
	if maps.Equal(s.failures, s.saved) {
		return nil
	}
	text, err := json.Marshal(s.failures)
	if err == nil {
		err = safefile.Replace(s.path, nil, string(text))
	}
	if err == nil {
		s.saved = maps.Clone(s.failures)
	}
	return err
}

// observe notes the failures that the site shows, and forgets the old ones.
func (s *seen) observe(ctx context.Context, site Site) error {
	s.noteColdStart(site)
	err := errors.Join(s.noteRecords(ctx, site), s.noteControllers(ctx, site))
	maps.DeleteFunc(s.failures, func(_ string, f failure) bool { return !f.IsDown && s.now().Sub(f.At) > s.period })
	return errors.Join(err, s.save())
}

func (s *seen) noteRecords(ctx context.Context, site Site) error {
	for _, r := range site.Records {
		// Without a witness, only the first owner judges a fencing's cause, and the guard keeps a host from getting one.
		isHeldUnjudged := r.Hold == record.HeldByGuard && !r.HasCause()
		hasFailed := r.IsFailure() || isHeldUnjudged
		if r.Err != nil || !hasFailed || s.now().Sub(r.Since) > s.period {
			continue
		}
		m := site.Directory.Of(r.Record)
		if m.State != hostname.Unique { // status lists the record until Nova knows its host
			continue
		}
		host := m.Service.Host
		if s.failures[host].At.Unix() == r.Since.Unix() {
			continue
		}
		if err := s.add(ctx, r.Record, host, failure{At: r.Since, HasBooted: r.IsReboot()}); err != nil {
			return err
		}
	}
	return nil
}

// noteColdStart notes one failure of record.AllHosts for all the hosts that have gone down with the cluster.
func (s *seen) noteColdStart(site Site) {
	for _, r := range site.Records {
		isLate := r.Late && !r.ShutDown && !r.IsKnownToRun() && site.Controllers != nil
		hasFailed := r.BootCause == record.ClusterFailed || isLate && !site.Departures.Has(r.NodeName())
		isAnother := r.Since.Sub(s.failures[record.AllHosts].At) > history.RecentBoot
		if r.Err == nil && hasFailed && isAnother {
			s.failures[record.AllHosts] = failure{At: r.Since}
		}
	}
}

// add notes a new failure. r has the machine's names in the cluster.
func (s *seen) add(ctx context.Context, r record.Record, host string, f failure) error {
	windows, err := s.windows(ctx)
	if err != nil {
		return err
	}
	_, f.IsExcused = hostname.Disarmed(record.WithoutTrial(windows), r, host)
	s.failures[host] = f
	return nil
}

// noteControllers counts only a controller that it has seen online: at its own start, the cluster also fences those
// that are merely late.
func (s *seen) noteControllers(ctx context.Context, site Site) error {
	if site.Controllers == nil {
		return nil
	}
	fencedAt := maps.Clone(s.fencedAt)
	for _, f := range site.Fencings {
		if s.now().Sub(f.At) < record.MaxClockSkew { // a member that joins may bring older history along
			fencedAt[f.Names[0]] = timing.Later(f.At, fencedAt[f.Names[0]])
		}
	}
	for name, node := range site.Controllers {
		isNewlyFenced := fencedAt[name].After(s.fencedAt[name])
		wasOnline := !s.liveAt[name].IsZero()
		if (node.Unclean || isNewlyFenced) && wasOnline && !s.failures[name].IsDown {
			if err := s.add(ctx, record.Record{Host: name}, name, failure{At: s.now(), IsDown: true}); err != nil {
				return err
			}
		} else if node.Live() { // not in the round of its fencing, when the view may be older than the history
			s.liveAt[name] = s.now()
		}
	}
	s.fencedAt = fencedAt
	for name, f := range s.failures {
		_, isMember := site.Controllers[name]
		if f.IsDown && (!isMember || s.liveAt[name].After(f.At)) {
			f.IsDown = false
			s.failures[name] = f
		}
	}
	return nil
}

// past returns the last failure of each machine.
func (s *seen) past() status.Past {
	past := status.Past{Seen: map[string]time.Time{}, Booted: map[string]bool{}}
	for name, f := range s.failures {
		if !f.IsExcused {
			past.Seen[name], past.Booted[name] = f.At, f.HasBooted
		}
	}
	return past
}

// absentControllers returns the controllers that have failed and are not back, and the other ones that are offline.
func (s *seen) absentControllers(controllers map[string]cluster.Node) (dead, offline []string) {
	for _, name := range slices.Sorted(maps.Keys(s.failures)) {
		if f := s.failures[name]; f.IsDown && !f.IsExcused {
			dead = append(dead, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(controllers)) {
		if !controllers[name].Online && !slices.Contains(dead, name) {
			offline = append(offline, name)
		}
	}
	return dead, offline
}
