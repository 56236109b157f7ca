package lab

import (
	"context"
	"net"

	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sys/unix"
)

// StartRabbit starts a RabbitMQ beside novasim, unless one runs. novasim does not use it.
func (l *Lab) StartRabbit(ctx context.Context) error {
	_, err := l.run(ctx, longTimeout, unix.SIGKILL, "rabbit.sh")
	return err
}

// ConsumeQueues listens on that broker as the hosts' nova-computes would, until the connection is closed.
func (l *Lab) ConsumeQueues(ctx context.Context, hosts ...string) (*amqp.Connection, error) {
	conn, err := amqp.DialConfig("amqp://guest:guest@"+l.net+".250:5672/", amqp.Config{
		Dial: func(network, address string) (net.Conn, error) { return l.dial(ctx, network, address) },
	})
	if err != nil {
		return nil, err
	}
	channel, err := conn.Channel()
	for _, host := range hosts {
		if err == nil {
			_, err = channel.QueueDeclare("compute."+host, true, false, false, false, nil)
		}
		if err == nil {
			_, err = channel.Consume("compute."+host, "", false, false, false, false, nil)
		}
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
