package setup

import (
	"os"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
)

// TransportParameter is the parameter that gives the supervisors access to RabbitMQ.
const TransportParameter = "transport_url_file"

// usualTransportFiles are where packages and kolla-ansible put a nova.conf on a controller. The conductor's comes
// before the API's, which has no cell's transport_url if there are several cells.
var usualTransportFiles = []string{
	"/etc/nova/nova.conf", "/etc/kolla/nova-conductor/nova.conf", "/etc/kolla/nova-api/nova.conf",
}

// FindTransportFiles returns the usual files with Nova's transport_url that this machine has.
func FindTransportFiles() []string {
	return slices.DeleteFunc(slices.Clone(usualTransportFiles), func(path string) bool {
		_, err := os.Stat(path)
		return err != nil
	})
}

// transportFiles returns the value of transport_url_file that the broker tests support, or "" if there is none.
func (b *builder) transportFiles() string {
	report := b.note
	if b.BrokersNamed {
		report = b.problem
	}
	var files []string
	served := map[string]bool{}
	for _, r := range b.Brokers {
		before := len(served)
		switch {
		case r.Err != nil:
			report("%s is not used as %s: %v", r.File, TransportParameter, r.Err)
		case addListeners(served, r) == 0:
			report("%s is not used as %s: no compute host listens on its broker", r.File, TransportParameter)
		case len(served) > before || b.BrokersNamed:
			files = append(files, r.File)
		}
	}
	if len(files) > 0 {
		b.note("%s was tried on this controller only. Every controller needs %s", TransportParameter,
			strings.Join(files, " and "))
	}
	return strings.Join(files, ",")
}

// addListeners adds the hosts that listen on a broker to a set, and returns their number.
func addListeners(set map[string]bool, r broker.Report) (n int) {
	for host, consumers := range r.Consumers {
		if consumers > 0 {
			set[host] = true
			n++
		}
	}
	return n
}

// NeedsTransportFiles reports whether setup should search for such files, because no supervisor has the parameter, even
// with an empty value, and the operator assigns none.
func (in Input) NeedsTransportFiles() bool {
	if _, assigned := in.Assigned[TransportParameter]; assigned {
		return false
	}
	for _, p := range in.Cluster.OfType(agentType) {
		if _, set := p.Parameters[TransportParameter]; set {
			return false
		}
	}
	return true
}
