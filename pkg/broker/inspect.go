package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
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
	// NameUnverified is true if the file has a CA, but does not say whether to verify the broker's name.
	NameUnverified bool
	// Consumers has the number of consumers of each host whose queue exists there.
	Consumers map[string]int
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

// Inspect tries the access to each broker, and looks up the queues of hosts. It changes nothing.
func (c *Client) Inspect(ctx context.Context, hosts []string) []Report {
	return inParallel(c.files, func(file string) Report {
		r := Report{File: file, Consumers: map[string]int{}}
		r.Err = c.inspect(ctx, hosts, &r)
		return r
	})
}

func (c *Client) inspect(ctx context.Context, hosts []string, r *Report) error {
	t, err := readTransport(r.File)
	if err != nil {
		return err
	}
	nodes := t.distinctNodes()
	r.ID, r.SingleAddress, r.NameUnverified = t.id(), len(nodes) == 1, t.nameUnverified
	var usable []node
	var failures errorList
	for i, err := range inParallel(nodes, func(n node) error { return c.tryNode(ctx, t, n) }) {
		if err != nil {
			failures = append(failures, err)
		} else {
			usable = append(usable, nodes[i])
		}
	}
	if support(len(usable), 0, len(nodes)) == Unconfirmed {
		return failures
	} else if failures != nil {
		r.NodeErr = failures
	}
	s, err := c.open(ctx, t, usable[0])
	if err != nil {
		return err
	}
	defer s.close()
	for _, host := range hosts {
		if q, err := s.look(Queue(host)); err == nil {
			r.Consumers[host] = q.Consumers
		} else if replyCode(err) != amqp.NotFound {
			return s.failure("look up "+Queue(host), err)
		}
	}
	return nil
}

// tryNode tests the login to a node, and the permissions. Each entry of a URL has its own user.
func (c *Client) tryNode(ctx context.Context, t transport, n node) error {
	s, err := c.open(ctx, t, n)
	if err != nil {
		return err
	}
	defer s.close()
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
