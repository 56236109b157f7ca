package check

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// brokerTimeout limits the inspection of the brokers, which asks each node about each host.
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
	if f.Cluster == nil || len(f.Cluster.Config.OfType(ocf.Supervisor.Name)) == 0 {
		return
	}
	waits := "stays off"
	if !f.Supervisor.Refence {
		waits = "waits behind the gate"
	}
	ck.add(Hint, Queues, "",
		"nova-evac cannot purge a failed host's RPC queues. A host with a queued request "+waits+" until they are "+
			"purged by hand. If it executes a stale request, it may stop an instance, or start a second guest "+
			"(split brain)",
		"set transport_url_file on "+ocf.Supervisor.Name+" (docs/configuring.md, \"Queued RPC messages\")")
}

func (ck *checker) checkBrokerAccess(r broker.Report) {
	const found = "RPC queues cannot be purged with transport_url_file: "
	const someNodes = "Some nodes of the broker cannot be used: "
	switch lack, lacksPermission := errors.AsType[*broker.PermissionError](r.Err); {
	case lacksPermission:
		ck.add(Broken, Queues, "",
			"The RabbitMQ user of "+r.File+" lacks the permission to purge RPC queues. Until it has that, the rules "+
				`without broker access apply (docs/reference/broker.md, "Without access to the broker")`,
			"if only nova-evac has this user, replace its permissions on a node of RabbitMQ: "+grantCommand(lack))
	case errors.Is(r.Err, broker.ErrRefused):
		ck.add(Broken, Queues, "", found+oneLine(r.Err),
			"correct transport_url in "+r.File+", or give its user access to that vhost "+
				`(docs/reference/broker.md, "A RabbitMQ user for nova-evac")`)
	case errors.Is(r.Err, broker.ErrUnverified):
		ck.add(Broken, Queues, "", found+oneLine(r.Err), certificateRemedy(r.File))
	case errors.Is(r.Err, broker.ErrUnavailable):
		ck.add(Warning, Queues, "", found+oneLine(r.Err),
			"check RabbitMQ, and the addresses and TLS options in "+r.File+"; a purge needs most of its nodes")
	case r.Err != nil:
		ck.add(Broken, Queues, "", found+oneLine(r.Err), "correct or install that file on every controller")
	case errors.Is(r.NodeErr, broker.ErrUnverified):
		ck.add(Warning, Queues, "", someNodes+oneLine(r.NodeErr), certificateRemedy(r.File))
	case r.NodeErr != nil:
		ck.add(Warning, Queues, "", someNodes+oneLine(r.NodeErr),
			"check those nodes, and their entries in "+r.File)
	case r.SingleAddress:
		ck.add(Hint, Queues, "",
			"The transport_url of "+r.File+" has one address, which may hide a cluster. So nova-evac cannot "+
				"notice an isolated node, and a fenced host may wait longer for its return",
			"if RabbitMQ has several nodes, name each of them in a file for transport_url_file")
	}
	for _, node := range slices.Sorted(maps.Keys(r.Unseen)) {
		ck.add(Warning, Queues, "",
			"RabbitMQ may be split: its node "+node+" does not see the RPC queue or the consumer of "+
				abridged(r.Unseen[node])+", which another node sees. No purge is confirmed by all nodes until that ends",
			"run 'rabbitmqctl cluster_status' on each node, and restart one that has lost its peers. If "+node+
				" belongs to another broker, remove it from "+r.File)
	}
}

// certificateRemedy is the advice for broker.ErrUnverified.
func certificateRemedy(file string) string {
	return "for an unknown authority, set ssl_ca_file in " + file + ", or add the CA to the system's store on every " +
		"controller. For a wrong name, give transport_url the names that the certificates have. Renew one that has " +
		`expired (docs/reference/broker.md, "TLS")`
}

// grantCommand returns the command that leaves a user with the least permissions for a purge.
func grantCommand(lack *broker.PermissionError) string {
	const nothing = "^$"
	configure := nothing
	if lack.NeedsConfigure {
		configure = broker.QueuePattern
	}
	command := "rabbitmqctl set_permissions --vhost"
	for _, word := range []string{lack.Vhost, cmp.Or(lack.User, "USER"), configure, nothing, broker.QueuePattern} {
		command += " '" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return command
}

// checkHostQueues verifies that each host's queue is on exactly one broker, and that the host listens there. A queue of
// that name anywhere else could make a purge count as confirmed while the real queue keeps its requests.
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
				"nova-evac purges the wrong queue, and trusts that (split brain)",
			"check that nova-compute is running there, and has a transport_url of transport_url_file")
	}
	if len(ambiguous) > 0 {
		ck.add(Warning, Queues, soleName(ambiguous),
			"Several brokers of transport_url_file have an RPC queue of "+abridged(ambiguous)+
				", and all would be purged",
			"name one file for each cell of this cloud, and delete queues that a host has left in a former cell, "+
				"while all its nodes are up")
	}
	if len(fine) > 0 {
		ck.add(Fine, Queues, "", "The RPC queues of "+count(len(fine), "host")+" can be purged after a fencing", "")
	}
}
