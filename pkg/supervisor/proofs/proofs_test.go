package proofs

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/test/support/onecontroller"
)

// site has a Keeper, its prover and its findings. compute-1 is evacuated, and has its disks in files.
type site struct {
	*onecontroller.Site
	keeper        *Keeper
	host          lifecycle.State
	kind          instancemonitor.StorageKind
	verifications []verify.Verification
	// reportedKind replaces kind once the monitors have been awaited.
	reportedKind instancemonitor.StorageKind

	unproven []verify.Result
	err      error
	subjects []verify.Subject
}

var lacking = []verify.Result{{Instance: "vm", Proof: disks.ProofAwaited}}

func onSite(t *testing.T, name string, test func(s *site)) {
	onecontroller.Run(t, name, func(plain *onecontroller.Site) {
		s := &site{Site: plain, kind: instancemonitor.Files}
		s.host.Record = onecontroller.Fenced("compute-1").Finished(time.Now())
		s.host.Match = s.Facts.Directory(s.Services()).Of(s.host.Record)
		s.keeper = &Keeper{Prover: s, ProvesDisks: true, Facts: s.Facts, Findings: s, Now: time.Now}
		test(s)
	})
}

func (s *site) StorageOf(record.Record) record.Storage       { return record.Storage{Kind: string(s.kind)} }
func (s *site) AwaitMonitors(context.Context)                { s.kind = s.reportedKind }
func (s *site) Verifications() ([]verify.Verification, bool) { return s.verifications, true }

func (s *site) Prove(_ context.Context, subject verify.Subject) ([]verify.Result, error) {
	s.subjects = append(s.subjects, subject)
	return s.unproven, s.err
}

func TestKeeperHoldsOnlyAHostThatWouldDeleteItsFiles(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*site)
		waits  bool
	}{
		"its disks are files":       {func(*site) {}, true},
		"its disks are in Ceph":     {func(s *site) { s.kind = instancemonitor.Ceph }, false},
		"it has written no mark":    {func(s *site) { s.kind = "" }, false},
		"no disks are proven":       {func(s *site) { s.keeper.ProvesDisks = false }, false},
		"its owner knew of no mark": {func(s *site) { s.host.Claim, s.kind, s.reportedKind = "ctl2/a/4", "", instancemonitor.Files }, true},
	} {
		onSite(t, name, func(s *site) {
			s.unproven = lacking
			c.change(s)
			for n, query := range []func(context.Context, *lifecycle.State) (lifecycle.Result, error){s.keeper.Unproven, s.keeper.Lapsed} {
				got, err := query(s.Context(), &s.host)
				if err != nil || got.OK != c.waits || (len(got.Unproven) > 0) != c.waits {
					s.Fatalf("query %d: got %+v and %v, want it to wait: %v", n, got, err, c.waits)
				}
				if c.waits && (s.subjects[n].IsAboutToStart != (n == 1) || !s.subjects[n].IsOver) {
					s.Errorf("query %d has the subject %+v", n, s.subjects[n])
				}
			}
			if got := s.keeper.IsAwaited(s.host.Record); got != c.waits {
				s.Errorf("IsAwaited: got %v, want %v", got, c.waits)
			}
			s.host.Gen++
			if s.keeper.IsAwaited(s.host.Record) {
				s.Error("the result counts for another fencing")
			}
		})
	}
}

func TestUnprovenAsksAgainOnlyForAReason(t *testing.T) {
	nothing := func(*site) {}
	lack := func(s *site) { s.unproven = lacking }
	wait := func(*site) { time.Sleep(verify.PollInterval) }
	verifierLacks := func(host string) func(*site) {
		return func(s *site) { s.verifications = []verify.Verification{{Host: host, Results: lacking}} }
	}
	for name, c := range map[string]struct {
		before, between func(*site)
		asksAgain       bool
	}{
		"all is proven":                  {nothing, func(*site) { time.Sleep(1000 * time.Hour) }, false},
		"a proof has just been lacking":  {lack, nothing, false},
		"a proof was lacking":            {lack, wait, true},
		"the verifier lacks a proof":     {verifierLacks("compute-1"), wait, true},
		"it lacks one of another host":   {verifierLacks("compute-2"), wait, false},
		"the host is fenced again":       {nothing, func(s *site) { s.host.Gen++ }, true},
		"it has had another owner":       {nothing, func(s *site) { s.host.Claim, s.reportedKind = "ctl2/a/4", s.kind }, true},
		"it is powered on":               {nothing, func(s *site) { s.host.Power = record.PowerOn }, true},
		"it is admitted":                 {nothing, func(s *site) { s.host.Request = record.RequestAdmit }, true},
		"a refused request is repeated":  {func(s *site) { lack(s); s.host.Request = record.RequestAdmit }, nothing, true},
		"the first query has failed":     {func(s *site) { s.err = errors.New("no answer") }, nothing, true},
		"the host's cell did not answer": {func(s *site) { s.host.Match.Service.Partial = true }, nothing, true},
	} {
		onSite(t, name, func(s *site) {
			for _, change := range []func(*site){c.before, c.between} {
				change(s)
				got, err := s.keeper.Unproven(s.Context(), &s.host)
				if len(got.Unproven) != len(s.unproven) || !errors.Is(err, s.err) {
					s.Errorf("got %+v and %v, want %+v and %v", got.Unproven, err, s.unproven, s.err)
				}
			}
			if got := len(s.subjects) == 2; got != c.asksAgain {
				s.Errorf("asked again: got %v, want %v", got, c.asksAgain)
			}
		})
	}
}
