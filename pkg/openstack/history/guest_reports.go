package history

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file is the check of the instance monitors that precedes every start of a guest: an evacuation, a start on a host
// that has returned, and the restart after a crash.

// GuestReports are the domains that the instance monitors report. The zero value is that of a site without monitors.
type GuestReports struct {
	Hosts []HostReport
	// Confirmed holds the instances that have had a guest outside Nova's host for so long that an alert reports it.
	Confirmed map[string]bool
}

// HostReport is the last complete report of one host's monitor.
type HostReport struct {
	// Host is its name in Nova, or in the cluster if Nova has never listed it.
	Host string
	// Domains are by instance.
	Domains map[string]instancemonitor.Domain
	// IsCurrent is false if the monitor has not answered in the last round.
	IsCurrent bool
}

// Of returns the report of a host, or the zero value.
func (r GuestReports) Of(host string) HostReport {
	for _, report := range r.Hosts {
		if strings.EqualFold(report.Host, host) {
			return report
		}
	}
	return HostReport{}
}

// OtherGuests are the guests of an instance beside which a start would cause split brain.
type OtherGuests struct {
	// Hosts are where they run or are paused.
	Hosts []string
	// IsConfirmed is false while they may be the remains of a move that has just ended.
	IsConfirmed bool
}

// Exist reports whether there is such a guest. Start no guest of the instance then.
func (g OtherGuests) Exist() bool { return len(g.Hosts) > 0 }

// OtherGuests returns the reported guests of an instance on all but some hosts. A guest counts from its first report on,
// whatever Nova says. Once it is confirmed, it also counts while its monitor is silent.
func (r GuestReports) OtherGuests(id string, besides ...string) OtherGuests {
	others := OtherGuests{IsConfirmed: r.Confirmed[id]}
	for _, report := range r.Hosts {
		domain, isDefined := report.Domains[id]
		if !isDefined || !domain.IsActive() {
			continue
		}
		isThisHost := func(host string) bool { return strings.EqualFold(host, report.Host) }
		if !slices.ContainsFunc(besides, isThisHost) && (report.IsCurrent || others.IsConfirmed) {
			others.Hosts = append(others.Hosts, report.Host)
		}
	}
	return others
}

// maxRemains is an upper estimate of how long the monitors report a guest that a move has left behind.
const maxRemains = 2 * time.Minute

// Message tells an operator why an instance is not started. name is its quoted name, and start is what nova-evac would
// do, such as "evacuates it".
func (g OtherGuests) Message(reason record.Reason, name, start string) record.Message {
	const action = "Start no other: it may be serving its users. See 'Second guests' in the manual."
	m := record.NoActionNeeded(reason,
		fmt.Sprintf("The instance monitors report a guest of %s on %s.", name, strings.Join(g.Hosts, " and ")),
		fmt.Sprintf("To avoid split brain, nova-evac %s only after that guest has ended.", start))
	if g.IsConfirmed {
		return m.Requiring(action)
	}
	return m.Unless(maxRemains, action)
}
