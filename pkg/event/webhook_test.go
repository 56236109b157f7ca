package event

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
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
					First:  func(context.Context) (bool, error) { return true, nil }, Log: logrus.NewEntry(logger)})
				w.client.Transport = r
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				go w.Run(ctx)
				w.Enqueue(Notification{ID: "a", Name: Fenced, Host: "compute-1", Time: time.Now()})
				w.Enqueue(Notification{ID: "b", Name: Held, Host: "compute-1", Time: time.Now()})
				time.Sleep(c.after)
				synctest.Wait()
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
			Log:    logrus.NewEntry(logrus.New())})
		w.client.Transport = r
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go w.Run(ctx)
		w.Enqueue(Notification{ID: "old", Time: time.Now()})
		w.Enqueue(Notification{ID: "mine", Time: time.Now(), localOnly: true})
		time.Sleep(standbyRetention + standbyInterval + time.Second)
		w.Enqueue(Notification{ID: "new", Time: time.Now()})
		time.Sleep(standbyRetention / 2)
		if got := r.has(); got != "mine" {
			t.Errorf("while another one tells: %q", got)
		}
		mu.Lock()
		first = true
		mu.Unlock()
		time.Sleep(standbyInterval)
		synctest.Wait()
		if got := r.has(); got != "mine new" {
			t.Errorf("when that one is dead: %q", got)
		}
	})
}

func TestAReceiverThatHangsIsInNobodysWay(t *testing.T) {
	w := NewWebhook(Receiver{}) // nobody takes anything
	for range queueSize + 7 {
		w.Enqueue(Notification{})
	}
	if lost := w.dropped.Load(); lost != 7 {
		t.Errorf("%d are lost", lost)
	}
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
