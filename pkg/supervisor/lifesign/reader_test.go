package lifesign

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

const source = "a"

// monitor is a neighbour's. It answers after its delay.
type monitor struct {
	delay time.Duration
	err   error
	mark  func() time.Time
}

var (
	seesWrites = monitor{delay: 100 * time.Millisecond, mark: time.Now}
	seesCrash  = monitor{delay: 100 * time.Millisecond, mark: func() time.Time { return time.Unix(1, 0) }}
	lacksMount = monitor{delay: 100 * time.Millisecond, mark: func() time.Time { return time.Time{} }}
	isSilent   = monitor{delay: 2 * time.Second, err: instancemonitor.ErrSilent}
	refuses    = monitor{err: instancemonitor.ErrRefused}
	hangs      = monitor{delay: instancemonitor.LookTimeout, err: instancemonitor.ErrStorageHangs}
)

// fixture has the source's neighbours b, c and so on.
type fixture struct {
	instancemonitor.Monitors
	*Reader
	neighbours []monitor
	knownErr   error

	mu    sync.Mutex
	site  Site
	asked []string
}

func (f *fixture) start(t *testing.T) *fixture {
	group := []string{source}
	for n := range f.neighbours {
		group = append(group, string(rune('b'+n)))
	}
	f.Reader = New(Options{
		Monitors: f, Now: time.Now,
		Known: func(context.Context) (disks.Known, error) { return disks.KnownOf(group), f.knownErr },
		Site: func() Site {
			f.mu.Lock()
			defer f.mu.Unlock()
			return f.site
		},
	})
	go f.Run(t.Context())
	return f
}

func (f *fixture) Disks(
	ctx context.Context, host string, _ instancemonitor.DiskQuestion,
) (instancemonitor.DiskAnswer, error) {
	f.mu.Lock()
	f.asked = append(f.asked, host)
	f.mu.Unlock()
	m := f.neighbours[host[0]-'b']
	select {
	case <-time.After(m.delay):
	case <-ctx.Done():
		return instancemonitor.DiskAnswer{}, ctx.Err()
	}
	if m.err != nil {
		return instancemonitor.DiskAnswer{}, m.err
	}
	mark := m.mark()
	return instancemonitor.DiskAnswer{Mark: mark, MarkInSilence: time.Since(mark) < time.Second}, nil
}

// during lets some time pass at a site, and returns the neighbours that were asked.
func (f *fixture) during(length time.Duration, site Site) []string {
	f.mu.Lock()
	f.site, f.asked = site, nil
	f.mu.Unlock()
	time.Sleep(length)
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.asked)
}

func TestReaderHoldsAnEvacuationUntilItsFirstReading(t *testing.T) {
	for _, c := range []struct {
		name       string
		neighbours []monitor
		knownErr   error
		after      time.Duration
		want       Verdict
	}{
		{"no storage is shared", nil, nil, 0, NoObjection},
		{"the groups cannot be read", nil, errors.New("no CIB"), answerTimeout, NoObjection},
		{"the host has crashed", []monitor{seesCrash, hangs}, nil, seesCrash.delay, NoObjection},
		{"the host writes", []monitor{seesWrites}, nil, seesWrites.delay, MayWrite},
		{"a neighbour is silent", []monitor{isSilent, seesWrites}, nil, headStart + seesWrites.delay, MayWrite},
		{"a neighbour lacks its mount", []monitor{lacksMount, seesWrites}, nil, 2 * seesWrites.delay, MayWrite},
		{"no monitor runs", []monitor{refuses, refuses}, nil, 0, NoObjection},
		{"all are silent", []monitor{isSilent, isSilent}, nil, headStart + isSilent.delay, NoObjection},
		{"the storage hangs", []monitor{hangs, refuses}, nil, answerTimeout, NoObjection},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, began := (&fixture{neighbours: c.neighbours, knownErr: c.knownErr}).start(t), time.Now()
				f.Follow(t.Context(), source)
				ctx, cancel := context.WithTimeout(t.Context(), answerTimeout)
				defer cancel()
				f.AwaitReading(ctx, source)
				if got, after := f.Verdict(source, Fenced), time.Since(began); got != c.want || after != c.after {
					t.Errorf("got the verdict %d after %v, want %d after %v", got, after, c.want, c.after)
				}
			})
		})
	}
}

func TestReaderCountsOnlyTheAdvancesOfThePresentClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := (&fixture{neighbours: []monitor{isSilent, seesWrites}}).start(t)
		first, end := context.WithCancel(t.Context())
		f.Follow(first, source)
		if asked := f.during(6*time.Second, Site{}); !slices.Equal(asked, []string{"b", "c", "c", "c"}) {
			t.Errorf("asked %v, want to stay with the neighbour that answers", asked)
		}
		f.Follow(first, source)
		if got := f.Verdict(source, Fenced); got != Writes {
			t.Errorf("got the verdict %d, want Writes", got)
		}
		end()
		f.Follow(t.Context(), source)
		if got := f.Verdict(source, Fenced); got != MayWrite {
			t.Errorf("after another fencing: got the verdict %d, want MayWrite", got)
		}
	})
}

func TestReaderTakesTheAnswersAboutDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := (&fixture{neighbours: []monitor{hangs}}).start(t)
		f.Follow(t.Context(), source)
		f.Note(source, instancemonitor.DiskAnswer{Mark: time.Now(), MarkInSilence: true})
		f.AwaitReading(t.Context(), source)
		if got := f.Verdict(source, Fenced); got != MayWrite {
			t.Errorf("got the verdict %d, want MayWrite", got)
		}
	})
}

func TestReaderWatchesAHostOnlyWhileItIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := (&fixture{neighbours: []monitor{seesWrites}}).start(t)
		connected, cutOff := Site{Connected: []string{source}}, Site{Silent: []string{source}}
		if asked := f.during(time.Minute, connected); len(asked) > 0 {
			t.Errorf("asked %v about a connected host", asked)
		}
		if f.during(3*usualPause, cutOff); !f.LastWrites()[source].IsCurrent {
			t.Error("a silent host that writes is not reported")
		}
		if f.during(2*usualPause, connected); len(f.LastWrites()) > 0 {
			t.Errorf("got %v after the silence", f.LastWrites())
		}
	})
}

func TestReaderRestsOnceAMarkHasStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, site := (&fixture{neighbours: []monitor{seesCrash}}).start(t), Site{Silent: []string{source}}
		f.during(2*ordinaryStandstill, site)
		if asked := f.during(time.Hour, site); len(asked) > int(time.Hour/restPause) {
			t.Errorf("got %d questions in an hour", len(asked))
		}
	})
}

func TestNeighboursAreOrderedByTheirPromise(t *testing.T) {
	saw := func(second int) disks.Report {
		return disks.Report{Marks: instancemonitor.Marks{Seen: map[string]time.Time{source: at(second)}}}
	}
	site := Site{
		Reports:  disks.Reports{"copy": saw(-9000), "fresh": saw(0), "dead": {Err: instancemonitor.ErrSilent}},
		Services: []nova.Service{{Host: "up", Up: true}, {Host: "dead"}},
	}
	group := []string{source, "copy", "dead", "fresh", "last", "up"}
	for n := range maxAsked {
		group = append(group, fmt.Sprint("other-", n))
	}
	want := []string{"last", "fresh", "copy", "up", "dead", "other-0", "other-1", "other-2"}
	if got := site.neighbours(source, disks.KnownOf(group), "last"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The claim of a record under the host's other name ends as soon as it finds the first.
func TestADuplicateRecordEndsNoReading(t *testing.T) {
	r := New(Options{Now: time.Now})
	duplicate, end := context.WithCancel(t.Context())
	r.Follow(t.Context(), "compute-1")
	r.Follow(duplicate, "compute-1")
	end()
	r.Note("compute-1", instancemonitor.DiskAnswer{Mark: time.Unix(1, 0)})
	if got := r.Verdict("compute-1", Fenced); got != NoObjection {
		t.Errorf("got the verdict %v, want no objection", got)
	}
}
