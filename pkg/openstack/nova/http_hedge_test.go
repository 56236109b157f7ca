package nova

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// reply is how a scripted API treats one request.
type reply func(w http.ResponseWriter, r *http.Request, serve http.Handler)

func hangs(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
	_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that the client has gone
	<-r.Context().Done()
}

func hangsInBody(w http.ResponseWriter, r *http.Request, _ http.Handler) {
	_, _ = io.WriteString(w, `{"services": [`)
	w.(http.Flusher).Flush()
	<-r.Context().Done()
}

func answersAfter(d time.Duration) reply {
	return func(w http.ResponseWriter, r *http.Request, serve http.Handler) {
		select {
		case <-time.After(d):
			serve.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	}
}

func failsWith(code int) reply {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { fault(w, code, "error", "no") }
}

func isCut(w http.ResponseWriter, r *http.Request, _ http.Handler) { cut(w, r) }

// script gives the replies to the requests whose path ends with suffix, in order. The last reply repeats.
type script struct {
	suffix  string
	replies []reply

	mu      sync.Mutex
	began   time.Time
	seconds []int // when each request arrived
}

func (s *script) install(c *cloud, _ *Options) {
	s.began = time.Now()
	serve := c.server.Config.Handler
	c.server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, s.suffix) {
			serve.ServeHTTP(w, r)
			return
		}
		s.mu.Lock()
		n := len(s.seconds)
		s.seconds = append(s.seconds, int(time.Since(s.began).Seconds()))
		s.mu.Unlock()
		w.Header().Set("X-Openstack-Request-Id", fmt.Sprint("req-", n))
		s.replies[min(n, len(s.replies)-1)](w, r, serve)
	})
}

func (s *script) arrivals() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.seconds)
}

var noServices = says(`{"services": []}`)

func TestHedge(t *testing.T) {
	const list, version, login = "/os-services", "/v2.1/", "/auth/tokens"
	answers, slow := answersAfter(0), answersAfter(30*time.Second)
	for name, test := range map[string]struct {
		suffix   string
		replies  []reply
		arrivals []int
		seconds  time.Duration
		err      error
	}{
		"answer_in_time":    {list, []reply{answersAfter(2 * time.Second)}, []int{0}, 2, nil},
		"lost_list":         {list, []reply{hangs, answers}, []int{0, 3}, 3, nil},
		"lost_body":         {list, []reply{hangsInBody, answers}, []int{0, 3}, 3, nil},
		"lost_copy":         {list, []reply{hangs, hangs, answers}, []int{0, 3, 9}, 9, nil},
		"lost_version":      {version, []reply{hangs, answers}, []int{0, 3}, 3, nil},
		"lost_login":        {login, []reply{hangs, answers}, []int{0, 3}, 3, nil},
		"slow_nova":         {list, []reply{slow}, []int{0, 3, 9, 21}, 30, nil},
		"lost_and_slow":     {list, []reply{hangs, slow}, []int{0, 3, 9, 21}, 33, nil},
		"copies_fail":       {list, []reply{slow, failsWith(503), isCut, failsWith(429)}, []int{0, 3, 9, 21}, 30, nil},
		"copy_is_refused":   {list, []reply{hangs, failsWith(403)}, []int{0, 3}, 3, ErrRefused},
		"original_fails":    {list, []reply{failsWith(500)}, []int{0}, 0, ErrAnswered},
		"timeout_is_shared": {list, []reply{hangs}, []int{0, 3, 9, 21}, 60, ErrUnknownOutcome},
	} {
		t.Run(name, func(t *testing.T) {
			s := &script{suffix: test.suffix, replies: test.replies}
			simulated(t, noServices, s.install, func(t *testing.T, _ *cloud, client *Client) {
				if err := client.check(t.Context()); !errors.Is(err, test.err) {
					t.Errorf("error %v, want %v", err, test.err)
				}
				if took := time.Since(s.began); took != test.seconds*time.Second || !slices.Equal(s.arrivals(), test.arrivals) {
					t.Errorf("took %v with requests at %v, want %d s and %v", took, s.arrivals(), test.seconds, test.arrivals)
				}
			})
		})
	}
}

func TestHedgeNeverRepeatsAChange(t *testing.T) {
	for _, method := range []string{http.MethodPost, http.MethodPut} {
		s := &script{suffix: "/change", replies: []reply{hangs}}
		simulated(t, noServices, s.install, func(t *testing.T, _ *cloud, client *Client) {
			_, err := client.do(t.Context(), request{op: "change", method: method, path: "change", body: struct{}{}})
			if !errors.Is(err, ErrUnknownOutcome) || len(s.arrivals()) != 1 {
				t.Errorf("%s: requests at %v: %v", method, s.arrivals(), err)
			}
		})
	}
}

// Each refused login counts towards Keystone's lockout of the account.
func TestHedgeSkipsLoginsAfterARefusal(t *testing.T) {
	s := &script{suffix: "/auth/tokens", replies: []reply{failsWith(401), hangs}}
	simulated(t, noServices, s.install, func(t *testing.T, _ *cloud, client *Client) {
		_ = client.check(t.Context())
		time.Sleep(10 * time.Second)
		_ = client.check(t.Context())
		if !slices.Equal(s.arrivals(), []int{0, 10}) {
			t.Errorf("logins at %v", s.arrivals())
		}
	})
}

func TestHedgeUsesANewConnection(t *testing.T) {
	s := &script{suffix: "/os-services", replies: []reply{hangs, answersAfter(0)}}
	var dials atomic.Int32
	count := func(c *cloud, o *Options) {
		s.install(c, o)
		dial := o.Dial
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			dials.Add(1)
			return dial(ctx, network, address)
		}
	}
	simulated(t, noServices, count, func(t *testing.T, _ *cloud, client *Client) {
		var id string
		done := make(chan error)
		go func() { done <- client.check(WithRequestID(t.Context(), &id)) }()
		time.Sleep(2 * time.Second)
		if err := client.check(t.Context()); err != nil { // leaves an idle connection
			t.Error(err)
		}
		before := dials.Load()
		if err := <-done; err != nil || dials.Load() != before+1 {
			t.Errorf("%d new connections: %v", dials.Load()-before, err)
		}
		if id != "req-2" {
			t.Errorf("the request id is %q, want that of the copy", id)
		}
	})
}

func TestHedgeBudget(t *testing.T) {
	const reads = 60
	for name, test := range map[string]struct {
		replies  []reply
		requests int
		within   time.Duration
	}{
		"slow_nova_gets_few_copies": {[]reply{answersAfter(30 * time.Second)}, reads + hedgeBurst + 5, 30 * time.Second},
		"lost_reads_all_get_theirs": {append(slices.Repeat([]reply{hangs}, reads+hedgeBurst), answersAfter(0)),
			2*reads + hedgeBurst, 15 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			s := &script{suffix: "/os-services", replies: test.replies}
			simulated(t, noServices, s.install, func(t *testing.T, _ *cloud, client *Client) {
				var all sync.WaitGroup
				for range reads {
					all.Go(func() {
						if err := client.check(t.Context()); err != nil {
							t.Error(err)
						}
					})
				}
				all.Wait()
				if n, took := len(s.arrivals()), time.Since(s.began); n != test.requests || took > test.within {
					t.Errorf("%d requests in %v, want %d within %v", n, took, test.requests, test.within)
				}
			})
		})
	}
}
