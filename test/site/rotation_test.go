package site

import (
	"fmt"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const rabbitmqctl = "test/lab/rabbit.sh ctl "

func transportURL(password string) string { return "rabbit://nova-evac:" + password + "@cloud:5672/" }

// startBroker starts a RabbitMQ with the user that docs/reference/broker.md describes.
func (s *site) startBroker() {
	s.Helper()
	s.must(s.StartRabbit(s.Context()))
	s.runLocally(rabbitmqctl + "add_user nova-evac " + lab.Password + " || " + // a site that was kept has the user
		rabbitmqctl + "change_password nova-evac " + lab.Password + "\n" +
		rabbitmqctl + `set_permissions --vhost / nova-evac '^$' '^$' '^compute(-alt)?\.'`)
}

// rotate changes nova-evac's password in Keystone and in RabbitMQ, then in the inventory, and runs a playbook. No
// supervisor may need a restart for that.
func (s *site) rotate(password, playbook string, online []string) (out string) {
	s.Helper()
	supervisors := func() (pids string) {
		for _, node := range online {
			pids += s.run(node, "pgrep --full '^[^ ]*nova-evac[^ ]* supervise'")
		}
		return pids
	}
	before := supervisors()
	s.must(s.cloud.ChangePassword(s.Context(), password))
	s.runLocally(rabbitmqctl + "change_password nova-evac " + password + "\n" +
		rabbitmqctl + "close_all_user_connections nova-evac rotated")
	if said, err := s.try("ctl1", cleanCheck); err == nil {
		s.Fatalf("the old passwords still work:\n%s", said)
	}
	for name, value := range map[string]string{"nova_evac_password": password, "nova_evac_transport_url": transportURL(password)} {
		s.setVariable(name, value)
	}
	out = s.playbook(playbook + " -v --diff")
	if strings.Contains(out, password) {
		s.Errorf("it shows the password:\n%s", out)
	}
	s.runOnAll(online, fmt.Sprintf("grep -x %[1]s /etc/nova-evac/password; grep :%[1]s@ /etc/nova-evac/transport.conf", password))
	if after := supervisors(); after != before {
		s.Errorf("the supervisors were %q, and are now %q", before, after)
	}
	return out
}

func rotateLogins(s *site) {
	s.rotate("second-secret", "install", controllers)
	s.run("ctl1", "nova-evac status --wait-protected 1m")
}

// rotateLoginsWithoutController then has a host fail, whose recovery needs both new passwords.
func rotateLoginsWithoutController(s *site) {
	const host = "compute-1"
	s.destroy("ctl3")
	if out := s.rotate("third-secret", s.manual.installWithout, controllers[:2]); !strings.Contains(out, "old secrets: ctl3") {
		s.Errorf("it does not warn of the dead controller:\n%s", out)
	}

	conn, err := s.ConsumeQueues(s.Context())
	s.must(err)
	defer conn.Close()
	channel, err := conn.Channel()
	s.must(err)
	expectQueued := func(count int) {
		s.await(fmt.Sprintf("%d queued requests", count), func() error {
			queue, err := channel.QueueDeclarePassive("compute."+host, true, false, false, false, nil)
			if err == nil && queue.Messages != count {
				err = fmt.Errorf("%+v", queue)
			}
			return err
		})
	}
	s.must(channel.PublishWithContext(s.Context(), "", "compute."+host, false, false, amqp.Publishing{Body: []byte("{}")}))
	expectQueued(1)
	s.recoverFromPowerCut(host)
	expectQueued(0)
}
