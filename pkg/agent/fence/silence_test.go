package fence

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// day is a sparing.Cluster of five hosts, in which Pacemaker wants to fence compute-1.
type day struct {
	// facts hold for changeAfter, by default 20 seconds. If later is set, it then takes their place.
	facts       sparing.Facts
	later       *sparing.Facts
	changeAfter time.Duration
	// unreadable reports whether the cluster's tools fail. Optional.
	unreadable func(after time.Duration) bool
	// The BMC answers after a second, unless it is silent. One that is silent reports the power as on from bmcBack on.
	// elsewhere is what another controller reports.
	power, elsewhere cluster.PowerStatus
	bmcBack          time.Duration
	// bmc, if set, says after how long a query ends that begins at a time. The device's timeout is then two minutes.
	bmc func(after time.Duration) time.Duration
	// crashAt, if set, is when the BMC logs a crash. Reading its log takes logTime, and logReads counts the readings.
	crashAt, logTime time.Duration
	logReads         int
	// starved is true if no probe ends.
	starved bool
	// Nova hangs unless beatsEnd is set. That is when the heartbeats of compute-1 end.
	beatsEnd time.Duration
	answer   func(node string, after time.Duration) cluster.ProbeResult
	frozen   bool

	began    time.Time
	ended    <-chan struct{}
	verdicts map[string]string
	notes    []string
	output   string
}

func (d *day) Facts(context.Context, string) (sparing.Facts, error) {
	facts, after := d.facts, time.Since(d.began)
	if d.unreadable != nil && d.unreadable(after) {
		return sparing.Facts{}, errors.New("no connection")
	}
	if d.later != nil && after >= cmp.Or(d.changeAfter, 20*time.Second) {
		facts = *d.later
	}
	if d.bmc != nil {
		facts.PowerTime = 2 * time.Minute
	}
	if !facts.Member {
		facts.Others = []string{"compute-2", "compute-3", "compute-4", "compute-5"}
	}
	return facts, nil
}

func (d *day) HasQuorum(ctx context.Context) (bool, error) {
	facts, err := d.Facts(ctx, "")
	return !facts.NoQuorum, err
}

func (d *day) Power(ctx context.Context, _ string) cluster.PowerStatus {
	if d.bmc != nil {
		if !loop.Sleep(ctx, d.bmc(time.Since(d.began))) {
			return cluster.PowerSilent
		}
		return d.power
	}
	if d.bmcBack > 0 && time.Since(d.began) >= d.bmcBack {
		return cluster.ReportedOn
	}
	if loop.Sleep(ctx, time.Second); d.power == cluster.PowerSilent {
		loop.Sleep(ctx, 7*time.Second)
	}
	return d.power
}

func (d *day) PowerElsewhere(ctx context.Context, _ string) cluster.PowerStatus {
	if d.elsewhere.IsReport() {
		return d.elsewhere
	}
	<-ctx.Done()
	return cluster.PowerSilent
}

func (d *day) HasCrashed(ctx context.Context, _ string) bool {
	d.logReads++
	age := time.Since(d.began) - d.crashAt
	return loop.Sleep(ctx, d.logTime) && d.crashAt != 0 && age >= 0 && age <= time.Minute
}

func (d *day) Services(ctx context.Context) sparing.Listing {
	if d.beatsEnd == 0 {
		<-ctx.Done()
		return sparing.Listing{}
	}
	service := func(host string, end time.Duration) nova.Service {
		last := d.began.Add(min(time.Since(d.began), end).Truncate(10 * time.Second))
		return nova.Service{Host: host, Updated: last, Up: time.Since(last) < time.Minute}
	}
	return sparing.Listing{Services: map[string]nova.Service{"compute-1": service("1", d.beatsEnd), "compute-5": service("5", never)}}
}

func slowBMC(seconds time.Duration) func(time.Duration) time.Duration {
	return func(time.Duration) time.Duration { return seconds * time.Second }
}

// absentBMC is a quick BMC that is away between two seconds, and whose agent retries meanwhile.
func absentBMC(from, until time.Duration) func(time.Duration) time.Duration {
	return func(after time.Duration) time.Duration {
		if after < from*time.Second {
			return time.Second
		}
		return max(until*time.Second-after, time.Second)
	}
}

// sparedFor returns the facts after a sparing for the power devices, at which those gave an answer.
func sparedFor(power cluster.PowerStatus) sparing.Facts {
	return sparing.Facts{Earlier: sparing.Verdict{Outcome: sparing.SparedNoDevice, Power: power}}
}

func sparedAs(outcome sparing.Outcome) sparing.Facts {
	return sparing.Facts{Earlier: sparing.Verdict{Outcome: outcome}}
}

func (d *day) Probe(ctx context.Context, node string) cluster.ProbeResult {
	if d.starved {
		<-d.ended
	}
	result := d.answer(node, time.Since(d.began))
	if result == cluster.Unreachable && loop.Sleep(ctx, cluster.DialTime) && d.frozen {
		<-ctx.Done()
	}
	return result
}

// run has Pacemaker call an agent, and returns its exit code and the whole seconds that it took.
func (d *day) run(t *testing.T, as ocf.Agent, parameters string) (code, seconds int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		d.began, d.ended = time.Now(), t.Context().Done()
		var output bytes.Buffer
		p := Protocol{As: as, Stdout: &output, Stderr: &output}
		s := Silence{
			Cluster: d,
			Publish: func(_ context.Context, _, value string) error { d.notes = append(d.notes, value); return nil },
			PublishVerdict: func(_ context.Context, node, value string) error {
				d.verdicts = map[string]string{cluster.KeyOf(node): value}
				return nil
			},
		}
		noLimit := func(context.Context) ([]byte, error) { return nil, errors.New("no connection") }
		run := (&Patience{Protocol: p, Silence: s, CIB: noLimit}).Run
		if as.PrecedesPower {
			run = (&Rejoin{Protocol: p, Silence: s, CIB: noLimit}).Run
		}
		code = run(t.Context(), nil, strings.NewReader("nodename=compute-1\n"+strings.ReplaceAll(parameters, " ", "\n")))
		seconds, d.output = int(time.Since(d.began).Seconds()), output.String()
	})
	return code, seconds
}

const offWithWait = "action=off silence_timeout=50"

func TestWhenARemoteNodeLosesItsPower(t *testing.T) {
	const spare, cut, on, off = exitOK, exitError, cluster.ReportedOn, cluster.ReportedOff
	const silent = cluster.PowerSilent
	alive, noDevice := sparedAs(sparing.SparedAlive), sparedFor(silent)
	one, three := dead(1, never, 0), dead(3, never, 0)
	for name, c := range map[string]struct {
		day           day
		parameters    string
		code, seconds int
	}{
		"a power cut":                  {day{power: off, answer: one}, offWithWait, cut, 1},
		"three power cuts":             {day{power: off, answer: three}, offWithWait, cut, 1},
		"a panic":                      {day{power: on, answer: one}, offWithWait, cut, 50},
		"a pulled plug":                {day{power: silent, answer: one}, offWithWait, spare, 50},
		"a frozen daemon":              {day{power: on, answer: one, frozen: true}, offWithWait, cut, 50},
		"a reset":                      {day{power: on, answer: dead(1, 9*time.Second, cluster.Reachable)}, offWithWait, cut, 50},
		"a link that returns":          {day{power: on, answer: dead(1, 45*time.Second, cluster.Connectable)}, offWithWait, spare, 45},
		"before its BMC has answered":  {day{power: silent, answer: dead(1, 9*time.Second, cluster.Connectable)}, offWithWait, spare, 9},
		"a rack":                       {day{power: on, answer: three}, offWithWait, spare, 5},
		"a rack with its BMCs":         {day{power: silent, answer: three}, offWithWait, spare, 20},
		"a rack, and a short timeout":  {day{answer: three}, "action=off silence_timeout=1", spare, 5},
		"the last host of a rack":      {day{facts: sparedAs(sparing.SparedSilent), power: on, answer: one, beatsEnd: -time.Hour}, offWithWait, spare, 3},
		"a typing error":               {day{power: on, answer: one}, "action=off silence_timeout=soon", cut, 50},
		"a request during the wait":    {day{later: &sparing.Facts{Requested: true}, power: on, answer: one}, offWithWait, cut, 22},
		"a request at the last moment": {day{later: &sparing.Facts{Requested: true}, power: silent, answer: three}, offWithWait, cut, 20},
		"the quorum is lost meanwhile": {day{later: &sparing.Facts{NoQuorum: true}, power: on, answer: one}, offWithWait, spare, 22},
		"a member that is back":        {day{facts: sparing.Facts{Member: true, InCorosync: true}}, offWithWait, cut, 0},

		"a firewall":               {day{power: on, answer: dead(3, 0, cluster.Reachable)}, offWithWait, spare, 3},
		"a slow boot":              {day{facts: sparing.Facts{NeverReached: true}, power: on, answer: one}, offWithWait, spare, 1},
		"heartbeats":               {day{power: on, answer: one, beatsEnd: never}, offWithWait, spare, 21},
		"then Nova hangs":          {day{facts: alive, power: on, answer: one}, offWithWait, spare, 10},
		"then they end":            {day{facts: alive, power: on, answer: one, beatsEnd: -30 * time.Second}, offWithWait, cut, 50},
		"and Nova still has it up": {day{facts: alive, power: on, answer: one, beatsEnd: -30 * time.Second}, "action=off silence_timeout=9", spare, 9},

		"a device that cannot report":       {day{answer: one}, offWithWait, cut, 50},
		"a busy BMC":                        {day{power: silent, bmcBack: 5 * time.Second, answer: one}, offWithWait, cut, 50},
		"another controller reaches it":     {day{power: silent, elsewhere: on, answer: one}, offWithWait, cut, 50},
		"and hears that the power is off":   {day{power: silent, elsewhere: off, answer: one}, offWithWait, cut, 5},
		"a silent BMC, and a short timeout": {day{power: silent, answer: one}, "action=off silence_timeout=1", spare, 18},
		"a BMC returns during the wait":     {day{power: silent, bmcBack: 30 * time.Second, answer: one}, offWithWait, spare, 50},
		"it is still silent":                {day{facts: noDevice, power: silent, answer: one}, offWithWait, spare, 20},
		"it has returned":                   {day{facts: noDevice, power: on, answer: one}, offWithWait, cut, 51},
		"it returns after 8 s":              {day{facts: noDevice, power: on, bmc: absentBMC(0, 8), answer: one}, offWithWait, cut, 58},
		"or too late for a whole wait":      {day{facts: noDevice, power: on, bmc: absentBMC(0, 35), answer: one}, offWithWait, spare, 35},
		"which the next attempt gives":      {day{facts: sparedFor(on), power: on, bmc: slowBMC(22), answer: one}, offWithWait, cut, 50},

		"a power cut with a slow BMC":         {day{power: off, bmc: slowBMC(22), answer: one}, offWithWait, cut, 22},
		"a rack's":                            {day{power: off, bmc: slowBMC(60), answer: three}, offWithWait, cut, 60},
		"a panic with a slow BMC":             {day{power: on, bmc: slowBMC(22), answer: one}, offWithWait, cut, 50},
		"its last answer is too old":          {day{power: on, bmc: slowBMC(24), answer: one}, offWithWait, cut, 53},
		"its first answer has just come":      {day{power: on, bmc: slowBMC(45), answer: one}, offWithWait, cut, 60},
		"it is too slow for the agent":        {day{power: on, bmc: slowBMC(90), answer: one}, offWithWait, spare, 67},
		"a BMC with a long timeout goes away": {day{power: on, bmc: absentBMC(5, 999), answer: one}, offWithWait, spare, 67},
		"and returns":                         {day{power: on, bmc: absentBMC(5, 45), answer: one}, offWithWait, spare, 50},
		"it was away from the start":          {day{power: on, bmc: absentBMC(0, 35), answer: one}, offWithWait, spare, 50},
		"and until the last moment":           {day{power: on, bmc: absentBMC(0, 49), answer: one}, offWithWait, spare, 55},

		"the controller is overloaded": {day{power: on, answer: one, starved: true}, offWithWait, spare, 70},

		"the tools fail": {day{unreadable: func(time.Duration) bool { return true }}, offWithWait, cut, 50},
		"the tools work only once": {
			day{unreadable: func(after time.Duration) bool { return after != 2*time.Second }, answer: three}, offWithWait, spare, 7},
	} {
		if code, seconds := c.day.run(t, ocf.Patience, c.parameters); code != c.code || seconds != c.seconds {
			t.Errorf("%s: exit code %d after %d s, want %d after %d s", name, code, seconds, c.code, c.seconds)
		}
	}
}

func TestALoggedCrashEndsOnlyAWaitThatWouldEndInACut(t *testing.T) {
	const on, just = cluster.ReportedOn, -4 * time.Second
	one, three := dead(1, never, 0), dead(3, never, 0)
	boots := func(node string, after time.Duration) cluster.ProbeResult {
		if after < 2500*time.Millisecond {
			return dead(1, 0, cluster.Reachable)(node, after)
		}
		return cluster.Connectable
	}
	member, rejoined := sparing.Facts{Member: true}, sparing.Facts{Member: true, InCorosync: true}
	for name, c := range map[string]struct {
		day     day
		seconds int
		says    string
	}{
		"a panic":                 {day{crashAt: just, power: on, answer: one}, 2, "has logged a crash"},
		"two panics":              {day{crashAt: just, power: on, answer: dead(2, never, 0)}, 4, "has logged a crash"},
		"a panic ends a lockup":   {day{crashAt: 15 * time.Second, power: on, answer: one}, 19, "has logged a crash"},
		"it is booting":           {day{crashAt: just, power: on, answer: dead(1, 0, cluster.Reachable)}, 3, "has logged a crash"},
		"its daemon is slow":      {day{crashAt: just, power: on, answer: one, frozen: true}, 3, "has logged a crash"},
		"it has booted":           {day{crashAt: just, power: on, answer: boots}, 2, "answers"},
		"an old entry":            {day{crashAt: -time.Hour, power: on, answer: one}, 50, "silent for silence_timeout"},
		"three panics":            {day{crashAt: just, power: on, answer: three}, 4, "three or more"},
		"the last of the three":   {day{crashAt: just, facts: sparedAs(sparing.SparedSilent), power: on, answer: one}, 10, "last spared"},
		"it is disarmed":          {day{crashAt: just, facts: sparing.Facts{Disarmed: true}, power: on, answer: one}, 50, "is disarmed"},
		"the quorum is just lost": {day{crashAt: just, later: &sparing.Facts{NoQuorum: true}, changeAfter: 1900 * time.Millisecond, power: on, answer: one}, 2, "no quorum"},
		"its BMC was silent":      {day{crashAt: just, power: cluster.PowerSilent, bmcBack: 30 * time.Second, answer: one}, 50, "were silent"},
		"a slow log":              {day{crashAt: just, logTime: 8 * time.Second, power: on, answer: one}, 9, "has logged a crash"},
		"a log that hangs":        {day{crashAt: just, logTime: never, power: on, answer: one}, 50, "silent for silence_timeout"},
		"beside a link's return":  {day{logTime: never, power: on, answer: dead(1, 9*time.Second, cluster.Connectable)}, 9, "answers"},
		"a member":                {day{crashAt: just, facts: member, power: on}, 1, "has logged a crash"},
		"that has just rejoined":  {day{crashAt: just, facts: member, later: &rejoined, changeAfter: time.Second / 2, power: on}, 1, "in corosync again"},
		"or whose BMC was silent": {day{crashAt: just, facts: member, power: cluster.PowerSilent, bmcBack: 30 * time.Second}, 50, "were silent"},
	} {
		agent := ocf.Patience
		if c.day.facts.Member {
			agent = ocf.Rejoin
		}
		if _, seconds := c.day.run(t, agent, offWithWait); seconds != c.seconds || !strings.Contains(c.day.output, c.says) {
			t.Errorf("%s: got %q after %d s, want %q after %d s", name, c.day.output, seconds, c.says, c.seconds)
		}
	}
}

func TestTheLogIsReadOnlyAfterTheBMCHasSaidOn(t *testing.T) {
	for power, want := range map[cluster.PowerStatus]int{cluster.ReportedOn: 1, cluster.ReportedOff: 0, cluster.PowerSilent: 0} {
		d := day{power: power, answer: dead(3, never, 0)}
		if d.run(t, ocf.Patience, offWithWait); d.logReads != want {
			t.Errorf("power %d: got %d readings, want %d", power, d.logReads, want)
		}
	}
}

func TestARackKeepsItsPowerWithAShortTimeout(t *testing.T) {
	const on = cluster.ReportedOn
	three := dead(3, never, 0)
	heard := sparing.Facts{OthersEarlier: map[string]sparing.Verdict{"compute-2": {Outcome: sparing.SparedAlive}}}
	for name, d := range map[string]day{
		"Nova hangs":                    {power: on, answer: three},
		"Nova hears from it":            {power: on, answer: three, beatsEnd: never},
		"and has heard from another":    {facts: heard, power: on, answer: three, beatsEnd: never},
		"its daemons are frozen":        {power: on, answer: three, frozen: true},
		"its BMCs are silent":           {power: cluster.PowerSilent, answer: three},
		"its BMCs are slow":             {power: on, bmc: slowBMC(15), answer: three},
		"one host has a fatal entry":    {crashAt: -time.Second, power: on, answer: three},
		"the controller is overloaded":  {power: on, answer: three, starved: true},
		"the tools fail for 15 seconds": {unreadable: func(after time.Duration) bool { return after < 15*time.Second }, power: on, answer: three},
	} {
		if code, seconds := d.run(t, ocf.Patience, "action=off silence_timeout=5"); code != exitOK {
			t.Errorf("%s: after %d s: %s", name, seconds, d.output)
		}
	}
}

// The BMC answers half a second after the change, and before the next regular read of the cluster.
func TestAChangeWhileTheBMCIsAskedDecidesAboutAHostThatIsOff(t *testing.T) {
	for name, c := range map[string]struct {
		facts, later sparing.Facts
		want         sparing.Outcome
	}{
		"the quorum is lost":        {later: sparing.Facts{NoQuorum: true}, want: sparing.SparedSilent},
		"and an operator has asked": {later: sparing.Facts{NoQuorum: true, Requested: true}, want: sparing.Cut},
		"a member has rejoined":     {sparing.Facts{Member: true}, sparing.Facts{Member: true, InCorosync: true}, sparing.SparedBack},
	} {
		d := day{facts: c.facts, later: &c.later, power: cluster.ReportedOff, answer: dead(1, never, 0),
			bmc: func(time.Duration) time.Duration { return 1500 * time.Millisecond }, changeAfter: time.Second}
		d.run(t, ocf.Patience, offWithWait)
		if got := sparing.ParseVerdicts(d.verdicts)["compute-1"].Outcome; got != c.want {
			t.Errorf("%s: got the verdict %q, want %q", name, got, c.want)
		}
	}
}

func TestWhenAFullMemberLosesItsPower(t *testing.T) {
	const spare, cut = exitError, exitOK
	out, back := sparing.Facts{Member: true}, sparing.Facts{Member: true, InCorosync: true}
	unclean := sparing.Facts{Member: true, InCorosync: true, UncleanOnline: true}
	noDevice := sparedFor(cluster.PowerSilent)
	noDevice.Member = true
	failed := unclean
	failed.StopFailed = true
	for name, c := range map[string]struct {
		day           day
		parameters    string
		code, seconds int
	}{
		"a power cut":                    {day{facts: out, power: cluster.ReportedOff}, offWithWait, cut, 1},
		"a pulled plug":                  {day{facts: out, power: cluster.PowerSilent}, offWithWait, spare, 50},
		"and its second level":           {day{facts: noDevice}, "action=off", spare, 0},
		"its BMC has returned":           {day{facts: noDevice, power: cluster.ReportedOn}, offWithWait, cut, 51},
		"a power cut with a slow BMC":    {day{facts: out, power: cluster.ReportedOff, bmc: slowBMC(22)}, offWithWait, cut, 22},
		"a panic with a slow BMC":        {day{facts: out, power: cluster.ReportedOn, bmc: slowBMC(22)}, offWithWait, cut, 50},
		"a BMC returns at the deadline":  {day{facts: out, power: cluster.ReportedOn, bmc: absentBMC(0, 66)}, offWithWait, spare, 70},
		"a panic":                        {day{facts: out, power: cluster.ReportedOn}, offWithWait, cut, 50},
		"a link that returns":            {day{facts: out, later: &back}, offWithWait, spare, 20},
		"a request during the wait":      {day{facts: out, later: &sparing.Facts{Member: true, Requested: true}}, offWithWait, cut, 20},
		"a failed stop":                  {day{facts: failed}, offWithWait, cut, 1},
		"its Pacemaker has died":         {day{facts: unclean}, offWithWait, cut, 10},
		"the second level does not wait": {day{facts: out}, "action=off", cut, 0},
		"the second level fails too":     {day{facts: back}, "action=off", spare, 0},
		"a power-on":                     {day{facts: back}, "action=on silence_timeout=soon", exitOK, 0},
		"a typing error":                 {day{}, "action=validate-all silence_timeout=soon", exitError, 0},
	} {
		if code, seconds := c.day.run(t, ocf.Rejoin, c.parameters); code != c.code || seconds != c.seconds {
			t.Errorf("%s: exit code %d after %d s, want %d after %d s", name, code, seconds, c.code, c.seconds)
		}
	}
}

func TestWhatTheAgentPublishes(t *testing.T) {
	alone := day{power: cluster.ReportedOn, answer: dead(1, never, 0)}
	alone.run(t, ocf.Patience, offWithWait)
	grace := GracePeriod{Hosts: 1, Since: alone.began, Until: alone.began.Add(50 * time.Second)}
	if len(alone.notes) != 2 || alone.notes[0] != grace.String() || alone.notes[1] != "" {
		t.Errorf("the grace period of a single host: %q", alone.notes)
	}
	first := sparing.Verdict{Outcome: sparing.SparedSilent, Since: time.Unix(7, 0).UTC()}
	rack := day{facts: sparing.Facts{Earlier: first}, power: cluster.ReportedOn, answer: dead(3, never, 0), beatsEnd: -time.Hour}
	rack.run(t, ocf.Patience, offWithWait)
	want := first
	want.Power, want.Repeated, want.At = cluster.ReportedOn, true, rack.began.Add(5*time.Second).UTC()
	if got := sparing.ParseVerdicts(rack.verdicts)["compute-1"]; got != want || len(rack.notes) > 0 {
		t.Errorf("a rack's second fencing: %+v, grace periods %q", got, rack.notes)
	}
}
