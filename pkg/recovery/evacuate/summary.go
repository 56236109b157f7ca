package evacuate

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// stateSummary reports how many instances are in a state. It explains the most urgent one, and names the other causes.
// It ignores the instances that another message has covered.
func stateSummary(plan Plan, s Situation, state record.InstanceState, covered map[string]string) record.Message {
	var examples []record.Message // one for each cause
	position := map[string]int{}  // of a cause in examples
	n, inherited, lead := 0, 0, 0
	for at, i := range plan.Instances {
		if i.State != state || covered[i.ID] != "" || i.isOnlyHealing() {
			continue
		}
		n++
		if i.Reason == MayBeInFlight {
			inherited++
		}
		inst := s.History.Instances[at]
		m, cause := instanceMessage(i, inst, s), causeOf(i, inst, s)
		if _, seen := position[cause]; !seen {
			position[cause] = len(examples)
			examples = append(examples, m)
		}
		if isMoreUrgent(m, examples[lead]) {
			lead = position[cause]
			examples[lead] = m
		}
	}
	if n == 0 {
		return record.Message{}
	}
	if n > 1 && inherited == n {
		return takeoverMessage(fmt.Sprintf("%d instances", n), s)
	}
	all := map[record.InstanceState]string{
		record.InstanceFailed:      "could not be evacuated yet",
		record.InstanceUnconfirmed: "may already be starting elsewhere",
		record.InstanceSkipped:     "stay on " + s.History.Host,
	}[state]
	summary := oneOf(examples[lead], n, all, s.History.Host)
	return withOtherCauses(summary, slices.Delete(examples, lead, lead+1))
}

// isMoreUrgent reports whether a pages sooner than b.
func isMoreUrgent(a, b record.Message) bool {
	return a.NeedsOperator() && !b.NeedsOperator() || a.PagesAtOnce() && !b.PagesAtOnce()
}

// uuid matches the IDs of instances, volumes and requests in Nova's errors.
var uuid = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// causeOf returns a key that is equal for instances whose problems differ only in names, IDs and destinations.
func causeOf(i Verdict, inst history.Instance, s Situation) string {
	i.Name = "instance"
	problem := instanceMessage(i, inst, s).Problem
	if inst.Last != nil && inst.Last.Dest != "" {
		problem = strings.ReplaceAll(problem, " on "+inst.Last.Dest, "")
	}
	return uuid.ReplaceAllString(problem, "")
}

// maxSummaryLength keeps a summary from pushing the host's other messages out of its record.
const maxSummaryLength = 450

// withOtherCauses adds the problems of others to a summary. It only counts those that do not fit.
func withOtherCauses(m record.Message, others []record.Message) record.Message {
	omitted := 0
	for _, other := range others {
		sentence := " Another cause: " + other.Problem
		if len(m.String())+len(sentence) > maxSummaryLength {
			omitted++
			continue
		}
		m.Next += sentence
	}
	if omitted > 0 {
		m.Next += fmt.Sprintf(" %s not shown.", screen.Plural(omitted, "further cause is", "further causes are"))
	}
	return m
}

// oneOf turns the message about one instance into that about n instances of a host, of which all is true.
func oneOf(m record.Message, n int, all, host string) record.Message {
	if n == 1 {
		return m
	}
	m.Problem = fmt.Sprintf("%d instances %s. One of them: %s", n, all, m.Problem)
	list := record.InstancesCommand(host)
	if m.NeedsOperator() && m.Action != "" {
		m.Action = record.Steps(m.Action, "To see all: "+list)
	}
	return m.WithCommand("see all", list)
}

// few names some of the host's instances.
func (s Situation) few(names []string) string {
	return hostname.AbridgedInstances(names, hostname.MaxNamed, record.InstancesCommand(s.History.Host))
}
