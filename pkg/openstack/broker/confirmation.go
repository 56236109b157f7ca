package broker

// Confirmation is how well a purge is known to have left nothing behind. A greater value proves more.
type Confirmation int

// The confirmations.
const (
	// Unconfirmed: a message may remain, for example with the dead host's connection.
	Unconfirmed Confirmation = iota
	// ByMajority: most nodes have found the queues empty and without a consumer, and none has contradicted them. Another
	// one is running, but has not agreed. It may be isolated, and deliver a message at any later time.
	ByMajority
	// ByRunningNodes: the same, but no other node answers a login, or the URL names no other. Such a node is most likely
	// down. If it has just lost its peers, it may still hold a message, and its clients may be about to repeat one.
	ByRunningNodes
	// ByAllNodes: every node has found that, and there are several. A single address may be that of a load balancer.
	ByAllNodes
)
