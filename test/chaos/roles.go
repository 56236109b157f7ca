package chaos

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// role is what Nova silently hides from a user, by a policy that an operator has changed.
type role string

const (
	// noFilter: Nova ignores the filter host=, and lists the instances of living hosts, too.
	noFilter role = "the filter by host is dropped"
	// noHost: Nova hides on which host an instance is.
	noHost role = "hosts of instances are hidden"
	// noSource: Nova hides from where to where an evacuation goes.
	noSource role = "sources of evacuations are hidden"
)

// restrictRole has Nova hide something for some time.
func (w *world) restrictRole(about string) {
	role := []role{noFilter, noHost, noSource}[int(w.chance("role "+about)*3)]
	s := w.env
	s.mu.Lock()
	if s.role != "" { // no two policies at once
		s.mu.Unlock()
		return
	}
	s.role = role
	s.mu.Unlock()
	w.count("role: " + string(role))
	w.log("a policy is changed: %s", role)
	w.pause("hidden "+about, 2*time.Second, 2*time.Minute)
	w.log("the policy is as it was")
	s.mu.Lock()
	defer s.mu.Unlock()
	s.role = ""
}

// lists are the queries whose answers a role narrows.
type lists interface {
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Rebuilding(ctx context.Context, host string) ([]string, error)
	Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error)
	EvacuationsOf(ctx context.Context, id string) ([]nova.Migration, error)
}

// lists returns what answers these queries. While a role hides something, that is
// nova.Client over HTTP, which notices it.
func (d novaDirect) lists() lists {
	s := d.w.env
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.role == "":
		return d.Direct
	case d.w.guards.noRoles:
		return uncheckedLists{d.Direct, s.role}
	case s.restrictedClient == nil:
		s.serve(d.w)
	}
	return s.restrictedClient
}

// uncheckedLists are the lists of a client that does not see what a role hides.
type uncheckedLists struct {
	novasim.Direct
	role role
}

func (u uncheckedLists) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	if u.role == noFilter {
		host = ""
	}
	return u.Direct.Servers(ctx, host)
}

func (u uncheckedLists) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	records, err := u.Direct.Evacuations(ctx, host, since)
	for n := range records {
		if u.role == noSource {
			records[n].Source, records[n].Dest = "", ""
		}
	}
	return records, err
}

// serve has the cloud answer over HTTP what the role shows. The caller has locked the surroundings.
func (s *surroundings) serve(w *world) {
	network := api.NewPipe()
	s.served = &http.Server{Handler: s.restricted(api.New(w.cloud, api.Config{}))}
	served := s.served
	go func() { _ = served.Serve(network) }()
	var err error
	s.restrictedClient, err = nova.Connect(nova.Options{AuthURL: "http://127.0.0.1:5000/v3", Username: "admin", Password: "secret", ProjectName: "admin",
		Timeout: time.Minute, Dial: network.Dial})
	if err != nil {
		w.t.Error(err)
	}
}

// restricted answers as Nova does to a user whose role hides something.
func (s *surroundings) restricted(all http.Handler) http.Handler {
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		role := s.role
		s.mu.Unlock()
		if role == noFilter && strings.Contains(r.URL.Path, "/servers") {
			q := r.URL.Query()
			q.Del("host")
			r.URL.RawQuery = q.Encode()
		}
		answer := httptest.NewRecorder()
		all.ServeHTTP(answer, r)
		body := answer.Body.Bytes()
		switch {
		case role == noHost && strings.Contains(r.URL.Path, "/servers/detail"):
			body = without(body, "servers", func(s map[string]any) { delete(s, "OS-EXT-SRV-ATTR:host") })
		case role == noSource && strings.HasSuffix(r.URL.Path, "/os-migrations"):
			body = without(body, "migrations", func(m map[string]any) { m["source_compute"], m["dest_compute"] = nil, nil })
		}
		maps.Copy(out.Header(), answer.Header())
		out.Header().Del("Content-Length")
		out.WriteHeader(answer.Code)
		_, _ = out.Write(body)
	})
}

// without returns an answer after take has changed each entry of its list.
func without(body []byte, list string, take func(map[string]any)) []byte {
	var answer map[string]any
	if json.Unmarshal(body, &answer) != nil {
		return body
	}
	entries, _ := answer[list].([]any)
	for _, e := range entries {
		if entry, is := e.(map[string]any); is {
			take(entry)
		}
	}
	changed, err := json.Marshal(answer)
	if err != nil {
		return body
	}
	return changed
}
