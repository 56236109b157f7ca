package broker

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/nova-evac/nova-evac/test/support/suite"
)

// sbin has RabbitMQ's programs. For another installation, set RABBITMQ_SBIN, and put its Erlang first in PATH.
var sbin = cmp.Or(os.Getenv("RABBITMQ_SBIN"), "/usr/lib/rabbitmq/bin")

// definitions has Nova's user, the user of the manual, that of the manual of 0.3.0, and one that may purge only the
// main queue.
const definitions = `{
"vhosts": [{"name": "/"}, {"name": "cell2"}, {"name": "other"}],
"users": [{"name": "nova", "password": "s3cret", "tags": ""}, {"name": "least", "password": "s3cret", "tags": ""},
	{"name": "former", "password": "s3cret", "tags": ""}, {"name": "partial", "password": "s3cret", "tags": ""}],
"permissions": [
	{"user": "nova", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"},
	{"user": "nova", "vhost": "cell2", "configure": ".*", "write": ".*", "read": ".*"},
	{"user": "least", "vhost": "/", "configure": "^$", "write": "^$", "read": "^compute(-alt)?\\."},
	{"user": "former", "vhost": "/", "configure": "^compute(-alt)?\\.", "write": "^$", "read": "^$"},
	{"user": "partial", "vhost": "/", "configure": "^$", "write": "^$", "read": "^compute\\."}]}`

// nodeConf leaves a node running that has lost its peers, as RabbitMQ does by default.
const nodeConf = `listeners.tcp.1 = %s
cluster_formation.peer_discovery_backend = classic_config
cluster_formation.classic_config.nodes.0 = r0@localhost
cluster_formation.classic_config.nodes.1 = r1@localhost
cluster_formation.classic_config.nodes.2 = r2@localhost
disk_free_limit.absolute = 1MB
vm_memory_high_watermark.absolute = 1GB
`

const firstNodeConf = `listeners.ssl.1 = %[2]s
ssl_options.certfile = %[1]s/server.pem
ssl_options.keyfile = %[1]s/server.pem
ssl_options.cacertfile = %[1]s/ca.pem
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = false
ssl_cert_login_from = common_name
auth_mechanisms.1 = PLAIN
auth_mechanisms.2 = EXTERNAL
`

// The kinds of queue. A policy mirrors those that have the word in their name.
const quorum, mirrored, classic, transient = "quorum", "mirrored", "classic", "transient"

// rabbit is the one real RabbitMQ of this package's tests, a cluster of three nodes. They use hosts of different names.
type rabbit struct {
	dir, tlsAddress, epmdPort string
	addresses, peerPorts      []string
	// kinds are the durable kinds of queue that this version has.
	kinds   []string
	epmd    *process
	servers [3]*process
}

var (
	shared      rabbit
	startShared = sync.OnceValue(shared.start)
)

func TestMain(m *testing.M) {
	defer shared.stop()
	m.Run()
}

// ownRabbit starts the cluster at its first call. The test has it to itself, and must leave all nodes running.
func ownRabbit(t *testing.T) *rabbit {
	t.Helper()
	suite.Slow(t)
	if _, err := os.Stat(sbin + "/rabbitmq-server"); err != nil {
		suite.Lacks(t, "rabbitmq-server")
	}
	if err := startShared(); err != nil {
		t.Fatal(err)
	}
	return &shared
}

// realRabbit is ownRabbit for a test that disturbs no node. It makes the test parallel.
func realRabbit(t *testing.T) *rabbit {
	t.Helper()
	t.Parallel()
	return ownRabbit(t)
}

func (r *rabbit) start() (err error) {
	if r.dir, err = os.MkdirTemp("", "rabbit"); err != nil {
		return err
	}
	ports, err := freePorts(8)
	if err != nil {
		return err
	}
	r.peerPorts, r.epmdPort, r.tlsAddress = ports[3:6], ports[6], "127.0.0.1:"+ports[7]
	files := certificates()
	files["definitions.json"], files["plugins"] = definitions, "[rabbitmq_auth_mechanism_ssl]."
	files[".erlang.cookie"] = rand.Text()
	for node, port := range ports[:3] {
		r.addresses = append(r.addresses, "127.0.0.1:"+port)
		files[fmt.Sprintf("r%d.conf", node)] = fmt.Sprintf(nodeConf, r.addresses[node])
	}
	files["r0.conf"] += fmt.Sprintf(firstNodeConf, r.dir, r.tlsAddress)
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	if r.epmd, err = launch(r.command(0, "epmd")); err != nil {
		return err
	}
	if err := r.startNodes(0, 1, 2); err != nil {
		return err
	}
	// Only now: a node that is still starting would miss a new vhost.
	if err := r.ctl(0, "import_definitions", r.dir+"/definitions.json"); err != nil {
		return err
	}
	if err := r.await(r.servesNova, 0, 1, 2); err != nil {
		return err
	}
	conn, err := amqp.Dial("amqp://nova:s3cret@" + r.addresses[0])
	if err != nil {
		return err
	}
	defer conn.Close()
	if r.kinds = []string{quorum, classic}; !strings.HasPrefix(fmt.Sprint(conn.Properties["version"]), "3.") {
		return nil
	}
	r.kinds = append(r.kinds, mirrored)
	return r.ctl(0, "set_policy", "mirror", mirrored, `{"ha-mode": "all", "ha-sync-mode": "automatic"}`)
}

func (r *rabbit) command(node int, program string, args ...string) *exec.Cmd {
	const noSpinning = " +sbwt none +sbwtdcpu none +sbwtdio none"
	cmd := exec.Command(program, args...)
	cmd.Dir = r.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + r.dir, "LANG=C.UTF-8",
		"ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT=" + r.epmdPort, "RABBITMQ_DIST_PORT=" + r.peerPorts[node],
		fmt.Sprintf("RABBITMQ_NODENAME=r%d@localhost", node), fmt.Sprintf("RABBITMQ_CONFIG_FILE=%s/r%d.conf", r.dir, node),
		"RABBITMQ_CONF_ENV_FILE=/dev/null", "RABBITMQ_LOGS=-", "RABBITMQ_ENABLED_PLUGINS_FILE=" + r.dir + "/plugins",
		"RABBITMQ_MNESIA_BASE=" + r.dir, "RABBITMQ_LOG_BASE=" + r.dir,
		// With this variable, the script replaces itself with Erlang, which then gets the signal below.
		"RUNNING_UNDER_SYSTEMD=true",
		"RABBITMQ_CTL_ERL_ARGS=+S 1:1" + noSpinning,
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1} +S 2:2" + noSpinning}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return cmd
}

func (r *rabbit) startNodes(nodes ...int) (err error) {
	for _, node := range nodes {
		if r.servers[node], err = launch(r.command(node, sbin+"/rabbitmq-server")); err != nil {
			return err
		}
	}
	return r.await(r.listens, nodes...)
}

func (r *rabbit) await(ready func(node int) bool, nodes ...int) error {
	timeout := time.After(5 * time.Minute)
	for _, node := range nodes {
		for !ready(node) {
			select {
			case <-time.After(100 * time.Millisecond):
				continue
			case <-r.servers[node].exited:
			case <-timeout:
			}
			output, _ := os.ReadFile(r.servers[node].log)
			return fmt.Errorf("node %d of RabbitMQ did not start:\n%s", node, output)
		}
	}
	return nil
}

func (r *rabbit) listens(node int) bool {
	conn, err := net.Dial("tcp", r.addresses[node])
	if err == nil {
		conn.Close()
	}
	return err == nil
}

func (r *rabbit) servesNova(node int) bool {
	for _, login := range []string{"nova:s3cret@%s", "nova:s3cret@%s/cell2", "least:s3cret@%s"} {
		conn, err := amqp.Dial("amqp://" + fmt.Sprintf(login, r.addresses[node]))
		if err != nil {
			return false
		}
		conn.Close()
	}
	return true
}

func (r *rabbit) ctl(node int, args ...string) error {
	if output, err := r.command(node, sbin+"/rabbitmqctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("rabbitmqctl %s: %w: %s", args[0], err, output)
	}
	return nil
}

func (r *rabbit) stop() {
	for _, p := range append(r.servers[:], r.epmd) {
		if p != nil {
			p.kill()
		}
	}
	os.RemoveAll(r.dir)
}

type process struct {
	pid    int
	log    string
	exited chan struct{}
}

func launch(cmd *exec.Cmd) (*process, error) {
	log, err := os.CreateTemp(cmd.Dir, "log")
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{cmd.Process.Pid, log.Name(), make(chan struct{})}
	go func() {
		_ = cmd.Wait()
		close(p.exited)
	}()
	return p, nil
}

func (p *process) signal(s syscall.Signal) {
	select {
	case <-p.exited: // its ID may be another's by now
	default:
		_ = syscall.Kill(-p.pid, s)
	}
}

func (p *process) kill() {
	p.signal(syscall.SIGKILL)
	<-p.exited
}

func freePorts(n int) (ports []string, err error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		ports = append(ports, fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
	}
	return ports, nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// certificates returns PEM files by name. The server's certificate is for the name localhost, and for no address.
func certificates() map[string]string {
	files := map[string]string{}
	var ca *x509.Certificate
	var caKey *ecdsa.PrivateKey
	for _, name := range []string{"stranger", "ca", "server", "least"} {
		key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
		cert := &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{"localhost"},
			NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour)}
		if name == "stranger" || name == "ca" {
			cert.IsCA, cert.BasicConstraintsValid, cert.KeyUsage = true, true, x509.KeyUsageCertSign
			ca, caKey = cert, key
		}
		text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE",
			Bytes: must(x509.CreateCertificate(rand.Reader, cert, ca, key.Public(), caKey))})
		if !cert.IsCA {
			text = append(text,
				pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))})...)
		}
		files[name+".pem"] = string(text)
	}
	return files
}

// fileFor writes a nova.conf with a user's URL.
func fileFor(t *testing.T, user, vhost string, addresses ...string) string {
	login := user + ":s3cret@"
	return writeFile(t, conf("rabbit://"+login+strings.Join(addresses, ","+login)+"/"+vhost))
}

// file writes a nova.conf for a vhost, with all nodes.
func (r *rabbit) file(t *testing.T, user, vhost string) string {
	return fileFor(t, user, vhost, r.addresses...)
}

// novaClient does what Nova's services do on a vhost.
type novaClient struct {
	t    *testing.T
	conn *amqp.Connection
}

// nova connects to a node's default vhost.
func (r *rabbit) nova(t *testing.T, node int) novaClient {
	t.Helper()
	return dialAsNova(t, r.addresses[node], amqp.Config{})
}

func dialAsNova(t *testing.T, address string, config amqp.Config) novaClient {
	t.Helper()
	conn, err := amqp.DialConfig("amqp://nova:s3cret@"+address, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.CloseDeadline(time.Now().Add(time.Second)) })
	return novaClient{t, conn}
}

func (n novaClient) do(f func(*amqp.Channel) error) {
	n.t.Helper()
	channel, err := n.conn.Channel()
	if err == nil {
		err = f(channel)
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// declare creates queues of a kind. The client's node becomes their leader or home.
func (n novaClient) declare(kind string, queues ...string) {
	n.t.Helper()
	arguments := amqp.Table{"x-queue-type": classic}
	if kind == quorum {
		arguments["x-queue-type"] = quorum
	}
	n.do(func(c *amqp.Channel) error {
		defer c.Close()
		for _, queue := range queues {
			if _, err := c.QueueDeclare(queue, kind != transient, false, false, false, arguments); err != nil {
				return err
			}
		}
		return nil
	})
}

func (n novaClient) cast(queue string, bodies ...string) {
	n.t.Helper()
	n.do(func(c *amqp.Channel) error {
		if err := c.Confirm(false); err != nil {
			return err
		}
		for _, body := range bodies {
			message := amqp.Publishing{Body: []byte(body), DeliveryMode: amqp.Persistent}
			if !must(c.PublishWithDeferredConfirm("", queue, true, false, message)).Wait() {
				return errors.New("the broker rejected the message")
			}
		}
		return c.Close()
	})
}

func (n novaClient) consume(queue string) (deliveries <-chan amqp.Delivery) {
	n.t.Helper()
	n.do(func(c *amqp.Channel) (err error) {
		deliveries, err = c.Consume(queue, "", false, false, false, false, nil)
		return err
	})
	return deliveries
}

// receive takes the next request, without an acknowledgement.
func (n novaClient) receive(deliveries <-chan amqp.Delivery, want string) (d amqp.Delivery) {
	n.t.Helper()
	select {
	case d = <-deliveries:
		if string(d.Body) != want {
			n.t.Fatalf("%s delivers %q, not %q", d.RoutingKey, d.Body, want)
		}
	case <-time.After(patience):
		n.t.Fatalf("%q is not delivered", want)
	}
	return d
}

// expectEmpty does what a returning host does, and expects that a new request is the first to arrive.
func (n novaClient) expectEmpty(queues ...string) {
	n.t.Helper()
	for _, queue := range queues {
		deliveries := n.consume(queue)
		n.cast(queue, "new")
		n.receive(deliveries, "new")
	}
}

// await waits until a queue has these numbers of ready messages and of consumers.
func (n novaClient) await(queue string, messages, consumers int) {
	n.t.Helper()
	eventually(n.t, func() error {
		var q amqp.Queue
		n.do(func(c *amqp.Channel) error {
			defer c.Close()
			return declarePassively(queue, &q)(c)
		})
		if q.Messages != messages || q.Consumers != consumers {
			return fmt.Errorf("got %+v, want %d messages and %d consumers", q, messages, consumers)
		}
		return nil
	})
}

// patience ends a wait that would otherwise hang.
const patience = time.Minute

func eventually(t *testing.T, try func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// relay listens on the loopback, and gives each connection to serve. The connections end with the test.
func relay(t *testing.T, serve func(net.Conn)) (address string) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { conn.Close() })
			go serve(conn)
		}
	}()
	return l.Addr().String()
}

// The methods of AMQP 0-9-1, as they appear in a frame.
var (
	connectionOpen  = []byte{0, 10, 0, 40}
	connectionClose = []byte{0, 10, 0, 50}
	queueDeclare    = []byte{0, 50, 0, 10}
	queuePurge      = []byte{0, 50, 0, 30}
	basicConsume    = []byte{0, 60, 0, 20}
	basicCancel     = []byte{0, 60, 0, 30}
)

func isMethod(frame, method []byte) bool { return len(frame) > 7 && bytes.HasPrefix(frame[7:], method) }

// tap is a way to a node that shows each of the client's frames to onSend first. If that returns false, the client has
// lost its power: the node receives nothing more, not even the end of the connection.
func (r *rabbit) tap(t *testing.T, node int, onSend func(frame []byte) bool) string {
	const greeting, header, trailer = 8, 7, 1 // sizes in bytes
	return relay(t, func(client net.Conn) {
		server := must(net.Dial("tcp", r.addresses[node]))
		defer server.Close()
		go io.Copy(client, server)
		io.CopyN(server, client, greeting)
		for {
			var frame bytes.Buffer
			if _, err := io.CopyN(&frame, client, header); err != nil {
				return
			}
			io.CopyN(&frame, client, int64(binary.BigEndian.Uint32(frame.Bytes()[3:]))+trailer)
			if !onSend(frame.Bytes()) {
				<-t.Context().Done()
				return
			}
			server.Write(frame.Bytes())
		}
	})
}
