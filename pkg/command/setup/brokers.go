package setup

import (
	"os"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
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
	return lists.Without(usualTransportFiles, func(path string) bool {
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

// NeedsTransportFiles reports whether setup should search for such files. Only a first run does, unless the operator
// assigns the parameter: a later one cannot tell whether the operator has removed it. A resource under the older
// agent's name is not from a run of setup.
func (in Input) NeedsTransportFiles() bool {
	_, isAssigned := in.Assigned[TransportParameter]
	return !isAssigned && !slices.ContainsFunc(in.Cluster.OfType(agentType), func(p cib.Primitive) bool {
		_, isSet := p.Parameters[TransportParameter]
		return isSet || p.Alias == ""
	})
}
