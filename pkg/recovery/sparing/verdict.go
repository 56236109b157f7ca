package sparing

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// VerdictAttribute has the last Verdict about each host, under cluster.KeyOf. It tells operators what the agent has seen.
// It is no proof that a host is off: only the hook's record is.
const VerdictAttribute cluster.Attribute = "nova-evac-verdict"

// Verdict is how an agent has ended one fencing.
type Verdict struct {
	Outcome Outcome
	// Power is what the host's power devices have reported.
	Power cluster.PowerStatus
	// Repeated is true if the host had already been spared without an answer in this outage.
	Repeated bool
	// Since is when the first fencing of this outage began, and At is when this one was decided. Both are whole seconds,
	// by a controller's clock.
	Since, At time.Time
}

// Verdict returns the verdict of a fencing that began and was decided at two times.
func (e Evidence) Verdict(outcome Outcome, began, now time.Time) Verdict {
	v := Verdict{Outcome: outcome, Power: e.Power, Since: began, At: now}
	// A host with heartbeats may be spared for weeks. Its outage begins when they end.
	hasStopped := e.Earlier.Outcome == SparedAlive && outcome != SparedAlive
	v.Repeated = e.Earlier.Outcome.LeavesUnreached()
	if !hasStopped {
		v.Since = cmp.Or(e.Earlier.Since, began)
	}
	return v
}

// Lasting returns Facts.Earlier for a remote node whose last verdict is v. Pacemaker marks a spared host as fenced until
// it connects again. If the verdict is lost, that mark has to do.
func (v Verdict) Lasting(c cluster.Connection) Verdict {
	v.Outcome = cmp.Or(v.Outcome, SparedSilent)
	if !c.Fenced || !v.Outcome.LeavesUnreached() {
		return Verdict{}
	}
	return v
}

// maxCutTime is how long after a verdict the host may be recorded: the fencing levels that follow take minutes at most.
const maxCutTime = 5 * time.Minute

// WaitedBefore reports whether v belongs to the outage that was recorded at a time, and took longer than a probe.
func (v Verdict) WaitedBefore(recorded time.Time) bool {
	return v.Outcome != SparedBack && v.At.Sub(v.Since) > answerTime && recorded.Sub(v.At).Abs() < maxCutTime
}

const verdictFormat = "%s %d %t %d %d"

// String encodes v as a value of VerdictAttribute.
func (v Verdict) String() string {
	outcome, exact := v.Outcome, ""
	// A supervisor of 0.9.0 reads one word after the times, and takes an outcome that it does not know for a power cut.
	if outcome == SparedDisarmed {
		outcome, exact = SparedSilent, fmt.Sprint(" ", SparedSilent, " ", SparedDisarmed)
	}
	return fmt.Sprintf(verdictFormat, outcome, v.Power, v.Repeated, v.Since.Unix(), v.At.Unix()) + exact
}

// ParseVerdicts decodes the values of VerdictAttribute, and returns them by node. It omits malformed ones.
func ParseVerdicts(values map[string]string) map[string]Verdict {
	verdicts := map[string]Verdict{}
	for key, value := range values {
		var v Verdict
		var since, at int64
		fields := strings.NewReader(value)
		if _, err := fmt.Fscanf(fields, verdictFormat, &v.Outcome, &v.Power, &v.Repeated, &since, &at); err == nil {
			_, _ = fmt.Fscan(fields, &v.Outcome, &v.Outcome) // up to two words follow, and the last is the exact outcome
			v.Since, v.At = time.Unix(since, 0).UTC(), time.Unix(at, 0).UTC()
			verdicts[cluster.NodeOfKey(key)] = v
		}
	}
	return verdicts
}

// ReadVerdicts returns the cluster's last Verdict about each node.
func ReadVerdicts(ctx context.Context) (map[string]Verdict, error) {
	values, err := VerdictAttribute.Values(ctx)
	return ParseVerdicts(values), err
}
