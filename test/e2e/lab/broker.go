package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// BrokerAddress returns where the cluster's nodes reach a node of the real Nova's RabbitMQ. Nodes count from 1.
func BrokerAddress(node int) string {
	return fmt.Sprintf("cloud:%d", 15672+10*(node-1)) // as broker_port in nova/env.sh
}

// KillBroker kills a node of RabbitMQ. Its port then refuses connections.
func (l *Lab) KillBroker(ctx context.Context, node int) error {
	_, err := l.nova(ctx, shortTimeout, "broker.sh", "kill", strconv.Itoa(node))
	return err
}

// StartBroker starts a node of RabbitMQ again, with the data that it had, and waits until it is in the cluster.
func (l *Lab) StartBroker(ctx context.Context, node int) error {
	_, err := l.nova(ctx, longTimeout, "broker.sh", "start", strconv.Itoa(node))
	return err
}

// ElectBroker makes a node of RabbitMQ the leader of every quorum queue.
func (l *Lab) ElectBroker(ctx context.Context, node int) error {
	_, err := l.nova(ctx, shortTimeout, "broker.sh", "elect", strconv.Itoa(node))
	return err
}

// BrokerOf returns the node of RabbitMQ through which a host's nova-compute consumes its queue.
func (l *Lab) BrokerOf(ctx context.Context, host string) (int, error) {
	out, err := l.nova(ctx, shortTimeout, "broker.sh", "consumer", host)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(out))
}

// Rabbitmqctl runs that command on a node of RabbitMQ that is up, and returns its standard output.
func (l *Lab) Rabbitmqctl(ctx context.Context, args ...string) (string, error) {
	return l.nova(ctx, shortTimeout, "broker.sh", append([]string{"ctl"}, args...)...)
}

// Combine has a compute host of Nova and a node of RabbitMQ live and die with a controller's power.
func (l *Lab) Combine(controller, host string, brokerNode int) error {
	path := filepath.Join("/tmp/nova-evac-lab-"+l.name, "nodes", controller, "runs")
	return os.WriteFile(path, fmt.Appendln(nil, host, brokerNode), 0o600)
}
