package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/nova-evac/nova-evac/pkg/util/tlsexpiry"
)

// QueuePattern matches the RPC queues of all compute hosts, in a RabbitMQ permission.
const QueuePattern = `^compute(-alt)?\.`

// Report is the result of inspecting the broker of one file.
type Report struct {
	File string
	// ID is the broker's ID, empty if the file is unusable.
	ID string
	// Err says why no purge can be confirmed there. If it is nil, the other fields are complete.
	Err error
	// NodeErr is about the nodes that cannot be used, while most can.
	NodeErr error
	// SingleAddress is true if the URL has one address, so that no purge is confirmed ByAllNodes.
	SingleAddress bool
	// Consumers has the number of consumers of each host whose queue exists there: the highest that a node reports.
	Consumers map[string]int
	// Unseen has, by a node's address, the hosts whose queue or consumer another node sees, and this one does not. The
	// broker may be split then.
	Unseen map[string][]string
	// Certificates are those of the nodes that can be used, and our own.
	Certificates []tlsexpiry.Use
}

// PermissionError is the ErrRefused of a user who can log in, but lacks a permission that a purge needs.
type PermissionError struct {
	// User is empty if a certificate names the user.
	User, Vhost string
	// NeedsConfigure is true if this RabbitMQ requires the permission "configure" as well as "read".
	NeedsConfigure bool
	Err            error
}

func (e *PermissionError) Error() string { return e.Err.Error() }

func (e *PermissionError) Unwrap() error { return e.Err }

// Inspect tries the access to each broker, and looks up the queues of hosts through every node. It changes nothing.
func (c *Client) Inspect(ctx context.Context, hosts []string) []Report {
	return inParallel(c.files, func(file string) Report {
		r := Report{File: file, Consumers: map[string]int{}, Unseen: map[string][]string{}}
		r.Err = c.inspect(ctx, hosts, &r)
		return r
	})
}

func (c *Client) inspect(ctx context.Context, hosts []string, r *Report) error {
	t, err := c.transportOf(r.File)
	if err != nil {
		return err
	}
	nodes := t.distinctNodes()
	r.ID, r.SingleAddress = t.id(), len(nodes) == 1
	var usable []nodeView
	var failures errorList
	for _, view := range inParallel(nodes, func(n node) nodeView { return c.viewThrough(ctx, t, n, hosts) }) {
		if view.err != nil {
			failures = append(failures, view.err)
		} else {
			usable = append(usable, view)
		}
	}
	if support(len(usable), 0, len(nodes)) == Unconfirmed {
		return failures
	}
	for _, view := range usable {
		r.Certificates = append(r.Certificates, view.certificates...)
		for host, n := range view.consumers {
			r.Consumers[host] = max(r.Consumers[host], n)
		}
	}
	for _, view := range usable {
		if unseen := view.unseen(r.Consumers); len(unseen) > 0 {
			// A quorum queue reports no consumer whenever its leader is slow, so the node gets a second chance.
			again := c.viewThrough(ctx, t, view.node, unseen)
			if again.err != nil {
				failures = append(failures, again.err)
				continue
			}
			maps.Copy(view.consumers, again.consumers)
		}
		if unseen := view.unseen(r.Consumers); len(unseen) > 0 {
			r.Unseen[view.node.address] = unseen
		}
	}
	if failures != nil {
		r.NodeErr = failures
	}
	return nil
}

// nodeView is what one node says about the queues of hosts.
type nodeView struct {
	node node
	// consumers is as in Report. It is complete if err is nil.
	consumers    map[string]int
	certificates []tlsexpiry.Use
	err          error
}

// unseen returns the sorted hosts that have a queue or a consumer in all, and not in the view.
func (v nodeView) unseen(all map[string]int) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(host string) bool {
		n, exists := v.consumers[host]
		return exists && (n > 0 || all[host] == 0)
	})
}

// viewThrough tests the login to a node and the permissions, and looks up the queues of hosts. Each entry of a URL has
// its own user.
func (c *Client) viewThrough(ctx context.Context, t transport, n node, hosts []string) nodeView {
	s, err := c.open(ctx, t, n)
	if err != nil {
		return nodeView{err: err}
	}
	defer s.close()
	if err := s.tryPermissions(t, n); err != nil {
		return nodeView{err: err}
	}
	view := nodeView{node: n, consumers: map[string]int{}, certificates: s.certificates(t.tls)}
	for _, host := range hosts {
		stop := s.limit(lookupTimeout)
		q, err := s.look(Queue(host))
		stop()
		if err == nil {
			view.consumers[host] = q.Consumers
		} else if replyCode(err) != amqp.NotFound {
			return nodeView{err: s.failure("look up "+Queue(host), err)}
		}
	}
	return view
}

// lookupTimeout limits each lookup of an inspection. An isolated node may accept a login, and then hang.
const lookupTimeout = 10 * time.Second

// tryPermissions returns an error unless the session, which is n's, may purge the queues of hosts.
func (s *session) tryPermissions(t transport, n node) error {
	defer s.limit(nodeTimeout)()
	// RabbitMQ checks a permission before it looks for the queue, and no host has this name.
	host := "nova-evac-check-" + strings.ToLower(rand.Text())
	for _, queue := range []string{Queue(host), altQueue(host)} {
		_, lookErr := s.look(queue)
		lookErr, purgeErr := unlessMissing(lookErr), unlessMissing(s.purge(queue))
		if lookErr == nil && purgeErr == nil {
			continue
		}
		err := s.failure("purge "+queue, cmp.Or(purgeErr, lookErr))
		if !errors.Is(err, ErrRefused) {
			return err
		}
		// These two versions require "configure" for a passive declaration. Later ones accept any permission.
		version := s.conn.Properties["version"]
		refusal := &PermissionError{Vhost: t.vhost, Err: err,
			NeedsConfigure: purgeErr == nil || version == "4.2.6" || version == "4.3.0"}
		if !t.external {
			refusal.User = n.user
		}
		return refusal
	}
	return nil
}

func unlessMissing(err error) error {
	if isMissing(err) {
		return nil
	}
	return err
}
