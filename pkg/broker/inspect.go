package broker

import (
	"context"
	"crypto/rand"
	"strings"
	"sync"
	"time"
)

// loginTimeout limits the login to each node during an inspection. RabbitMQ takes three seconds to refuse a password.
const loginTimeout = 8 * time.Second

// Report is the result of inspecting the broker of one file.
type Report struct {
	File string
	// ID is the broker's ID, empty if the file is unusable.
	ID string
	// Err says why queues cannot be deleted there. If it is nil, the other fields are complete.
	Err error
	// NodeErr is about nodes that do not accept the login, while another one does.
	NodeErr error
	// Consumers has the number of consumers of each host whose queue exists there.
	Consumers map[string]int
}

// Inspect tries the access to each broker, and looks up the queues of hosts. It changes nothing.
func (c *Client) Inspect(ctx context.Context, hosts []string) []Report {
	reports := make([]Report, len(c.files))
	var wg sync.WaitGroup
	for i, file := range c.files {
		wg.Go(func() {
			r := &reports[i]
			r.File, r.Consumers = file, map[string]int{}
			r.Err = c.inspect(ctx, hosts, r)
		})
	}
	wg.Wait()
	return reports
}

func (c *Client) inspect(ctx context.Context, hosts []string, r *Report) error {
	t, err := readTransport(r.File)
	if err != nil {
		return err
	}
	r.ID = t.id()
	if failures := t.tryNodes(ctx); len(failures) == len(t.nodes) {
		return failures
	} else if failures != nil {
		r.NodeErr = failures
	}
	return c.stateOf(r.ID).withSession(ctx, t, func(s *session) error {
		// RabbitMQ checks the permission before it looks for the queue, and no host has this name.
		if err := s.deleteQueues("nova-evac-check-" + strings.ToLower(rand.Text())); err != nil {
			return err
		}
		for _, host := range hosts {
			exists, consumers, err := s.find(Queue(host))
			if err != nil {
				return err
			}
			if exists {
				r.Consumers[host] = consumers
			}
		}
		return nil
	})
}

// tryNodes logs in to each node, and returns the failures.
func (t transport) tryNodes(ctx context.Context) (failures errorList) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	results := make(chan error)
	for _, n := range t.nodes {
		go func() {
			s, err := t.open(ctx, n)
			if err == nil {
				s.close()
			}
			results <- err
		}()
	}
	for range t.nodes {
		if err := <-results; err != nil {
			failures = append(failures, err)
		}
	}
	return failures
}
