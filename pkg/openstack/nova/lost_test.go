package nova

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// lossy is a Nova that loses queries to its database. It has the instances a and b on host h, and an
// evacuation record of each.
type lossy struct {
	lists   []string          // the instances in each list that Nova sends; the last one repeats
	records []string          // the same for the pages of evacuation records
	direct  int               // the HTTP status of each question to the cell alone; 0: 200
	partial string            // the host whose cell is down
	came    string            // an instance that comes to the host after the first list
	shows   map[string]string // the host and the vm_state of instances that Nova shows by id; any other is a 500

	mu       sync.Mutex
	requests []string
}

func next(answers *[]string) string {
	one := (*answers)[0]
	if len(*answers) > 1 {
		*answers = (*answers)[1:]
	}
	return one
}

func (l *lossy) client(t *testing.T) *Client {
	c := newCloud(t, l.answer)
	c.hypervisors = nil
	return c.client()
}

func (l *lossy) answer(w http.ResponseWriter, r *http.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := strings.HasSuffix(r.Header.Get("OpenStack-API-Version"), " 2.58")
	path := strings.TrimPrefix(r.URL.Path, "/compute/v2.1/")
	l.requests = append(l.requests, path)
	rows := func(ids string, form string) string {
		var all []string
		for id := range strings.FieldsSeq(ids) {
			all = append(all, fmt.Sprintf(form, id, id[0]-'a'+1))
		}
		return strings.Join(all, ",")
	}
	const server = `{"id": %[1]q, "OS-EXT-SRV-ATTR:host": "h", "OS-EXT-STS:vm_state": "active"}`
	const record = `{"id": %[2]d, "instance_uuid": %[1]q, "migration_type": "evacuation", "source_compute": "h",
		"status": "done", "created_at": "2026-11-20T10:00:00"}`
	switch {
	case path == "servers/detail":
		fmt.Fprintf(w, `{"servers": [%s]}`, rows(next(&l.lists), server))
	case path == "os-migrations" && !old:
		fmt.Fprintf(w, `{"migrations": [%s]}`, rows(next(&l.records), record))
	case path == "os-services":
		_, _ = io.WriteString(w,
			`{"services": [{"id": "s", "binary": "nova-compute", "host": "h", "state": "up", "status": "enabled"}`)
		if l.partial != "" {
			fmt.Fprintf(w, `, {"binary": "nova-compute", "host": %q, "status": "UNKNOWN"}`, l.partial)
		}
		_, _ = io.WriteString(w, `]}`)
	case strings.HasPrefix(path, "servers/") && l.shows[path[len("servers/"):]] != "":
		id := path[len("servers/"):]
		host, state, _ := strings.Cut(l.shows[id], " ")
		fmt.Fprintf(w, `{"server": {"id": %q, "OS-EXT-SRV-ATTR:host": %q, "OS-EXT-STS:vm_state": %q}}`, id, host, state)
	case strings.HasPrefix(path, "servers/"):
		fault(w, 500, "computeFault", "Unexpected API Error.")
	case l.direct != 0:
		fault(w, l.direct, "computeFault", "Unexpected API Error.")
	case path == "os-migrations":
		fmt.Fprintf(w, `{"migrations": [%s]}`, rows("a b", record))
	case path == "os-hypervisors/detail":
		_, _ = io.WriteString(w,
			`{"hypervisors": [{"id": "x", "service": {"host": "h2"}}, {"id": "n", "service": {"host": "h"}}]}`)
	case path == "os-hypervisors/n" && r.URL.RawQuery == "with_servers=true":
		fmt.Fprintf(w, `{"hypervisor": {"id": "n", "service": {"host": "h"}, "servers": [%s]}}`,
			rows("a b "+l.came, `{"uuid": %[1]q, "name": "%[2]d"}`))
	default:
		fault(w, 404, "itemNotFound", path)
	}
}

func TestServersMissesNoInstance(t *testing.T) {
	shows := func(b string) map[string]string { return map[string]string{"b": b} }
	for _, c := range []struct {
		name string
		nova *lossy
		want string // the ids, with ? behind those that are Partial; empty: it is an error
	}{
		{"the list is whole", &lossy{lists: []string{"a b"}}, "a b"},
		{"the list is empty", &lossy{lists: []string{""}}, "a? b?"},
		{"the list breaks off", &lossy{lists: []string{"a"}}, "a b?"},
		{"the list breaks off, and Nova shows the rest", &lossy{lists: []string{"a"}, shows: shows("h active")}, "a b"},
		{"an instance is soft-deleted", &lossy{lists: []string{"a"}, shows: shows("h soft-delete")}, "a"},
		{"an instance has passed through the host", &lossy{lists: []string{"a"}, shows: shows("h2 active")}, "a"},
		{"the list is empty once", &lossy{lists: []string{"", "a b"}}, "a b"},
		{"an instance has come to the host meanwhile", &lossy{lists: []string{"a b", "a b c"}, came: "c"}, "a b c"},
		{"the cell does not answer at all", &lossy{lists: []string{""}, direct: 500}, ""},
		{"the cell of the host does not answer, as Nova says",
			&lossy{lists: []string{""}, direct: 500, partial: "h"}, ""},
		{"another cell does not answer", &lossy{lists: []string{"a b"}, direct: 500, partial: "h9"}, "a b"},
		{"another cell does not answer, and the list is short once",
			&lossy{lists: []string{"a", "a b"}, direct: 500, partial: "h9"}, "a b"},
		{"the user's role may not see hypervisors", &lossy{lists: []string{"a b"}, direct: 403}, "a b"},
		{"the user's role may not see hypervisors, and the list is empty once",
			&lossy{lists: []string{"", "a b"}, direct: 403}, "a b"},
	} {
		t.Run(c.name, func(t *testing.T) {
			servers, err := c.nova.client(t).Servers(t.Context(), "h")
			var got []string
			for _, s := range servers {
				got = append(got, s.ID+map[bool]string{true: "?"}[s.Partial])
			}
			if got := strings.Join(got, " "); got != c.want {
				t.Errorf("%q, want %q: %v", got, c.want, err)
			}
			if c.want == "" {
				checkKind(t, err, ErrAnswered)
			}
		})
	}
}

// However many instances Nova hangs over, the listed ones wait for two timeouts.
func TestCompleteBoundsItsWait(t *testing.T) {
	for _, hanging := range []int{1, 1000} {
		synctest.Test(t, func(t *testing.T) {
			l := Listing{Servers: []Server{{ID: "a"}}, OnHost: []string{"a"}}
			for n := range hanging {
				l.OnHost = append(l.OnHost, fmt.Sprint(n))
			}
			began := time.Now()
			servers, err := ReconcileLists(t.Context(), "h", func(context.Context, string) (Listing, error) { return l, nil },
				func(ctx context.Context, _ string) (Server, error) { <-ctx.Done(); return Server{}, ctx.Err() })
			if took := time.Since(began); err != nil || len(servers) != 1+hanging || took > 2*showTimeout {
				t.Errorf("%d instances after %v: %v", len(servers), took, err)
			}
		})
	}
}

func TestNoEvacuationRecordIsMissedWhereAQueryOfNovaWasLost(t *testing.T) {
	for _, c := range []struct {
		name     string
		nova     *lossy
		want     int
		requests int
	}{
		{"the page holds something", &lossy{records: []string{"a b"}}, 2, 1},
		{"the page is empty", &lossy{records: []string{""}}, 2, 2},
		{"the page is empty, and the cell does not answer", &lossy{records: []string{""}, direct: 500}, -1, 3},
		{"another cell does not answer, and the page is empty once",
			&lossy{records: []string{"", "a b"}, direct: 500, partial: "h9"}, 2, 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			client := c.nova.client(t)
			client.evacuated.Store("h", true)
			got, err := client.Evacuations(t.Context(), "h", time.Time{})
			if c.want < 0 {
				checkKind(t, err, ErrAnswered)
			} else if len(got) != c.want || err != nil {
				t.Errorf("%d records, want %d: %v", len(got), c.want, err)
			}
			if len(c.nova.requests) != c.requests {
				t.Errorf("%d requests, want %d: %v", len(c.nova.requests), c.requests, c.nova.requests)
			}
		})
	}
}

// together returns a handler that answers neither of the two requests that match before it has got both.
func together(t *testing.T, matches func(path string) bool, answer http.HandlerFunc) http.HandlerFunc {
	var count atomic.Int32
	both := make(chan struct{})
	return func(w http.ResponseWriter, r *http.Request) {
		if matches(strings.TrimPrefix(r.URL.Path, "/compute/v2.1/")) {
			if count.Add(1) == 2 {
				close(both)
			}
			select {
			case <-both:
			case <-time.After(hedgeDelay - time.Second): // a copy would pass for the other request
				t.Errorf("%s was sent alone", r.URL)
			}
		}
		answer(w, r)
	}
}

func TestTheFirstListOfEvacuationsIsConfirmedConcurrently(t *testing.T) {
	nova := &lossy{records: []string{"", "a"}}
	client := newCloud(t, together(t, func(path string) bool { return path == "os-migrations" }, nova.answer)).client()
	for _, want := range []int{2, 1} { // the first page has lost its query
		if got, err := client.Evacuations(t.Context(), "h", time.Time{}); len(got) != want || err != nil {
			t.Errorf("%d records, want %d: %v", len(got), want, err)
		}
	}
	if _, known := client.evacuated.Load("h"); !known {
		t.Error("every later list would cost two requests")
	}
}

func TestBothListsOfInstancesAreFetchedConcurrently(t *testing.T) {
	nova := &lossy{lists: []string{"a b"}, came: "c"}
	isList := func(path string) bool { return path == "servers/detail" || path == "os-hypervisors/n" }
	cloud := newCloud(t, together(t, isList, func(w http.ResponseWriter, r *http.Request) {
		nova.answer(w, r)
		if strings.HasSuffix(r.URL.Path, "os-hypervisors/n") {
			nova.mu.Lock()
			defer nova.mu.Unlock()
			nova.came = "" // it has left before the other list
		}
	}))
	cloud.hypervisors = nil
	servers, err := cloud.client().Servers(t.Context(), "h")
	if len(servers) != 2 || err != nil || slices.Contains(nova.requests, "servers/c") {
		t.Errorf("%+v after %v: %v", servers, nova.requests, err)
	}
}

func TestAHypervisorIsLookedForOnce(t *testing.T) {
	nova := &lossy{lists: []string{"a b"}}
	client := nova.client(t)
	for range 3 {
		if _, err := client.InstanceIDsOn(t.Context(), "h"); err != nil {
			t.Fatal(err)
		}
	}
	const want = "os-hypervisors/detail os-hypervisors/n os-hypervisors/n os-hypervisors/n"
	if got := strings.Join(nova.requests, " "); got != want {
		t.Error(got)
	}
}
