package sharing

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// site has hosts with one letter as their names. Each has three instances: one on a disk, and two on volumes.
type site struct {
	*testing.T
	cib store.Memory
	now time.Time
	// listed are the hosts in Nova, recorded those with a record, and lacking those that do not find their disks.
	listed, recorded, lacking string
	hasNoQuorum               bool
	reads                     int
}

func newSite(t *testing.T) *site { return &site{T: t, now: time.Now(), listed: "abcd"} }

func (s *site) SharingValue(ctx context.Context) (string, error) {
	s.reads++
	return s.cib.SharingValue(ctx)
}

func (s *site) ReplaceSharing(ctx context.Context, old, value string) error {
	return s.cib.ReplaceSharing(ctx, old, value)
}

func (s *site) Servers(context.Context, string) ([]nova.Server, error) {
	return []nova.Server{{ID: "disk", FromImage: true}, {ID: "volume"},
		{ID: "volume from an image", FromImage: true, Volumes: []string{"v"}}}, nil
}

func (s *site) RootOnVolume(context.Context, nova.Server) (bool, error) { return true, nil }

// supervisor is a Keeper with what it hears.
type supervisor struct {
	*Keeper
	// hears has a word for each host that it asks: "ab" is a, which finds the mark of b, and "a!" a silent one.
	hears string
}

func (s *site) start(hears string) *supervisor {
	log := logrus.New()
	log.SetOutput(io.Discard)
	p := &supervisor{hears: hears}
	p.Keeper = &Keeper{
		Store: s, Changes: func() uint64 { return uint64(s.cib.Changes()) }, Nova: s,
		Site: func() Site { return s.heard(p.hears) },
		Monitors: &novasim.Monitors{OnDisks: func(_ context.Context, host string, _ instancemonitor.DiskQuestion,
		) (instancemonitor.DiskAnswer, error) {
			if strings.Contains(s.lacking, host) {
				return instancemonitor.DiskAnswer{Host: host}, nil
			}
			return instancemonitor.DiskAnswer{Host: host, Found: []string{"disk"}}, nil
		}},
		EnsureQuorum: func(context.Context) error {
			if s.hasNoQuorum {
				return errors.New("no quorum")
			}
			return nil
		},
		Now: func() time.Time { return s.now }, Log: logrus.NewEntry(log),
	}
	return p
}

func (s *site) heard(words string) Site {
	heard := Site{Reports: disks.Reports{}}
	for word := range strings.FieldsSeq(words) {
		r := disks.Report{Answers: true, Marks: instancemonitor.Marks{Written: s.now, Seen: map[string]time.Time{}}}
		for _, writer := range word {
			r.Marks.Seen[string(writer)] = s.now
		}
		if strings.HasSuffix(word, "!") {
			r = disks.Report{Err: instancemonitor.ErrSilent}
		}
		heard.Reports[word[:1]] = r
	}
	for _, host := range s.listed {
		heard.Services = append(heard.Services, nova.Service{Host: string(host)})
	}
	for _, host := range s.recorded {
		heard.Records = append(heard.Records, record.Stored{Host: string(host)})
	}
	return heard
}

// run lets the supervisors work for a while.
func (s *site) run(d time.Duration, all ...*supervisor) {
	s.Helper()
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(roundInterval) {
		for _, p := range all {
			if err := p.Round(s.Context()); err != nil && !s.hasNoQuorum {
				s.Fatal(err)
			}
		}
	}
}

func (s *site) expectNote(want string) {
	s.Helper()
	if got, _ := s.cib.SharingValue(s.Context()); got != want {
		s.Errorf("the note: got %q, want %q", got, want)
	}
}

func TestOnlyEvidenceEndsWhatIsKnown(t *testing.T) {
	// Before, a and b have shared one storage, and c and d another one.
	for name, c := range map[string]struct {
		hears, listed, recorded, lacking string
		want                             string
	}{
		"nothing changes":                      {hears: "ab ba cd dc", want: "a,b;c,d"},
		"a peer is silent":                     {hears: "ab b! cd dc", want: "a,b;c,d"},
		"all are silent":                       {hears: "a! b! c! d!", want: "a,b;c,d"},
		"a host has lost its mount":            {hears: "a ba cd dc", want: "a,b;c,d"},
		"and its peer is silent":               {hears: "a b! cd dc", want: "a,b;c,d"},
		"both have lost their mounts":          {hears: "a b cd dc", lacking: "ab", want: "a,b;c,d"},
		"one has no disk left there":           {hears: "a b cd dc", lacking: "b", want: "b;c,d"},
		"both have local disks now":            {hears: "a b cd dc", want: "c,d"},
		"all have":                             {hears: "a b c d", want: ""},
		"a host has changed its storage":       {hears: "a bcd cbd dbc", want: "b,c,d"},
		"Nova has lost a host of the cluster":  {hears: "ab b! cd dc", listed: "acd", want: "a,b;c,d"},
		"Nova has lost all of them":            {hears: "a! b! c! d!", listed: "x", want: "a,b;c,d"},
		"a host has left only the cluster":     {hears: "ab cd dc", want: "a,b;c,d"},
		"a removed host has a record":          {hears: "ab cd dc", listed: "acd", recorded: "b", want: "a,b;c,d"},
		"the only peer is removed":             {hears: "ab cd dc", listed: "acd", want: "a;c,d"},
		"and its mark is deleted":              {hears: "a cd dc", listed: "acd", want: "c,d"},
		"the peer of a silent host is removed": {hears: "a! cd dc", listed: "acd", want: "a;c,d"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.run(roundInterval, s.start("ab ba cd dc"))
			s.expectNote("groups=a,b;c,d")
			if c.listed != "" {
				s.listed = c.listed
			}
			s.recorded, s.lacking = c.recorded, c.lacking
			p := s.start(c.hears)
			s.run(leaveTime, p)
			if known, _ := disks.Load(t.Context(), s); len(known.Hosts()) != 4 {
				t.Errorf("before the evidence has lasted, the note has only %v", known.Hosts())
			}
			s.run(5*leaveTime, p)
			s.expectNote("groups=" + c.want)
		})
	}
}

func TestEvidenceThatIsInterruptedStartsOver(t *testing.T) {
	s := newSite(t)
	p := s.start("ab ba")
	for _, p.hears = range slices.Repeat([]string{"ab ba", "a b", "a b!", "a b"}, 3) {
		s.run(leaveTime, p)
		s.expectNote("groups=a,b")
	}
}

func TestSupervisorsThatHearDifferentHostsWriteOnlyNews(t *testing.T) {
	s := newSite(t)
	all := []*supervisor{s.start("a! b! c! d!"), s.start("ab b! c! d!"), s.start("a! b! cd dc")}
	s.run(time.Minute, all...)
	s.expectNote("groups=a,b;c,d")
	reads := s.reads
	s.run(time.Hour, all...)
	if writes := s.cib.Changes(); writes != 2 || s.reads != reads {
		t.Errorf("got %d writes and %d idle reads, want 2 and none", writes, s.reads-reads)
	}
}

func TestASiteWithLocalDisksHasNoNote(t *testing.T) {
	s := newSite(t)
	s.run(time.Hour, s.start("a b c d"))
	s.expectNote("")
}

func TestALostNoteIsRestoredWhileNobodyAnswers(t *testing.T) {
	s := newSite(t)
	blind := s.start("a! b!")
	s.run(time.Minute, s.start("ab ba"), blind)
	if err := s.cib.ReplaceSharing(t.Context(), "groups=a,b", ""); err != nil {
		t.Fatal(err)
	}
	if known, err := blind.Read(t.Context()); known.Of("a") == nil || err != nil {
		t.Errorf("an owner reads %v, with the error %v", known.Hosts(), err)
	}
	s.run(roundInterval, blind)
	s.expectNote("groups=a,b")
}

func TestWhatCannotBeWrittenCountsAndIsWrittenLater(t *testing.T) {
	s := newSite(t)
	p := s.start("ab ba")
	s.hasNoQuorum = true
	s.run(time.Minute, p)
	p.hears = "a! b!"
	s.run(time.Minute, p)
	s.expectNote("")
	if known, err := p.Read(t.Context()); known.Of("a") == nil || err != nil {
		t.Errorf("an owner reads %v, with the error %v", known.Hosts(), err)
	}
	s.hasNoQuorum = false
	s.run(roundInterval, p)
	s.expectNote("groups=a,b")
}
