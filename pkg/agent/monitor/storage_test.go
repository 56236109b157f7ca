package monitor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

const lookTime = 300 * time.Millisecond

// fakeStorage stands in for compute.look. It has a disk of each instance, and each look takes lookTime.
type fakeStorage struct {
	*StorageWatch
	hasStarted atomic.Bool
	mu         sync.Mutex
	err        error
	// delay is added to the looks that answer questions.
	delay                 time.Duration
	hangs                 func(lookRequest) bool
	children, maxChildren int
	writes                []lookRequest
}

func watchFakeStorage(t *testing.T, hangs func(lookRequest) bool) *fakeStorage {
	s := &fakeStorage{hangs: hangs}
	logger, _ := test.NewNullLogger()
	s.StorageWatch = newStorageWatch(s.look, func() bool { return s.hasStarted.Swap(false) },
		func(view) error { return nil }, logrus.NewEntry(logger))
	var running sync.WaitGroup
	running.Go(func() { s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return s
}

func never(lookRequest) bool { return false }

func (s *fakeStorage) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *fakeStorage) look(ctx context.Context, limit time.Duration, r lookRequest) (v view, err error) {
	takes := lookTime
	s.locked(func() {
		s.children++
		s.maxChildren, err = max(s.maxChildren, s.children), s.err
		if r.Write != 0 {
			s.writes = append(s.writes, r)
		} else {
			takes += s.delay
		}
	})
	defer s.locked(func() { s.children-- })
	if s.hangs(r) {
		<-ctx.Done()
	}
	time.Sleep(min(takes, limit))
	if takes > limit {
		return view{}, errTimeout
	}
	return view{Storage: protocol.Storage{Host: "compute-1", Kind: protocol.Files, Name: "/srv"},
		isFound: setOf(r.Instances),
		marks:   map[string]time.Time{"compute-1": time.Unix(r.Write, 0)}}, err
}

// askForRack puts the questions of three supervisors about 40 hosts, and returns the first error.
func (s *fakeStorage) askForRack(t *testing.T) error {
	errs := make([]error, 120)
	var questions sync.WaitGroup
	for n := range errs {
		questions.Go(func() {
			q := protocol.DiskQuestion{Source: fmt.Sprint("compute-", n/3), Instances: []string{instance(n / 3)}}
			var answer protocol.DiskAnswer
			answer, errs[n] = s.Answer(t.Context(), q)
			if errs[n] == nil && !slices.Equal(answer.Found, q.Instances) {
				t.Errorf("found: got %v, want %v", answer.Found, q.Instances)
			}
		})
	}
	questions.Wait()
	return errors.Join(slices.Compact(errs)...)
}

func TestARacksQuestionsAreAnsweredWhileTheMarkHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := watchFakeStorage(t, func(r lookRequest) bool { return r.Write != 0 }), time.Now()
		var supervisors sync.WaitGroup
		supervisors.Go(func() { _, _ = s.Answer(t.Context(), protocol.DiskQuestion{}) })
		synctest.Wait() // the others arrive during that look
		if err := s.askForRack(t); err != nil || time.Since(began) != 2*lookTime {
			t.Errorf("got %v after %v, want answers from the second look", err, time.Since(began))
		}
		supervisors.Wait()
	})
}

func TestAStorageThatTakesItsMarkInTimeAnswersEachQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := watchFakeStorage(t, never)
		s.locked(func() { s.delay = lookTimeout - 2*lookTime })
		var supervisors sync.WaitGroup
		supervisors.Go(func() { must(t, s.askForRack(t)) })
		time.Sleep(lookTime) // another's look has just begun
		must(t, s.askForRack(t))
		supervisors.Wait()
		must(t, s.askForRack(t))
	})
}

func TestAStorageThatHangsHoldsTwoChildren(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		s := watchFakeStorage(t, func(lookRequest) bool { return time.Since(start) > time.Second })
		time.Sleep(2 * time.Second)
		for range 20 {
			began := time.Now()
			if err := s.askForRack(t); !errors.Is(err, errTimeout) || time.Since(began) > questionTimeout {
				t.Fatalf("got %v after %v", err, time.Since(began))
			}
		}
		if got := s.Marks(); got.Error != errTimeout.Error() || !got.Written.Equal(start) || s.maxChildren != 2 {
			t.Errorf("got %+v, and %d children", got, s.maxChildren)
		}
	})
}

func TestTheMarkIsWrittenEveryMinuteAndSoonAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := watchFakeStorage(t, never), time.Now()
		expect := func(at time.Duration, wantError string, written time.Duration) {
			t.Helper()
			time.Sleep(time.Until(start.Add(at)))
			got := s.Marks()
			if got.Error != wantError || got.Written.Sub(start) != written || got.Host != "compute-1" {
				t.Errorf("after %v: got %+v, want %q and the mark of %v", at, got, wantError, written)
			}
		}
		expect(time.Second, "", 0)
		expect(61*time.Second, "", time.Minute)
		s.locked(func() { s.err = errors.New("nova-compute does not run") })
		expect(125*time.Second, "nova-compute does not run", time.Minute)
		_, err := s.Answer(t.Context(), protocol.DiskQuestion{})
		expectError(t, err, "does not run")
		s.locked(func() { s.err = nil })
		expect(135*time.Second, "", 130*time.Second)
	})
}

func TestANewNovaComputeIsLookedAtWithinSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := watchFakeStorage(t, never)
		time.Sleep(5 * time.Second)
		started := time.Now()
		s.hasStarted.Store(true)
		time.Sleep(startCheckInterval + lookTime)
		if got := s.Marks().Written; got.Before(started) {
			t.Errorf("the last mark is from %v before the start", started.Sub(got))
		}
	})
}

func TestARetiredHostsMarkIsDeletedAtOnceAndOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := watchFakeStorage(t, never)
		time.Sleep(time.Second)
		_, err := s.Answer(t.Context(), protocol.DiskQuestion{Retired: []string{"compute-9"}})
		must(t, err)
		time.Sleep(protocol.MarkInterval + time.Second)
		var got []string
		s.locked(func() {
			for _, w := range s.writes {
				got = append(got, w.Retired...)
			}
			if len(s.writes) != 3 || !slices.Equal(got, []string{"compute-9"}) {
				t.Errorf("writes: got %+v", s.writes)
			}
		})
	})
}

func TestAMalformedQuestionReachesNoChild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := watchFakeStorage(t, never)
		for _, q := range []protocol.DiskQuestion{
			{Source: "../compute-2"}, {Source: "compute-2\n"}, {Instances: []string{instance(1)}},
			{Source: "compute-2", Instances: []string{"../" + instance(1)}}, {Retired: []string{""}},
		} {
			_, err := s.Answer(t.Context(), q)
			expectError(t, err, "the question has")
		}
	})
}

func TestMarksAreFrequentInASilenceAndSaySo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := watchFakeStorage(t, never)
		writesIn := func(period time.Duration) (ordinary, silent int) {
			s.locked(func() { s.writes = nil })
			time.Sleep(period)
			s.locked(func() {
				silent = len(slices.DeleteFunc(slices.Clone(s.writes), func(r lookRequest) bool { return !r.InSilence }))
				ordinary = len(s.writes) - silent
			})
			return ordinary, silent
		}
		time.Sleep(time.Second)
		for _, step := range []struct {
			name             string
			begin            func()
			period           time.Duration
			ordinary, silent int
		}{
			{"a silence", func() { s.OnSilence(true) }, protocol.LongSilence - time.Second, 0, 300},
			{"a long silence", func() {}, time.Minute, 0, 6},
			{"its end", func() { s.OnSilence(false) }, time.Second, 1, 0},
			{"afterwards", func() {}, 2 * time.Minute, 2, 0},
		} {
			time.AfterFunc(time.Millisecond, step.begin)
			if ordinary, silent := writesIn(step.period); ordinary != step.ordinary || silent != step.silent {
				t.Errorf("%s: got %d ordinary marks and %d in a silence, want %d and %d", step.name, ordinary, silent,
					step.ordinary, step.silent)
			}
		}
	})
}
