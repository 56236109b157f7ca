package disks

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

func TestTroublesOfAHost(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		// storages are the groups of hosts whose monitors have looked. Those of blind answer with an error.
		storages, blind, declared, disabled, localDisks string
		// known are the hosts that have shared their disks before.
		known string
		// left is a host whose old mark the hosts of the other storages find.
		left string
		// isSlow is true if the error of blind is that its look has taken too long.
		isSlow bool
		// want is the first trouble of a.
		want TroubleKind
	}{
		"shared, and undeclared":          {storages: "abc"},
		"shared with one":                 {storages: "ab c"},
		"that one is disabled":            {storages: "ab c", disabled: "b", localDisks: rules.Leave, want: Unreachable},
		"all others are disabled":         {storages: "abc", disabled: "bc"},
		"local":                           {storages: "a b c", want: NotChosen},
		"local, and chosen":               {storages: "a b c", localDisks: rules.Leave},
		"all have lost the mount":         {storages: "a b c", known: "ab", localDisks: rules.Evacuate, want: Unreachable},
		"no monitor answers any more":     {known: "ab", localDisks: rules.Evacuate, want: Unreachable},
		"only others are known":           {storages: "a bc", known: "bc", localDisks: rules.Evacuate},
		"it has lost the mount":           {storages: "a bc", left: "a", declared: "abc", want: Departed},
		"no monitors":                     {want: NotChosen},
		"no monitors, all declared":       {declared: "abc"},
		"no monitors, some declared":      {declared: "ab", localDisks: rules.Leave, want: Unreachable},
		"the undeclared one is disabled":  {declared: "ab", disabled: "c"},
		"some declared, with monitors":    {storages: "ab", declared: "ab"},
		"falsely declared":                {storages: "a bc", declared: "abc", want: Contradicted},
		"another is falsely declared":     {storages: "ab c", declared: "abc"},
		"one of two is":                   {storages: "a b c", declared: "ab", want: Contradicted},
		"it cannot look, among sharers":   {storages: "bc", blind: "a", localDisks: rules.Leave, want: Blind},
		"and is disabled":                 {storages: "bc", blind: "a", localDisks: rules.Leave, disabled: "a"},
		"and is declared":                 {storages: "bc", blind: "a", declared: "abc"},
		"it cannot look, and none shares": {storages: "b c", blind: "a", localDisks: rules.Leave},
		"it has always been too slow": {storages: "b c", blind: "a", isSlow: true, localDisks: rules.Evacuate,
			want: Blinded},
		"it can no longer look": {storages: "abc", blind: "a", declared: "abc", want: Blinded},
	} {
		t.Run(name, func(t *testing.T) {
			site := Site{Reports: Reports{}, Known: KnownOf(strings.Split(c.known, ""))}
			for _, host := range []string{"a", "b", "c"} {
				site.Services = append(site.Services,
					nova.Service{Host: host, Up: true, Enabled: !strings.Contains(c.disabled, host), Updated: now})
				r := Report{Err: instancemonitor.ErrRefused}
				for storage := range strings.FieldsSeq(c.storages) {
					if strings.Contains(storage, host) {
						r = Report{Answers: true,
							Marks: instancemonitor.Marks{Written: now, Seen: map[string]time.Time{}}}
						for _, writer := range storage {
							r.Marks.Seen[string(writer)] = now
						}
					}
				}
				if c.left != "" && host != c.left {
					r.Marks.Seen[c.left] = now.Add(-time.Hour)
				}
				if host == c.blind {
					r.Answers, r.Err = true, errors.New("the storage hangs")
				}
				if host == c.blind && c.isSlow {
					marks := instancemonitor.Marks{Error: "look at /var/lib/nova/instances: the storage does not answer"}
					r = ReportOf(instancemonitor.Report{Marks: &marks}, nil)
				}
				site.Reports[host] = r
			}
			aggregates := []nova.Aggregate{
				{Hosts: strings.Split(c.declared, ""), Metadata: map[string]string{rules.SharedDisks: "true"}}}
			policy := settings.Policy{Rules: rules.Set{LocalDisks: c.localDisks}}
			a := Assess(site, aggregates, rules.CloudFacts{}.WithAggregates(aggregates), policy)
			got := a.TroublesOf(site.Services[0])
			if first := append(got, Trouble{})[0]; first.Kind != c.want || first.Kind == Departed && len(got) > 1 {
				t.Errorf("troubles: got %+v, want first the kind %d", got, c.want)
			}
		})
	}
}

func TestEachTroubleHasAMessage(t *testing.T) {
	for kind := Departed; kind <= Blind; kind++ {
		for lack := range LacksParameter + 1 {
			for _, why := range []string{"", "the storage hangs"} {
				trouble := Trouble{Kind: kind, Lack: lack, Error: why,
					Storage: "/var/lib/nova/instances", Peer: "compute-2"}
				m := trouble.Message("compute-1")
				wording.CheckMessage(t, m)
				if text := m.String(); why != "" && (strings.Contains(text, "BLANK") || strings.Contains(text, InstallMonitors)) {
					t.Errorf("it takes a monitor's error for local disks, or for a missing monitor: %s", m)
				}
				if !strings.Contains(m.Problem, "compute-1") {
					t.Errorf("it names no host: %s", m)
				}
			}
		}
	}
}
