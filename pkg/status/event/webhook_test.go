package event

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"
)

// receiver is a fake receiver that answers as the test wants.
type receiver struct {
	mu      sync.Mutex
	answers []int // the first answers; then 200
	got     []string
}

func (r *receiver) RoundTrip(request *http.Request) (*http.Response, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	body, _ := io.ReadAll(request.Body)
	var n Notification
	if err := json.Unmarshal(body, &n); err != nil {
		return nil, err
	}
	if request.Header.Get(SignatureHeader) != Sign(body, "secret") {
		return nil, errors.New("the signature is wrong")
	}
	code := http.StatusOK
	if len(r.answers) > 0 {
		code, r.answers = r.answers[0], r.answers[1:]
	}
	if code == 0 {
		return nil, &net.OpError{Op: "dial", Err: errors.New("refused")}
	}
	if code == http.StatusOK {
		r.got = append(r.got, n.ID)
	}
	return &http.Response{StatusCode: code, Status: http.StatusText(code), Body: http.NoBody}, nil
}

func (r *receiver) has() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.got, " ")
}

func TestANoticeReachesItsReceiver(t *testing.T) {
	for _, c := range []struct {
		name    string
		answers []int
		after   time.Duration
		want    string
		log     string
	}{
		{"at once", nil, 0, "a b", ""},
		{"when it is back, in order", []int{0, 503, 401, 302}, 16 * time.Second, "a b", "refused; retrying"},
		{"unless it cannot read it", []int{400}, 0, "b", "event fenced of compute-1 was not delivered"},
		{"or is away for an hour", slices.Repeat([]int{503}, 80), 62 * time.Minute, "", "was not delivered"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &receiver{answers: c.answers}
				logger, logged := logtest.NewNullLogger()
				w := NewWebhook(Receiver{URL: "https://hooks.example.org/token",
					Secret: func() (string, error) { return "secret", nil },
					First:  func(context.Context) (bool, error) { return true, nil }, Log: logrus.NewEntry(logger)},
					nothingStands)
				w.client.Transport = r
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				go w.Run(ctx)
				w.Enqueue(Notification{ID: "a", Name: Fenced, Host: "compute-1", Time: time.Now()})
				w.Enqueue(Notification{ID: "b", Name: Held, Host: "compute-1", Time: time.Now()})
				synctest.Sleep(c.after)
				if got := r.has(); got != c.want {
					t.Errorf("it got %q, expected %q", got, c.want)
				}
				text := ""
				for _, e := range logged.AllEntries() {
					text += e.Message + "\n"
				}
				if !strings.Contains(text, c.log) || strings.Contains(text, "token") ||
					strings.Contains(text, "secret") {
					t.Errorf("the log has %s", text)
				}
			})
		})
	}
}

func TestOneSupervisorTellsAndTheNextOneWhenItDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, first := &receiver{}, false
		var mu sync.Mutex
		w := NewWebhook(Receiver{URL: "https://hooks.example.org",
			Secret: func() (string, error) { return "secret", nil },
			First:  func(context.Context) (bool, error) { mu.Lock(); defer mu.Unlock(); return first, nil },
			Log:    logrus.NewEntry(logrus.New())}, nothingStands)
		w.client.Transport = r
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go w.Run(ctx)
		w.Enqueue(Notification{ID: "old", Time: time.Now()})
		w.Enqueue(Notification{ID: "mine", Time: time.Now(), localOnly: true})
		time.Sleep(standbyRetention + reviewInterval + time.Second)
		w.Enqueue(Notification{ID: "new", Time: time.Now()})
		time.Sleep(standbyRetention / 2)
		if got := r.has(); got != "mine" {
			t.Errorf("while another one tells: %q", got)
		}
		mu.Lock()
		first = true
		mu.Unlock()
		synctest.Sleep(reviewInterval)
		if got := r.has(); got != "mine new" {
			t.Errorf("when that one is dead: %q", got)
		}
	})
}

func nothingStands() []Notification { return nil }

func TestWebhookOrder(t *testing.T) {
	of := func(id string, name Name, host string) Notification {
		return Notification{ID: id, Name: name, Host: host}
	}
	finding := of("finding", NeedsLook, "c1")
	part := func(host string) Notification { return Notification{ID: host, Name: Unfenced, Host: host, PartOf: "g"} }
	for _, c := range []struct {
		name   string
		queued []Notification
		want   string
	}{
		{"a fencing overtakes findings and other hosts",
			[]Notification{finding, of("held", Held, "c1"), of("fenced", Fenced, "c2")},
			"fenced held finding"},
		{"but not its own host", []Notification{of("held", Held, "c1"), of("gone", ReturnedToService, "c2"),
			of("fenced", Fenced, "c2")},
			"gone fenced held"},
		{"parts delay only their own host", []Notification{part("c2"), part("c3"), finding, of("fenced", Fenced, "c3"),
			{ID: "group", Name: Cleared, Host: "*", Hosts: []string{"c2", "c3", "c4"}}},
			"c3 fenced group finding c2"},
		{"and are dropped first", append(slices.Repeat([]Notification{part("c2")}, queueSize), finding),
			"finding" + strings.Repeat(" c2", queueSize-1)},
		{"findings cannot crowd it out", append(slices.Repeat([]Notification{finding}, 2*queueSize),
			of("fenced", Fenced, "c1")),
			"fenced" + strings.Repeat(" finding", queueSize-1)},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &receiver{}
				w, _ := testWebhook(r, func() bool { return true }, nothingStands)
				for _, n := range c.queued {
					w.Enqueue(n)
				}
				go w.Run(t.Context())
				time.Sleep(time.Second)
				if got := r.has(); got != c.want {
					t.Errorf("got %.100q", got)
				}
			})
		})
	}
}

func testWebhook(r *receiver, first func() bool, standing func() []Notification) (*Webhook, *logtest.Hook) {
	logger, logged := logtest.NewNullLogger()
	w := NewWebhook(Receiver{URL: "https://hooks.example.org", Secret: func() (string, error) { return "secret", nil },
		First: func(context.Context) (bool, error) { return first(), nil }, Log: logrus.NewEntry(logger)}, standing)
	w.client.Transport = r
	return w, logged
}

func TestWebhookDeliversWhatStillHolds(t *testing.T) {
	held := Notification{ID: "held", Name: Held, Host: "c1"}
	group := digest("c1 c2 c3")
	var many []Notification
	for _, host := range []string{"c1", "c2", "c3"} {
		many = append(many, Notification{ID: host, Name: Unprotected, Host: host, announced: true})
	}
	for _, c := range []struct {
		name             string
		queued, standing []Notification
		answers          []int
		firstAfter       time.Duration
		want             string
	}{
		{name: "once, if all goes well", queued: []Notification{held}, standing: []Notification{held}, want: "held"},
		{name: "after a restart", standing: []Notification{held}, want: "held"},
		{name: "after a late failover", queued: []Notification{{ID: "over"}, held}, standing: []Notification{held},
			firstAfter: time.Hour, want: "held"},
		{name: "not while another supervisor sends", standing: []Notification{held}, firstAfter: 24 * time.Hour},
		{name: "without quorum, if no other knows", standing: []Notification{{ID: "mine", localOnly: true}},
			firstAfter: 24 * time.Hour, want: "mine"},
		{name: "after two hours without a receiver", queued: []Notification{{ID: "over"}, held},
			standing: []Notification{held}, answers: slices.Repeat([]int{503}, 130), want: "held"},
		{name: "not if the receiver has rejected it", standing: []Notification{held}, answers: []int{400}},
		{name: "a group and its parts", standing: many, want: group + " c1 c2 c3"},
		{name: "each of them once", queued: grouped(many), standing: many[1:], want: group + " c1 c2 c3"},
		{name: "a lost part without its group", queued: grouped(many)[:1], standing: many, want: group + " c1 c2 c3"},
		{name: "a lost group", queued: grouped(many)[1:], standing: many, want: "c1 c2 c3 " + group + " c1 c2 c3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, began := &receiver{answers: c.answers}, time.Now()
				w, _ := testWebhook(r, func() bool { return time.Since(began) >= c.firstAfter },
					func() []Notification { return c.standing })
				for _, n := range c.queued {
					w.Enqueue(n)
				}
				go w.Run(t.Context())
				time.Sleep(3 * time.Hour)
				if got := r.has(); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestWebhookLogsWhatItLeavesBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, logged := testWebhook(&receiver{answers: []int{503}}, func() bool { return true }, nothingStands)
		w.Enqueue(Notification{ID: "a"})
		ctx, stop := context.WithTimeout(t.Context(), minBackoff/2)
		defer stop()
		w.Run(ctx)
		if last := logged.LastEntry().Message; !strings.Contains(last, "not delivered: 1") {
			t.Error(last)
		}
	})
}

func TestSendTest(t *testing.T) {
	for code, want := range map[int]string{204: "", 302: "302 Found", 400: "400 Bad Request", 503: "503 Service"} {
		var got []Notification
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var n Notification
			_ = json.NewDecoder(r.Body).Decode(&n)
			got = append(got, n)
			w.WriteHeader(code)
		}))
		err := Receiver{URL: server.URL + "/token"}.SendTest(t.Context(), "ctl1")
		server.Close()
		if len(got) != 1 || got[0].Name != Test || got[0].ID == "" || got[0].By != "ctl1" {
			t.Errorf("%d: the receiver has %+v", code, got)
		}
		if (err == nil) != (want == "") ||
			err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "token")) {
			t.Errorf("%d: %v", code, err)
		}
	}
}

func TestARetryTrustsANewCAInTheSystemStore(t *testing.T) {
	bundle := filepath.Join(t.TempDir(), "bundle.pem")
	t.Setenv("SSL_CERT_FILE", bundle)
	t.Setenv("SSL_CERT_DIR", t.TempDir())
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	w := NewWebhook(Receiver{URL: server.URL}, nil)
	postTwice := func() error {
		_ = w.post(t.Context(), Notification{})
		return w.post(t.Context(), Notification{})
	}
	if postTwice() == nil {
		t.Fatal("an unknown CA is trusted")
	}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(bundle, ca, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := postTwice(); err != nil {
		t.Error(err)
	}
}
