package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// scene is what the queries about the node "n" return. A query that is named in silent hangs.
type scene struct {
	coverage          Coverage
	cover             Cover
	node              Node
	supervisors       map[string]bool
	reached, unparked map[string][]string
	requested         Answer
	final             bool
	silent            string
}

func (s scene) whyFenced(ctx context.Context) (record.Cause, error) {
	answer := func(ctx context.Context, query string) error {
		if query == s.silent {
			<-ctx.Done()
		}
		return ctx.Err()
	}
	if s.coverage.Nodes == nil {
		s.coverage.Nodes = map[string]Cover{"n": s.cover}
	}
	return Witness{
		Coverage: func(ctx context.Context) (Coverage, error) { return s.coverage, answer(ctx, "cibadmin") },
		View: func(ctx context.Context) (View, error) {
			return View{Nodes: map[string]Node{"n": s.node}, Supervisors: s.supervisors}, answer(ctx, "crm_mon")
		},
		Published: func(ctx context.Context, list NodeList) (map[string][]string, error) {
			return map[NodeList]map[string][]string{ReachedNodes: s.reached, ShutDownNodes: s.unparked}[list],
				answer(ctx, "attrd_updater")
		},
		Requested: func(ctx context.Context, _ string) (Answer, error) { return s.requested, answer(ctx, "stonith_admin") },
		Final:     s.final,
	}.WhyFenced(ctx, "n")
}

func TestWhyFenced(t *testing.T) {
	const unknown, failed, left, late = record.CauseUnknown, record.HasFailed, record.HadLeft, record.WasLate
	listed, others := map[string][]string{"ctl1": {"ctl1", "n"}}, map[string][]string{"ctl1": {"ctl1"}}
	running, at := map[string]bool{"ctl1": true}, time.Unix(1, 0)
	dropped, member := Cover{Connection: Connection{DroppedAt: at}}, Cover{Member: true}
	spared, sparedAndBanned := Cover{SparesSilent: true}, Cover{SparesSilent: true, Connection: Connection{Banned: true}}
	parked, parkedAtStart := Cover{Connection: Connection{Parked: Left, Began: at}}, Cover{Connection: Connection{Parked: Left}}
	for name, c := range map[string]struct {
		scene
		want record.Cause
	}{
		"a power cut":                               {scene{cover: dropped, requested: No}, failed},
		"failed starts have erased all traces":      {scene{reached: listed, requested: No}, failed},
		"an operator fences a running host":         {scene{cover: Cover{Connection: Connection{State: Connected}}, requested: Yes}, failed},
		"an operator fences one never reached":      {scene{reached: others, requested: Yes}, failed},
		"the same, where it is spared as late":      {scene{cover: spared, reached: others, requested: Yes}, left},
		"the request's ban has it fenced":           {scene{cover: sparedAndBanned, reached: others, requested: No}, left},
		"the hook has banned it":                    {scene{cover: sparedAndBanned, reached: others, requested: No, final: true}, late},
		"the long wait fences one that was reached": {scene{cover: spared, reached: listed, requested: Yes}, failed},
		"it is no node":                             {scene{coverage: Coverage{Nodes: map[string]Cover{}}}, failed},
		"it is parked":                              {scene{cover: parked, requested: Yes}, left},
		"its connection is stopped":                 {scene{cover: Cover{Connection: Connection{Stopped: true}}, requested: Yes}, left},
		"it could not be parked":                    {scene{reached: listed, unparked: listed, supervisors: running, requested: No}, left},
		"only a stopped supervisor says so":         {scene{reached: listed, unparked: listed, requested: No}, failed},
		"it was off before a blackout":              {scene{coverage: Coverage{Away: []string{"n"}}, requested: No}, left},
		"a cold start":                              {scene{reached: others, supervisors: running, requested: No}, late},
		"a cold start without supervisors":          {scene{requested: No}, late},
		"a cold start after a site's shutdown":      {scene{cover: parkedAtStart, requested: No}, late},
		"the cluster's start has spared it":         {scene{cover: parkedAtStart, requested: Yes}, left},
		"the supervisors keep no list":              {scene{supervisors: running, requested: No}, unknown},
		"the same, for the record's owner":          {scene{supervisors: running, requested: No, final: true}, late},
		"the history is gone":                       {scene{reached: others, final: true}, left},
		"a member is unclean":                       {scene{cover: member, node: Node{Unclean: true}, reached: listed, requested: Yes}, failed},
		"the cluster has fenced a member":           {scene{cover: member, reached: listed, requested: No}, failed},
		"a running member is fenced on request":     {scene{cover: member, node: Node{Online: true}, reached: listed, requested: Yes}, failed},
		"a member has left":                         {scene{cover: member, reached: listed, requested: Yes}, left},
		"a member is lost without fencing":          {scene{coverage: Coverage{FencingOff: true}, cover: member, requested: Yes}, failed},
		"a power cut, and the fencer hangs":         {scene{cover: dropped, silent: "stonith_admin"}, failed},
		"a power cut, and crm_mon hangs":            {scene{cover: dropped, requested: No, silent: "crm_mon"}, failed},
		"it is parked, and the fencer hangs":        {scene{cover: parked, silent: "stonith_admin"}, left},
		"it is parked, and attrd hangs":             {scene{cover: parked, silent: "attrd_updater"}, left},
		"a cold start, and the fencer hangs":        {scene{reached: others, silent: "stonith_admin"}, unknown},
		"no traces, and attrd hangs":                {scene{reached: listed, requested: No, silent: "attrd_updater"}, unknown},
		"the CIB hangs":                             {scene{cover: parked, requested: No, silent: "cibadmin", final: true}, unknown},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				got, err := c.whyFenced(ctx)
				hasWaited := ctx.Err() != nil
				if got != c.want || hasWaited != (c.want == unknown && c.silent != "") || (err != nil) != hasWaited {
					t.Errorf("got %v, want %v; has waited: %v; %v", got, c.want, hasWaited, err)
				}
			})
		})
	}
}
