package main

import (
	"fmt"
	"os"
	"os/exec"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// broker is RabbitMQ's default login and address.
const broker = "guest:guest@127.0.0.1:5672/"

// brokerStart is how long RabbitMQ may take to start on a busy machine.
const brokerStart = 5 * time.Minute

// purge evacuates a host whose RPC queue is on a real RabbitMQ.
func purge(s *site) {
	if !s.offers("supervise", "--transport-url-file") {
		return
	}
	if err := startBroker(s); err != nil {
		s.check(fmt.Errorf("start RabbitMQ: %w", err))
		return
	}
	s.check(os.WriteFile(s.path("nova.conf"), []byte("[DEFAULT]\ntransport_url = rabbit://"+broker+"\n"), 0o600))
	s.failWithQueuedRequest(host)
	s.supervise("ctl1", "--transport-url-file="+s.path("nova.conf"))
	s.await(records, "phase=evacuated .*purged=")
}

// startBroker starts a RabbitMQ that has the host's queue. It ends with the recorder's namespace.
func startBroker(s *site) error {
	server := exec.Command("/usr/lib/rabbitmq/bin/rabbitmq-server")
	server.Env = []string{"PATH=" + systemPath, "HOME=" + s.dir, "RABBITMQ_NODENAME=rabbit@localhost",
		"RABBITMQ_MNESIA_BASE=" + s.dir, "RABBITMQ_LOG_BASE=" + s.dir, "RABBITMQ_CONFIG_FILE=" + s.path("rabbitmq"),
		"RABBITMQ_CONF_ENV_FILE=" + s.path("env"), "RABBITMQ_ENABLED_PLUGINS_FILE=" + s.path("plugins"),
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=+S 1 +sbwt none +sbwtdcpu none +sbwtdio none"}
	if err := server.Start(); err != nil {
		return err
	}
	const url = "amqp://" + broker
	connection, err := amqp.Dial(url)
	for deadline := time.Now().Add(brokerStart); err != nil && time.Now().Before(deadline); {
		time.Sleep(time.Second)
		connection, err = amqp.Dial(url)
	}
	if err != nil {
		return err
	}
	defer connection.Close()
	channel, err := connection.Channel()
	if err != nil {
		return err
	}
	for _, queue := range []string{"compute", "compute." + host} {
		if _, err := channel.QueueDeclare(queue, true, false, false, false, nil); err != nil {
			return err
		}
	}
	return nil
}
