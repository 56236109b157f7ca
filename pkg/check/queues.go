package check

import (
	"context"
	"errors"
	"slices"
	"time"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/broker"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// brokerTimeout limits the inspection of the brokers, which makes one request for each host.
const brokerTimeout = time.Minute

// RPCQueues holds the facts from the brokers of transport_url_file.
type RPCQueues struct {
	// Hosts are the compute hosts that should be listening on their queues.
	Hosts []string
	// Brokers has a report for each file, so none if the parameter is not set.
	Brokers []broker.Report
}

// InspectQueues connects to the brokers that the files name, and looks up the queues of the services that are up.
func InspectQueues(ctx context.Context, files []string, services []nova.Service) RPCQueues {
	var q RPCQueues
	for _, s := range services {
		if s.Up {
			q.Hosts = append(q.Hosts, s.Host)
		}
	}
	slices.Sort(q.Hosts)
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	q.Brokers = broker.New(files).Inspect(ctx, q.Hosts)
	return q
}

// checkQueues checks the supervisors' access to RabbitMQ.
func (ck *checker) checkQueues(f Facts) {
	switch {
	case f.Queues == nil:
	case len(f.Queues.Brokers) == 0:
		ck.checkNoBroker(f)
	default:
		complete := true
		for _, report := range f.Queues.Brokers {
			ck.checkBrokerAccess(report)
			complete = complete && report.Err == nil
		}
		if complete {
			ck.checkHostQueues(*f.Queues)
		}
	}
}

// checkNoBroker adds only a hint: without a broker, nova-evac keeps a host off if it sees a queued request, which costs
// time, not data.
func (ck *checker) checkNoBroker(f Facts) {
	if f.Cluster == nil || len(f.Cluster.Config.OfType(agents.Supervisor.Name)) == 0 {
		return
	}
	waits := "stays off"
	if !f.Supervisor.Refence {
		waits = "waits behind the gate"
	}
	ck.add(Hint, Queues, "",
		"nova-evac cannot delete a failed host's RPC queues. A host with a queued request "+waits+" until they are "+
			"purged. If it executes a stale request, it may stop an instance, or start a second guest (split brain)",
		"set transport_url_file on "+agents.Supervisor.Name+" (docs/configuring.md, \"Queued RPC messages\")")
}

func (ck *checker) checkBrokerAccess(r broker.Report) {
	const found = "RPC queues cannot be deleted with transport_url_file: "
	switch {
	case errors.Is(r.Err, broker.ErrRefused):
		ck.add(Broken, Queues, "", found+oneLine(r.Err),
			"correct transport_url in "+r.File+`, or give its user the permission to configure ^compute(-alt)?\.`)
	case errors.Is(r.Err, broker.ErrUnavailable):
		ck.add(Warning, Queues, "", found+oneLine(r.Err),
			"check RabbitMQ, and the addresses and TLS options in "+r.File)
	case r.Err != nil:
		ck.add(Broken, Queues, "", found+oneLine(r.Err), "correct or install that file on every controller")
	case r.NodeErr != nil:
		ck.add(Warning, Queues, "", "Some nodes of the broker cannot be used: "+oneLine(r.NodeErr),
			"check those nodes, and their entries in "+r.File)
	}
}

// checkHostQueues verifies that each host's queue is on exactly one broker, and that the host listens there. A queue of
// that name anywhere else could make a deletion count as confirmed while the real queue remains.
func (ck *checker) checkHostQueues(q RPCQueues) {
	var missing, unused, ambiguous, fine []string
	for _, host := range q.Hosts {
		brokers, consumers := map[string]bool{}, 0
		for _, r := range q.Brokers {
			if n, exists := r.Consumers[host]; exists {
				brokers[r.ID] = true
				consumers += n
			}
		}
		switch {
		case len(brokers) == 0:
			missing = append(missing, host)
		case consumers == 0:
			unused = append(unused, host)
		case len(brokers) > 1:
			ambiguous = append(ambiguous, host)
		default:
			fine = append(fine, host)
		}
	}
	if len(missing) > 0 {
		ck.add(Warning, Queues, soleName(missing),
			"No broker of transport_url_file has the RPC queue of "+abridged(missing),
			"add a file with the transport_url that nova-compute uses there; each cell has its own")
	}
	if len(unused) > 0 {
		ck.add(Warning, Queues, soleName(unused),
			"Nothing listens on the RPC queue of "+abridged(unused)+". If nova-compute uses another broker or vhost, "+
				"nova-evac deletes the wrong queue, and trusts that (split brain)",
			"check that nova-compute is running there, and has a transport_url of transport_url_file")
	}
	if len(ambiguous) > 0 {
		ck.add(Warning, Queues, soleName(ambiguous),
			"Several brokers of transport_url_file have an RPC queue of "+abridged(ambiguous)+
				", and all would be deleted",
			"name one file for each cell of this cloud, and delete queues that a host has left in a former cell")
	}
	if len(fine) > 0 {
		ck.add(Fine, Queues, "", "The RPC queues of "+count(len(fine), "host")+" can be deleted after a fencing", "")
	}
}
