package broker

import (
	"bytes"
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
	"sync"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const rabbitServer = "/usr/lib/rabbitmq/bin/rabbitmq-server"

// definitions has Nova's user, the least-privilege user of the manual, and one that may delete only the main queue.
const definitions = `{
"vhosts": [{"name": "/"}, {"name": "cell2"}, {"name": "other"}],
"users": [{"name": "nova", "password": "s3cret", "tags": ""}, {"name": "least", "password": "s3cret", "tags": ""},
	{"name": "partial", "password": "s3cret", "tags": ""}],
"permissions": [
	{"user": "nova", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"},
	{"user": "nova", "vhost": "cell2", "configure": ".*", "write": ".*", "read": ".*"},
	{"user": "least", "vhost": "/", "configure": "^compute(-alt)?\\.", "write": "^$", "read": "^$"},
	{"user": "partial", "vhost": "/", "configure": "^compute\\.", "write": "^$", "read": "^$"}]}`

const rabbitConf = `listeners.tcp.1 = %[2]s
listeners.ssl.1 = %[3]s
ssl_options.certfile = %[1]s/server.pem
ssl_options.keyfile = %[1]s/server.pem
ssl_options.cacertfile = %[1]s/ca.pem
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = false
ssl_cert_login_from = common_name
auth_mechanisms.1 = PLAIN
auth_mechanisms.2 = EXTERNAL
load_definitions = %[1]s/definitions.json
disk_free_limit.absolute = 1MB
vm_memory_high_watermark.absolute = 1GB
`

// rabbit is the one real RabbitMQ of this package's tests. They use hosts of different names.
type rabbit struct {
	dir, address, tlsAddress string
	processes                []*exec.Cmd
}

var (
	shared      rabbit
	startShared = sync.OnceValue(shared.start)
)

func TestMain(m *testing.M) {
	defer shared.stop()
	m.Run()
}

// realRabbit starts the broker at its first call, and makes the test parallel.
func realRabbit(t *testing.T) *rabbit {
	t.Helper()
	if _, err := os.Stat(rabbitServer); err != nil && os.Getenv("CI") != "true" {
		t.Skip("rabbitmq-server is not installed")
	}
	t.Parallel()
	if err := startShared(); err != nil {
		t.Fatal(err)
	}
	return &shared
}

func (r *rabbit) start() (err error) {
	if r.dir, err = os.MkdirTemp("", "rabbit"); err != nil {
		return err
	}
	ports, err := freePorts(4)
	if err != nil {
		return err
	}
	r.address, r.tlsAddress = "127.0.0.1:"+ports[0], "127.0.0.1:"+ports[1]
	files := certificates()
	files["definitions.json"], files["plugins"] = definitions, "[rabbitmq_auth_mechanism_ssl]."
	files["rabbitmq.conf"] = fmt.Sprintf(rabbitConf, r.dir, r.address, r.tlsAddress)
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	log, err := os.Create(filepath.Join(r.dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	exited := make(chan error, 2)
	for _, argv := range [][]string{{"epmd"}, {rabbitServer}} {
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + r.dir, "LANG=C.UTF-8",
			"ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT=" + ports[2], "RABBITMQ_DIST_PORT=" + ports[3],
			"RABBITMQ_NODENAME=test@localhost", "RABBITMQ_CONF_ENV_FILE=/dev/null", "RABBITMQ_LOGS=-",
			"RABBITMQ_CONFIG_FILE=" + r.dir + "/rabbitmq.conf", "RABBITMQ_ENABLED_PLUGINS_FILE=" + r.dir + "/plugins",
			"RABBITMQ_MNESIA_BASE=" + r.dir, "RABBITMQ_LOG_BASE=" + r.dir,
			// With this variable, the script replaces itself with Erlang, which then gets the signal below.
			"RUNNING_UNDER_SYSTEMD=true",
			"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1} +S 2:2 +sbwt none " +
				"+sbwtdcpu none +sbwtdio none"}
		cmd.Dir, cmd.Stdout, cmd.Stderr = r.dir, log, log
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			return err
		}
		r.processes = append(r.processes, cmd)
		go func() { exited <- cmd.Wait() }()
	}
	for timeout := time.After(5 * time.Minute); ; {
		if r.accepts() {
			return nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
			continue
		case <-exited:
		case <-timeout:
		}
		output, _ := os.ReadFile(log.Name())
		return fmt.Errorf("RabbitMQ did not start:\n%s", output)
	}
}

func (r *rabbit) accepts() bool {
	for _, address := range []string{r.address, r.tlsAddress} {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return false
		}
		conn.Close()
	}
	return true
}

func (r *rabbit) stop() {
	for _, cmd := range r.processes {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	}
	os.RemoveAll(r.dir)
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

// file writes a nova.conf for a vhost of the broker.
func (r *rabbit) file(t *testing.T, user, vhost string) string {
	return writeFile(t, conf("rabbit://"+user+":s3cret@"+r.address+"/"+vhost))
}

// novaClient does what Nova's services do on a vhost.
type novaClient struct {
	t    *testing.T
	conn *amqp.Connection
}

func dialAsNova(t *testing.T, address, vhost string) novaClient {
	t.Helper()
	conn, err := amqp.DialConfig("amqp://nova:s3cret@"+address, amqp.Config{Vhost: vhost})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.CloseDeadline(time.Now().Add(time.Second)) })
	return novaClient{t, conn}
}

func (n novaClient) do(f func(*amqp.Channel) error) {
	n.t.Helper()
	channel := must(n.conn.Channel())
	if err := f(channel); err != nil {
		n.t.Fatal(err)
	}
}

// declare creates durable queues of a type, classic or quorum.
func (n novaClient) declare(kind string, queues ...string) {
	n.t.Helper()
	n.do(func(c *amqp.Channel) error {
		defer c.Close()
		for _, queue := range queues {
			if _, err := c.QueueDeclare(queue, true, false, false, false, amqp.Table{"x-queue-type": kind}); err != nil {
				return err
			}
		}
		return nil
	})
}

func (n novaClient) cast(queue, body string) {
	n.t.Helper()
	n.do(func(c *amqp.Channel) error {
		if err := c.Confirm(false); err != nil {
			return err
		}
		confirmation := must(c.PublishWithDeferredConfirm("", queue, true, false, amqp.Publishing{Body: []byte(body)}))
		if !confirmation.Wait() {
			return errors.New("the broker rejected the message")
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

func (n novaClient) expect(exists bool, queues ...string) {
	n.t.Helper()
	for _, queue := range queues {
		channel := must(n.conn.Channel())
		_, err := channel.QueueDeclarePassive(queue, false, false, false, false, nil)
		if err != nil && replyCode(err) != amqp.NotFound || (err == nil) != exists {
			n.t.Errorf("%s: want exists=%t, got %v", queue, exists, err)
		}
		channel.Close()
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

// deadNode accepts connections, and never answers.
func deadNode(t *testing.T) string { return relay(t, func(net.Conn) {}) }

// tap is a way to the broker that shows each of the client's frames to onSend first. If it returns false, the frame is
// lost.
func (r *rabbit) tap(t *testing.T, onSend func(frame []byte) bool) string {
	const greeting, header, trailer = 8, 7, 1 // sizes in bytes
	return relay(t, func(client net.Conn) {
		server := must(net.Dial("tcp", r.address))
		defer server.Close()
		go io.Copy(client, server)
		io.CopyN(server, client, greeting)
		for {
			var frame bytes.Buffer
			if _, err := io.CopyN(&frame, client, header); err != nil {
				return
			}
			io.CopyN(&frame, client, int64(binary.BigEndian.Uint32(frame.Bytes()[3:]))+trailer)
			if onSend(frame.Bytes()) {
				server.Write(frame.Bytes())
			}
		}
	})
}
