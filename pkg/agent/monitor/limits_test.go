package monitor

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

func instances(count int) (ids []string) {
	for n := range count {
		ids = append(ids, instance(n))
	}
	return ids
}

// fewQuestions are enough to take all the places of reports, if questions had none of their own.
const fewQuestions = maxConnections + 1

// hungMonitor is a server whose questions wait until their contexts end.
type hungMonitor struct {
	t              *testing.T
	client         *protocol.Client
	address        string
	arrived, ended chan struct{}
}

func newHungMonitor(t *testing.T) hungMonitor {
	m := hungMonitor{t: t, client: &protocol.Client{KeyFile: clusterKey(t)},
		arrived: make(chan struct{}, 2*fewQuestions), ended: make(chan struct{}, 2*fewQuestions)}
	m.address = run(t, Server{KeyFile: clusterKey(t), Domains: noDomains, questionLimit: fewQuestions,
		Answer: func(ctx context.Context, _ protocol.DiskQuestion) (protocol.DiskAnswer, error) {
			m.arrived <- struct{}{}
			<-ctx.Done()
			if context.Cause(ctx) == errClientLeft {
				m.ended <- struct{}{}
			}
			return protocol.DiskAnswer{}, errTimeout
		},
		Guests: func(context.Context, protocol.GuestRequest) (map[string]protocol.Guest, error) { return nil, nil }})
	return m
}

// ask returns the refusal of a question, or nil as soon as it waits. It then waits until ctx ends.
func (m hungMonitor) ask(ctx context.Context, ids []string) error {
	config, err := protocol.LoadKey(m.client.KeyFile)
	must(m.t, err)
	config.NextProtos = []string{protocol.DisksProtocol}
	question, err := json.Marshal(protocol.DiskQuestion{Source: "compute-1", Instances: ids}) // before any limit runs
	must(m.t, err)
	conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", m.address) // a Client would leave by itself
	must(m.t, err)
	context.AfterFunc(ctx, func() { conn.Close() })
	_, err = conn.Write(question)
	must(m.t, err)
	refusal := make(chan error, 1)
	go func() {
		var reply protocol.DiskReply
		refusal <- cmp.Or(json.NewDecoder(conn).Decode(&reply), errors.New(reply.Error))
		conn.Close()
	}()
	select {
	case <-m.arrived:
		return nil
	case err := <-refusal:
		return err
	}
}

// Nothing runs in parallel: on one CPU, a large question would keep another case's handshake past its limit.
func TestAMonitorRefusesAQuestionPastItsLimitsAndStillReports(t *testing.T) {
	for name, c := range map[string]struct {
		waiting, ids int
		want         error
	}{
		"their number":   {fewQuestions, 1, errTooMany},
		"their size":     {8, 6000, errTooMuch},
		"the size of it": {0, 300_000, errTooLarge}, // more than the sockets' buffers hold
	} {
		t.Run(name, func(t *testing.T) {
			m, ids := newHungMonitor(t), slices.Repeat(instances(1), c.ids)
			for range c.waiting {
				must(t, m.ask(t.Context(), ids))
			}
			expectError(t, m.ask(t.Context(), ids), c.want.Error())
			_, err := m.client.Ask(t.Context(), m.address)
			must(t, err)
			_, err = m.client.AskGuests(t.Context(), m.address,
				protocol.GuestRequest{Host: "compute-2", Instances: instances(6000)})
			must(t, err)
		})
	}
}

func TestARequestForGuestsHasTheSameSizeLimit(t *testing.T) {
	m := newHungMonitor(t)
	_, err := m.client.AskGuests(t.Context(), m.address, protocol.GuestRequest{Host: "a", Instances: instances(7000)})
	expectError(t, err, errTooLarge.Error())
}

func TestAQuestionEndsWhenItsClientLeaves(t *testing.T) {
	m := newHungMonitor(t)
	ctx, leave := context.WithCancel(t.Context())
	must(t, m.ask(ctx, nil))
	leave()
	select {
	case <-m.ended:
	case <-time.After(ample):
		t.Error("the question has waited on")
	}
}

func TestAChildCanFindAllInstancesThatMayWait(t *testing.T) {
	t.Parallel()
	var result lookResult
	ids := instances(maxWaitingSize / len(`"`+instance(0)+`",`))
	const script = "import json\nprint(json.dumps({'found': json.load(sys.stdin)}))"
	must(t, newMachine(t).onlyProcess().run(t.Context(), script, ample, ids, &result))
	if !slices.Equal(result.Found, ids) {
		t.Errorf("found: got %d, want %d", len(result.Found), len(ids))
	}
}

func TestDeletionsDoNotPileUpWhileTheMarkHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := watchFakeStorage(t, func(r lookRequest) bool { return r.Write != 0 })
		synctest.Wait()
		for n := range 2 * maxRetired {
			s.retire([]string{fmt.Sprint("compute-", n)})
		}
		if len(s.retired) != maxRetired {
			t.Errorf("waiting deletions: got %d, want %d", len(s.retired), maxRetired)
		}
	})
}

// FuzzRequests sends the same bytes as a question and as a request for guests. Nothing that is malformed may reach a
// child, no guest but the named one may be touched, and each request must give back its share of the budget.
func FuzzRequests(f *testing.F) {
	for _, seed := range []string{
		`{"source":"compute-1","instances":["ID"],"retired":["compute-9"]}`,
		`{"source":"../a","instances":["../ID"],"retired":["a/b",""]}`,
		`{"source":"compute-1","instances":["ID/.."]}`,
		`{"host":"compute-2","instances":["ID"],"remove":{"ID":"1999-12-31T23:59:00Z"}}`,
		`{"host":"compute-2","instances":["ID"],"remove":{"ID":"1999-12-31T23:58:00Z"}}`,
		`{"host":"compute-3","instances":["ID"],"remove":{"ID":"1999-12-31T23:59:00Z"}}`,
		`{"instances":[null,1`, `null`, ``, strings.Repeat("[", 20_000),
	} {
		f.Add([]byte(strings.ReplaceAll(seed, "ID", leftover)))
	}
	isID, isFileName := regexp.MustCompile(`^[0-9a-f-]{36}$`).MatchString,
		regexp.MustCompile(`^\w[^/\x00\s]*$`).MatchString
	f.Fuzz(func(t *testing.T, text []byte) {
		onHost(t, func(t *testing.T, h *fakeHost) {
			storage := watchFakeStorage(t, func(r lookRequest) bool {
				if slices.ContainsFunc(r.Instances, func(id string) bool { return !isID(id) }) ||
					slices.ContainsFunc(r.Retired, func(host string) bool { return !isFileName(host) }) {
					t.Errorf("a child has got %+v", r)
				}
				return false
			})
			s := &serving{Server: Server{Answer: storage.Answer, Guests: h.remover.Answer}}
			for _, reply := range []any{
				s.replyWithDisks(t.Context(), bytes.NewReader(text), func() {}),
				s.replyWithGuests(t.Context(), bytes.NewReader(text)),
			} {
				_, err := json.Marshal(reply)
				must(t, err)
			}
			time.Sleep(RemovalTimeout)
			var request protocol.GuestRequest
			_ = json.NewDecoder(bytes.NewReader(text)).Decode(&request) // a malformed one names no guest
			for _, id := range []string{leftover, neighbour} {
				isNamed := request.Host == "compute-2" && request.Remove[id].Equal(h.created())
				if domain, _ := h.Inspect(t.Context(), id); domain.State != protocol.Running && !isNamed {
					t.Errorf("the guest of %s has been ended", id)
				}
			}
			if used := s.questionBytes.used.Load() + s.requestBytes.used.Load(); used != 0 {
				t.Errorf("%d bytes of the budget are lost", used)
			}
		})
	})
}
