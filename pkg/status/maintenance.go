package status

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Maintenance describes the 'nova-evac maintenance' of a host.
type Maintenance struct {
	// Host is the name that ends it, which may differ from the name of the entry.
	Host string `json:"host"`
	// Reason is the operator's text.
	Reason string    `json:"reason"`
	Since  time.Time `json:"since,omitzero"`
}

// maintenances adds its maintenance to every entry of a host, whatever its phase.
func (s Sources) maintenances(hosts []Host) []Host {
	for _, d := range s.Disarmed {
		if !d.Parks {
			continue
		}
		named := Named(hosts, d.Host)
		for n := range hosts {
			if _, isNamed := find(named, hosts[n].Host); isNamed {
				hosts[n].InMaintenance = true
				hosts[n].Maintenance = Maintenance{Host: d.Host, Reason: d.Reason, Since: d.At}
			}
		}
	}
	return hosts
}

// maintenanceLines returns the line about the host's maintenance, if any. The window's own entry says all that itself.
func (h Host) maintenanceLines() []string {
	m := h.Maintenance
	if m.Host == "" || h.Phase == Disarmed {
		return nil
	}
	since := ""
	if !m.Since.IsZero() {
		since = " since " + record.FormatTime(m.Since)
	}
	return []string{fmt.Sprintf("In maintenance%s (%s). When the work is done: nova-evac maintenance --end %s",
		since, record.Foreign(m.Reason), m.Host)}
}
