package nova

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// pipes is a network without sockets, so that a simulated clock goes on.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error   { p.once.Do(func() { close(p.closed) }); return nil }
func (p *pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 80} }

func (p *pipes) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	p.conns <- theirs
	return ours, nil
}

// simulated runs a test under a simulated clock, with a cloud and a client of it.
func simulated(t *testing.T, answer http.HandlerFunc, change func(*cloud, *Options),
	test func(*testing.T, *cloud, *Client)) {
	synctest.Test(t, func(t *testing.T) {
		network := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
		c := &cloud{t: t, max: "2.93", regions: []string{"one"}, valid: map[string]bool{}, answer: answer}
		c.server = httptest.NewUnstartedServer(http.HandlerFunc(c.serve))
		c.server.Listener.Close()
		c.server.Listener = network
		c.server.Start()
		defer c.server.Close()
		o := c.options()
		o.Dial = network.dial
		change(c, &o)
		client, err := Connect(o)
		if err != nil {
			t.Fatal(err)
		}
		test(t, c, client)
		client.access.Load().http.CloseIdleConnections()
	})
}

// set changes the text that letsIn or renewed points to. The client may read that text at the same time.
func (c *cloud) set(text *string, value string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*text = value
}

// renewed sets Options.Renew, which gives the same options with *onDisk as the password.
func (c *cloud) renewed(o *Options, onDisk *string) {
	again := *o
	o.Renew = func() (Options, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		again.Password = Secret(*onDisk)
		return again, nil
	}
}

// letsIn makes Keystone accept only *password.
func (c *cloud) letsIn(password *string) {
	c.login = func(w http.ResponseWriter, _ *http.Request) {
		if !strings.Contains(c.loginBody, fmt.Sprintf("%q", *password)) {
			fault(w, 401, "error", "The request you have made requires authentication.")
			return
		}
		token := fmt.Sprintf("token-%d", c.logins)
		c.valid[token] = true
		w.Header().Set("X-Subject-Token", token)
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, `{"token":{"catalog":[{"type":"compute","endpoints":[
			{"interface":"internal","region":"one","url":"`+c.server.URL+`/compute/v2.1"}]}]}}`)
	}
}

func TestAPasswordThatWasChangedIsReadAgainWhenKeystoneRefusesTheOldOne(t *testing.T) {
	cloud := newCloud(t, says(`{"services": []}`))
	right, onDisk := thePassword, thePassword
	cloud.letsIn(&right)
	client := cloud.client(func(o *Options) {
		again := *o
		o.Renew = func() (Options, error) { again.Password = Secret(onDisk); return again, nil }
	})
	if err := client.check(t.Context()); err != nil {
		t.Fatal(err)
	}
	right, onDisk = "n3w-"+thePassword, "n3w-"+thePassword
	cloud.expire()
	if err := client.check(t.Context()); err != nil {
		t.Error(err)
	}
	if cloud.loginCount() != 3 {
		t.Errorf("%d logins, expected one that was refused and two that were not", cloud.loginCount())
	}
	if err := client.LoginRefused(); err != nil {
		t.Error(err)
	}
	noSecretIn(t, "the log", cloud.log.String())
}

func TestRefusedLoginsBecomeRareAndANewPasswordEndsThem(t *testing.T) {
	right, onDisk := thePassword, "stale"
	simulated(t, says(`{"services": []}`), func(c *cloud, o *Options) {
		c.letsIn(&right)
		o.Password = "stale"
		again := *o
		o.Renew = func() (Options, error) { again.Password = Secret(onDisk); return again, nil }
	}, func(t *testing.T, c *cloud, client *Client) {
		began := time.Now()
		var tried []int
		var first string
		for time.Since(began) < 3*time.Minute {
			before := c.loginCount()
			err := client.check(t.Context())
			checkKind(t, err, ErrNotSent)
			if first == "" {
				first = err.Error()
			}
			if err.Error() != first {
				t.Fatalf("%v, after %s: a record that waits for it would change", err, first)
			}
			if c.loginCount() > before {
				tried = append(tried, int(time.Since(began)/time.Second))
			}
			want := "logins at Keystone have been refused since " + began.Format(time.TimeOnly)
			if err := client.LoginRefused(); err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("it says %v", err)
			}
			time.Sleep(time.Second)
		}
		if diff := cmp.Diff([]int{0, 5, 15, 35, 75, 135}, tried); diff != "" {
			t.Error("logins at these seconds:", diff)
		}
		onDisk = right
		changed := time.Now()
		for client.check(t.Context()) != nil {
			time.Sleep(time.Second)
		}
		if took := time.Since(changed); took > minRenewInterval {
			t.Errorf("the new password was used after %v", took)
		}
		if err := client.LoginRefused(); err != nil {
			t.Error(err)
		}
	})
}

// supervise asks like the goroutines of a supervisor, each at its own pace. It gives the longest wait for an answer,
// and the time of the last failure.
func supervise(ctx context.Context, client *Client, duration time.Duration) (longest time.Duration, failed time.Time) {
	var mu sync.Mutex
	var all sync.WaitGroup
	end := time.Now().Add(duration)
	for _, pause := range []time.Duration{30 * time.Second, 11 * time.Second, 5 * time.Second} {
		all.Go(func() {
			for time.Now().Before(end) {
				began := time.Now()
				err := client.check(ctx)
				mu.Lock()
				longest = max(longest, time.Since(began))
				if err != nil && time.Now().After(failed) {
					failed = time.Now()
				}
				mu.Unlock()
				time.Sleep(pause)
			}
		})
	}
	all.Wait()
	return longest, failed
}

func TestARefusedLoginIsTriedAgainThoughTheTokenServes(t *testing.T) {
	for _, tt := range []struct {
		name   string
		refuse func(t *testing.T, c *cloud, client *Client, right, onDisk *string)
		mend   func(c *cloud, right, onDisk *string)
	}{
		{"where Keystone refused the token and the login for a moment, and then takes both",
			func(t *testing.T, c *cloud, client *Client, right, _ *string) {
				valid := c.expire()
				c.set(right, "another")
				checkKind(t, client.check(t.Context()), ErrNotSent)
				c.restore(valid)
			}, func(c *cloud, right, _ *string) { c.set(right, thePassword) }},
		{"where a wrong password came with SIGHUP, and the right one without",
			func(t *testing.T, c *cloud, client *Client, _, onDisk *string) {
				c.set(onDisk, "wrong")
				checkKind(t, client.Renew(t.Context()), ErrNotSent)
			}, func(c *cloud, _, onDisk *string) { c.set(onDisk, thePassword) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			right, onDisk := thePassword, thePassword
			simulated(t, says(`{"services": []}`), func(c *cloud, o *Options) {
				c.letsIn(&right)
				c.renewed(o, &onDisk)
			}, func(t *testing.T, c *cloud, client *Client) {
				if err := client.check(t.Context()); err != nil {
					t.Fatal(err)
				}
				tt.refuse(t, c, client, &right, &onDisk)
				before := c.loginCount()
				supervise(t.Context(), client, 5*time.Minute)
				if err := client.LoginRefused(); err == nil {
					t.Error("the login is refused, and it does not say so")
				}
				if n := c.loginCount() - before; n < 5 || n > 10 {
					t.Errorf("%d logins in five minutes, expected one a minute, and some more at the beginning", n)
				}
				tt.mend(c, &right, &onDisk)
				_, failed := supervise(t.Context(), client, maxLoginBackoff+time.Second)
				if !failed.IsZero() {
					t.Error("it failed, and the token is good")
				}
				if err := client.LoginRefused(); err != nil {
					t.Errorf("Keystone lets the login pass, and it says %v", err)
				}
			})
		})
	}
}

func TestALoginIsGivenUpAndBegunAgainWhateverKeystoneDoes(t *testing.T) {
	hang := func(c *cloud, _ http.ResponseWriter, r *http.Request) {
		c.mu.Unlock() // the cloud goes on with other requests
		<-r.Context().Done()
		c.mu.Lock()
	}
	cut := func(*cloud, http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	refuse := func(_ *cloud, w http.ResponseWriter, _ *http.Request) { fault(w, 401, "error", "no such password") }
	away := func(_ *cloud, w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "3600")
		fault(w, 503, "error", "away")
	}
	for _, tt := range []struct {
		name   string
		phases []phase       // three minutes each
		within time.Duration // how long requests may fail after all is well again
	}{
		{"it refuses", phases(refuse), minRenewInterval},
		{"it hangs", phases(hang), 75 * time.Second},
		{"it ends connections", phases(cut), 0},
		{"it asks to be left alone for an hour", phases(away), maxRetryAfter},
		{"it refuses, hangs and ends connections", phases(refuse, hang, cut), minRenewInterval},
		{"it ends connections, refuses and hangs", phases(cut, refuse, hang), 75 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			right, onDisk := thePassword, thePassword
			simulated(t, says(`{"services": []}`), func(c *cloud, o *Options) {
				c.letsIn(&right)
				o.Timeout = 75 * time.Second
				c.renewed(o, &onDisk)
			}, func(t *testing.T, c *cloud, client *Client) {
				if err := client.check(t.Context()); err != nil {
					t.Fatal(err)
				}
				well := c.login
				c.set(&right, "another")
				c.expire()
				for i, phase := range tt.phases {
					c.set(&onDisk, fmt.Sprintf("a mistake %d", i))
					c.mu.Lock()
					c.login = func(w http.ResponseWriter, r *http.Request) { phase(c, w, r) }
					c.mu.Unlock()
					if longest, _ := supervise(t.Context(), client, 3*time.Minute); longest > 76*time.Second {
						t.Errorf("an answer took %v", longest)
					}
				}
				c.set(&onDisk, "another")
				c.mu.Lock()
				c.login = well
				c.mu.Unlock()
				mended := time.Now()
				_, failed := supervise(t.Context(), client, 3*time.Minute)
				if took := failed.Sub(mended); took > tt.within+time.Second {
					t.Errorf("it failed %v after all was well", took)
				}
				if err := client.LoginRefused(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

type phase func(*cloud, http.ResponseWriter, *http.Request)

func phases(all ...phase) []phase { return all }

func TestALoginDoesNotWaitForAStorageThatHangs(t *testing.T) {
	right := thePassword
	var hangs chan struct{}
	simulated(t, says(`{"services": []}`), func(c *cloud, o *Options) {
		c.letsIn(&right)
		hangs = make(chan struct{}) // made here, because it belongs to the simulated time
		again := *o
		o.Password = "stale"
		o.Renew = func() (Options, error) { <-hangs; return again, nil }
	}, func(t *testing.T, c *cloud, client *Client) {
		for range 4 {
			began := time.Now()
			checkKind(t, client.check(t.Context()), ErrNotSent)
			if took := time.Since(began); took > 2*readTimeout {
				t.Errorf("an answer took %v", took)
			}
		}
		const trouble = "reload the credentials: the files were not read within 10s"
		if n := strings.Count(c.log.String(), trouble); n != 1 {
			t.Errorf("the log says it %d times: %s", n, c.log.String())
		}
		close(hangs)
		time.Sleep(minRenewInterval)
		if err := client.check(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestALoginHasAConnectionOfItsOwn(t *testing.T) {
	right := thePassword
	cloud := newCloud(t, nil)
	var used sync.Map // addresses of connections
	cloud.answer = func(w http.ResponseWriter, r *http.Request) {
		used.Store(r.RemoteAddr, true)
		says(`{"services": []}`)(w, r)
	}
	cloud.letsIn(&right)
	letsIn := cloud.login
	cloud.login = func(w http.ResponseWriter, r *http.Request) {
		if _, kept := used.Load(r.RemoteAddr); kept {
			panic(http.ErrAbortHandler)
		}
		letsIn(w, r)
	}
	client := cloud.client()
	for range 3 {
		if err := client.check(t.Context()); err != nil {
			t.Fatal(err)
		}
		cloud.expire()
	}
}

func TestRenewReadsAtOnceAndKeepsWhatItHasWhereItCannot(t *testing.T) {
	cloud := newCloud(t, says(`{"services": []}`))
	right := thePassword
	cloud.letsIn(&right)
	var again Options
	var trouble error
	client := cloud.client(func(o *Options) {
		again = *o
		o.Renew = func() (Options, error) { return again, trouble }
	})
	if err := client.check(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name   string
		change func()
		want   string
	}{
		{"nothing has changed", func() {}, ""},
		{"a file is missing", func() { trouble = os.ErrNotExist }, "reload the credentials: file does not exist"},
		{"another cloud", func() { trouble, again.AuthURL = nil, "http://other/v3" },
			"auth_url or region_name has changed"},
		{"a certificate is missing", func() { again.AuthURL, again.CACert = client.options.AuthURL, "/nonexistent" },
			"cacert: open /nonexistent"},
		{"a password that Keystone refuses", func() { again.CACert, again.Password = "", "wrong" },
			"requires authentication"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.change()
			switch err := client.Renew(t.Context()); {
			case tt.want == "" && err != nil, tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)):
				t.Errorf("got %v, expected %s", err, tt.want)
			}
			if n := cloud.loginCount(); tt.want == "" && n != 1 {
				t.Errorf("%d logins, though the token serves", n)
			}
			if err := client.check(t.Context()); err != nil {
				t.Error("the token that was there is not used any more:", err)
			}
		})
	}
}

func TestSIGHUPTriesALoginThatWasRefusedAtOnce(t *testing.T) {
	cloud := newCloud(t, says(`{"services": []}`))
	right := "of tomorrow"
	cloud.letsIn(&right)
	client := cloud.client(func(o *Options) {
		again := *o
		o.Renew = func() (Options, error) { return again, nil }
	})
	checkKind(t, client.check(t.Context()), ErrNotSent)
	right = thePassword
	if err := client.Renew(t.Context()); err != nil {
		t.Error(err)
	}
	if err := client.LoginRefused(); err != nil {
		t.Error(err)
	}
}

func TestALoginThatPassesIsNotCalledRefusedWhereTheCatalogueLacksNova(t *testing.T) {
	cloud := newCloud(t, says(`{"services": []}`))
	client := cloud.client(func(o *Options) { o.Region = "two" })
	passes := cloud.login
	cloud.login = func(w http.ResponseWriter, _ *http.Request) { fault(w, 401, "error", "no") }
	checkKind(t, client.check(t.Context()), ErrNotSent)
	cloud.login = passes
	client.refusal.Load().until = time.Now()
	const want = "the catalogue has no compute endpoint"
	if err := client.check(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
		t.Error(err)
	}
	if err := client.LoginRefused(); err != nil {
		t.Error(err)
	}
}

func TestACertificateAuthorityThatWasChangedIsReadAgain(t *testing.T) {
	cloud := newCloud(t, says(`{"services": []}`))
	cloud.server.Close()
	cloud.server = httptest.NewUnstartedServer(http.HandlerFunc(cloud.serve))
	cloud.server.Config.ErrorLog = log.New(io.Discard, "", 0)
	var connections atomic.Int32
	cloud.server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	cloud.server.StartTLS()
	t.Cleanup(cloud.server.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	right := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cloud.server.Certificate().Raw})
	if err := os.WriteFile(ca, right, 0o600); err != nil {
		t.Fatal(err)
	}
	onDisk := ""
	client := cloud.client(func(o *Options) {
		again := *o
		o.Renew = func() (Options, error) { again.CACert = onDisk; return again, nil }
	})
	began := time.Now()
	for range 3 {
		err := client.check(t.Context())
		checkKind(t, err, ErrNotSent)
		if err := client.LoginRefused(); err == nil || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("it says %v", err)
		}
	}
	if n := connections.Load(); n != 1 && time.Since(began) < loginBackoff {
		t.Errorf("%d connections at once", n)
	}
	onDisk = ca
	client.renewal.last = time.Time{}
	if err := client.check(t.Context()); err != nil {
		t.Error(err)
	}
	if err := client.LoginRefused(); err != nil {
		t.Error(err)
	}
	if n := strings.Count(cloud.log.String(), "level=warning"); n != 1 {
		t.Errorf("%d warnings, expected one: %s", n, cloud.log.String())
	}
}

// selfSigned writes a new certificate and its key into files.
func selfSigned(t *testing.T, certFile, keyFile string) *x509.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	made, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []struct {
		path, kind string
		content    []byte
	}{{certFile, "CERTIFICATE", made}, {keyFile, "PRIVATE KEY", private}} {
		text := pem.EncodeToMemory(&pem.Block{Type: file.kind, Bytes: file.content})
		if err := os.WriteFile(file.path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cert, err := x509.ParseCertificate(made)
	if err != nil {
		t.Fatal(err)
	}
	return cert
}

func TestAClientCertificateThatWasChangedIsReadAgain(t *testing.T) {
	for _, tt := range []struct {
		name    string
		expired bool // the token, too, so that Keystone is the first to refuse the old one
	}{
		{"where Nova refuses the old one", false},
		{"where Keystone refuses the old one", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cert, key := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
			var trusted atomic.Pointer[x509.CertPool]
			renew := func() {
				pool := x509.NewCertPool()
				pool.AddCert(selfSigned(t, cert, key))
				trusted.Store(pool)
			}
			renew()
			cloud := newCloud(t, says(`{"services": []}`))
			cloud.server.Close()
			cloud.server = httptest.NewUnstartedServer(http.HandlerFunc(cloud.serve))
			cloud.server.Config.ErrorLog = log.New(io.Discard, "", 0)
			cloud.server.TLS = &tls.Config{}
			cloud.server.StartTLS()
			t.Cleanup(cloud.server.Close)
			cloud.server.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
				return &tls.Config{Certificates: cloud.server.TLS.Certificates,
					ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: trusted.Load()}, nil
			}
			client := cloud.client(func(o *Options) {
				o.Insecure, o.ClientCert, o.ClientKey = true, cert, key
				again := *o
				o.Renew = func() (Options, error) { return again, nil }
			})
			if err := client.check(t.Context()); err != nil {
				t.Fatal(err)
			}
			renew()
			cloud.server.CloseClientConnections()
			if tt.expired {
				client.session.Store(nil)
			}
			if err := client.check(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestACatalogueIsReadAgainWhereNovaHasMoved(t *testing.T) {
	proxy := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	for _, tt := range []struct {
		name string
		old  http.HandlerFunc // what is at the old address; nil for nothing
		ask  func(*Client, context.Context) error
		kind error // nil if the request succeeds
		sent int   // requests at the new address
	}{
		{"and nobody listens at its old address", nil, (*Client).check, nil, 1},
		{"and a proxy knows nothing at its old address", proxy(404), (*Client).check, nil, 1},
		{"and a proxy says that it is gone", proxy(410), (*Client).check, nil, 1},
		{"but what changes something is not sent again", proxy(404), (*Client).evacuateOne, ErrRefused, 0},
		{"and not where Nova itself knows no such thing",
			func(w http.ResponseWriter, _ *http.Request) { fault(w, 404, "itemNotFound", "no such thing") },
			(*Client).check, ErrNotFound, 0},
		{"and not where Nova fails", proxy(503), (*Client).check, ErrAnswered, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var moved bool
			old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case moved:
					tt.old(w, r)
				case r.URL.Path == "/v2.1/":
					_, _ = io.WriteString(w, `{"version": {"id": "v2.1", "version": "2.90"}}`)
				default:
					_, _ = io.WriteString(w, `{"services": []}`)
				}
			}))
			defer old.Close()
			cloud := newCloud(t, says(`{"services": []}`))
			cloud.login = func(w http.ResponseWriter, _ *http.Request) {
				address := old.URL + "/v2.1"
				if moved {
					address = cloud.server.URL + "/compute/v2.1"
				}
				cloud.valid["t"] = true
				w.Header().Set("X-Subject-Token", "t")
				w.WriteHeader(http.StatusCreated)
				fmt.Fprintf(w, `{"token":{"catalog":[{"type":"compute","endpoints":[
					{"interface":"internal","url":%q}]}]}}`, address)
			}
			client := cloud.client()
			if err := client.check(t.Context()); err != nil {
				t.Fatal(err)
			}
			moved = true
			if tt.old == nil {
				old.Close()
			}
			err := tt.ask(client, t.Context())
			if tt.kind == nil && err != nil {
				t.Error(err)
			}
			if tt.kind != nil {
				checkKind(t, err, tt.kind)
			}
			if n := len(cloud.sent()); n != tt.sent {
				t.Errorf("%d requests at the new address, expected %d", n, tt.sent)
			}
			before := cloud.loginCount()
			for range 5 {
				_ = tt.ask(client, t.Context())
			}
			if n := cloud.loginCount() - before; n > 0 {
				t.Errorf("%d more logins at once", n)
			}
		})
	}
}

func TestACatalogueIsReadAgainTwiceAMinuteAtMost(t *testing.T) {
	simulated(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) },
		func(*cloud, *Options) {}, func(t *testing.T, c *cloud, client *Client) {
			began := time.Now()
			var logins []int
			for time.Since(began) < 100*time.Second {
				before := c.loginCount()
				checkKind(t, client.check(t.Context()), ErrRefused)
				if c.loginCount() > before {
					logins = append(logins, int(time.Since(began)/time.Second))
				}
				time.Sleep(time.Second)
			}
			if diff := cmp.Diff([]int{0, 30, 60, 90}, logins); diff != "" {
				t.Error("logins at these seconds:", diff)
			}
		})
}

func (c *Client) evacuateOne(ctx context.Context) error { return c.Evacuate(ctx, "a", "") }

func TestAServiceThatAsksForQuietIsLeftAlone(t *testing.T) {
	for _, tt := range []struct {
		name       string
		code       int
		retryAfter string
		kind       error
		throttle   time.Duration
	}{
		{"for as many seconds as a limit asks", 429, "30", ErrNotSent, 30 * time.Second},
		{"for as long as a service that is away asks", 503, "20", ErrAnswered, 20 * time.Second},
		{"but no longer than a minute", 503, "86400", ErrAnswered, time.Minute},
		{"however long it asks for", 503, "999999999999999999", ErrAnswered, time.Minute},
		{"and not where it asks for none", 429, "", ErrNotSent, 0},
		{"and not where it asks for a time that is past", 429, "-5", ErrNotSent, 0},
		{"and not where it asks with nonsense", 429, "soon", ErrNotSent, 0},
		{"and not for an error of another kind", 500, "30", ErrAnswered, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			answered := 0
			simulated(t, func(w http.ResponseWriter, _ *http.Request) {
				answered++
				w.Header().Set("Retry-After", tt.retryAfter)
				fault(w, tt.code, "overLimit", "This request was rate-limited.")
			}, func(*cloud, *Options) {}, func(t *testing.T, c *cloud, client *Client) {
				first := client.Evacuate(t.Context(), "a", "")
				checkKind(t, first, tt.kind)
				began := time.Now()
				for answered == 1 {
					err := client.Evacuate(t.Context(), "a", "")
					if answered == 1 {
						checkKind(t, err, ErrNotSent)
						if !strings.Contains(err.Error(), "it asks clients to back off (Retry-After)") ||
							err.Error() != first.Error() {
							t.Fatalf("%v, after %v", err, first)
						}
					}
					time.Sleep(time.Second)
				}
				if took := time.Since(began) - time.Second; took < tt.throttle || took > tt.throttle+time.Second {
					t.Errorf("it was asked again after %v, expected %v", took, tt.throttle)
				}
				said := 0
				if tt.throttle > 0 {
					said = 1 + int(tt.throttle/maxRetryAfter) // with the pause that has just begun
				}
				if n := strings.Count(c.log.String(), "nothing is sent to it for"); n != said {
					t.Errorf("the log has it %d times, expected %d: %s", n, said, c.log.String())
				}
			})
		})
	}
	t.Run("until a date by its own clock", func(t *testing.T) {
		h := http.Header{"Date": {"Sun, 01 Mar 2026 03:00:00 GMT"}, "Retry-After": {"Sun, 01 Mar 2026 03:00:07 GMT"}}
		if got := retryAfter(h, time.Now()); got != 7*time.Second {
			t.Error(got)
		}
	})
}

func TestAStrangersAnswerIsCalledWhatItIs(t *testing.T) {
	page := func(text string) []byte { return []byte("\n<!DOCTYPE html><html><head>" + text + "</head></html>") }
	for _, tt := range []struct {
		name string
		code int
		to   string
		body []byte
		want string
	}{
		{"a redirect", 301, "https://keystone:5000/v3/auth/tokens", page("<title>301</title>"),
			"Moved Permanently: it redirects to https://keystone:5000/v3/auth/tokens, is the address correct?"},
		{"a redirect without what it asks for", 302, "https://u:pw@horizon/login/?next=/secret#x", nil,
			"Found: it redirects to https://u:xxxxx@horizon/login/, is the address correct?"},
		{"a page with a title", 503, "", page("<title>Back\n &amp; soon</title>"),
			"Service Unavailable, an HTML page (Back & soon)"},
		{"a page with a heading", 503, "", []byte("<html><body><h1 class=x><b>503</b> Unavailable</h1>"),
			"Service Unavailable, an HTML page (503 Unavailable)"},
		{"a page without one", 200, "", []byte("<html>login</html>"), "OK, an HTML page"},
		{"plain text", 503, "", []byte("no healthy upstream"), "Service Unavailable"},
		{"Nova's own words", 503, "", []byte(`{"x": {"message": "cell down"}}`), "cell down"},
		{"Nova's own error, without the wish to have it reported", 500, "",
			[]byte(`{"computeFault": {"message": "Unexpected API Error. Please report this at ` +
				`http://bugs.launchpad.net/nova/ and attach the Nova API log if possible.\n` +
				`<class 'oslo_db.exception.DBConnectionError'>"}}`),
			"Unexpected API Error. <class 'oslo_db.exception.DBConnectionError'>"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := http.Header{}
			if tt.to != "" {
				h.Set("Location", tt.to)
			}
			if got, _ := classify(tt.code, h, tt.body); got != tt.want {
				t.Errorf("got %q, expected %q", got, tt.want)
			}
		})
	}
	t.Run("a page in the place of a list", func(t *testing.T) {
		_, err := newCloud(t, says("<html><title>maintenance</title>")).client().Services(t.Context())
		checkKind(t, err, ErrAnswered)
		if !strings.HasSuffix(err.Error(), "unexpected response from Nova: an HTML page (maintenance)") {
			t.Error(err)
		}
	})
}
