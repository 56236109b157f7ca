// Package history interprets Nova's evacuation records, instance actions and heartbeats. It is pure: it reads no clock
// and does no I/O. Package evacuate decides what to do about its results.
//
//	Snapshot, the time of the fencing --> History: for each instance, each evacuation's Outcome, and its Guest
//
// A Guest is one that Nova may not know about. A Time is on Nova's clock, which may be minutes from a controller's, and
// only a Clock converts between them.
//
// # The in-flight window
//
// A request can take effect for api_timeout, counted from the next write that reaches Nova's database, because a locked
// database delays requests too. That InFlightWindow cannot be shorter, because nothing proves that no request is in
// flight. One that is queued in a proxy or for a worker leaves no trace in Nova, whose API has no preconditions. Only
// the dead owner has the token that would have to be revoked. Nor can its order of requests be reconstructed, because
// tags, aggregates and rules change.
//
// # Lost controllers
//
// After a controller's loss, Nova's messaging has a Gap, in which it loses requests. The inputs of gap.go and
// lost_requests.go are only in a supervisor's memory: the heartbeats, when it learned of a fencing, and nova-api's
// answers. A supervisor that lacks them waits longer, or asks an operator. No evidence rules out a late copy from
// RabbitMQ. If both requests reach destinations, Instance.Collision stops further ones, and package verify reports an
// instance that has already moved.
package history
