package broker

// Purge is the result of an attempt to empty a host's RPC queues.
type Purge struct {
	// Broker is the ID of the broker that has the host's queue, twelve hexadecimal digits. It is set whenever a node has
	// found the queue, because messages may then have been dropped, even if nothing confirms it.
	Broker       string
	Confirmation Confirmation
}

// Confirmation is how well a purge is known to have left nothing behind. A greater value proves more.
type Confirmation int

// The confirmations.
const (
	// Unconfirmed: a message may remain, for example with the dead host's connection.
	Unconfirmed Confirmation = iota
	// ByMajority: most nodes have found the queues empty and without a consumer, and none has contradicted them. A node
	// that has not answered may be isolated, and deliver a message later that was published through it.
	ByMajority
	// ByAllNodes: every node has found that, and there are several. A single address may be that of a load balancer.
	ByAllNodes
)
