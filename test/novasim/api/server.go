// Package api serves a simulated cloud over HTTP: Keystone at /v3, Nova at /v2.1, placement at
// /placement, Glance at /image, and the control API at /control, for which it has a Client. It has what
// belongs to requests and not to the cloud: microversions, bodies, tokens, latency and faults, and the
// account of the requests.
package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// Config configures a Server. The zero value of a field is its default.
type Config struct {
	// TokenLifetime is how long a token is valid, by default an hour.
	TokenLifetime time.Duration
	// MaxMicroversion is the highest that Nova speaks, by default Zed's 2.93.
	MaxMicroversion string
	// PageLimit is Nova's max_limit, by default 1000.
	PageLimit int
	// ListsFaults makes lists of instances show their faults, as they do if nova-api's own database is the cell's, and
	// since Nova 33. By default only a single instance does, as under kolla-ansible.
	ListsFaults bool
	// Latency is added to every request, except for those to the control API.
	Latency time.Duration
	// User is the administrator, by default admin. Password is by default secret, and Project by default admin. The
	// user demo has the same password, but is no administrator: Nova refuses its requests.
	User, Password, Project string
	// PublicURL is the address in the catalogue and in the links of pages. By default it is
	// the host that the request named.
	PublicURL string
	// Missing are the types of the services that the catalogue lacks, such as network and volumev3.
	Missing []string
	// Seed decides the ids of requests, and the faults' probability.
	Seed uint64
}

// Server is the HTTP surface of a cloud. It is safe for concurrent use.
type Server struct {
	cloud *novasim.Cloud
	cfg   Config
	mux   *http.ServeMux

	mu sync.Mutex // guards all below, and makes requests run one by one
	state
}

// state is the part of a server that a reset clears.
type state struct {
	noise   *rand.Rand
	tokens  map[string]token
	faults  []*fault
	faultID int
	latency time.Duration
	counts  map[string]int
	sent    []Sent
	missing []string
	policy  Policy
}

// New makes the surface of a cloud.
func New(cloud *novasim.Cloud, cfg Config) *Server {
	cfg.TokenLifetime = cmp.Or(cfg.TokenLifetime, time.Hour)
	cfg.MaxMicroversion = cmp.Or(cfg.MaxMicroversion, "2.93")
	cfg.PageLimit = cmp.Or(cfg.PageLimit, 1000)
	cfg.User, cfg.Password = cmp.Or(cfg.User, "admin"), cmp.Or(cfg.Password, "secret")
	cfg.Project = cmp.Or(cfg.Project, "admin")
	s := &Server{cloud: cloud, cfg: cfg, mux: http.NewServeMux()}
	s.fresh()
	s.routes()
	s.controlRoutes()
	return s
}

// Reset puts the server and its cloud back into the state that they were made in. Nothing
// that happened since is left, tokens included.
func (s *Server) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cloud.Reset()
	s.fresh()
}

func (s *Server) fresh() {
	s.state = state{
		noise:  rand.New(rand.NewPCG(s.cfg.Seed, 2)), // 0 and 1 are the cloud's
		tokens: map[string]token{}, counts: map[string]int{}, latency: s.cfg.Latency, missing: s.cfg.Missing,
	}
}

// ServeHTTP answers a request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.mux.ServeHTTP(w, r) }

func (s *Server) routes() {
	type route struct {
		kind   string // see Kinds
		handle handler
	}
	for pattern, r := range map[string]route{
		"GET /{$}":              {"version", s.versions},
		"GET /v3":               {"version", s.keystoneVersion},
		"GET /v3/{$}":           {"version", s.keystoneVersion},
		"POST /v3/auth/tokens":  {"keystone", s.authenticate},
		"GET /v3/auth/system":   {"projects", s.withToken(listSystemScopes)},
		"GET /v3/auth/projects": {"projects", s.withToken(s.listProjects)},
		"GET /v3/projects":      {"projects", s.withToken(s.listProjects)},
		"GET /v3/projects/{id}": {"projects", s.withToken(s.showProject)},
		"GET /v3/roles":         {"keystone", s.withToken(listRoles)},

		"PUT /v3/projects/{id}/users/u-admin/roles/r-evacuator": {"keystone", s.withToken(s.grantEvacuator)},

		"GET /v2.1":                                               {"version", s.novaVersion},
		"GET /v2.1/{$}":                                           {"version", s.novaVersion},
		"GET /v2.1/os-services":                                   {"services", s.nova(s.listServices)},
		"DELETE /v2.1/os-services/{id}":                           {"service", s.nova(s.deleteService)},
		"PUT /v2.1/os-services/{id}":                              {"service", s.nova(s.putService)},
		"GET /v2.1/servers":                                       {"servers", s.nova(s.listServers)},
		"GET /v2.1/servers/detail":                                {"servers", s.nova(s.listServers)},
		"GET /v2.1/servers/{id}":                                  {"server", s.nova(s.showServer)},
		"GET /v2.1/servers/{id}/diagnostics":                      {"diagnostics", s.nova(s.diagnose)},
		"DELETE /v2.1/servers/{id}":                               {"delete", s.nova(s.deleteServer)},
		"POST /v2.1/servers/{id}/action":                          {"action", s.nova(s.postAction)},
		"GET /v2.1/servers/{id}/os-volume_attachments":            {"volumes", s.nova(s.listVolumes)},
		"GET /volume/v3/{project}/volumes/{id}":                   {"volumes", s.dependency(nova.Cinder, s.showVolume)},
		"GET /volume/v3/{project}/volumes/detail":                 {"volumes", s.dependency(nova.Cinder, s.listVolumeDetails)},
		"GET /volume/v3/{project}/attachments":                    {"volumes", s.dependency(nova.Cinder, s.listAttachments)},
		"GET /volume/v3/{project}/os-services":                    {"volumes", s.dependency(nova.Cinder, s.listVolumeServices)},
		"GET /volume/v3/{project}/scheduler-stats/get_pools":      {"volumes", s.dependency(nova.Cinder, s.listPools)},
		"GET /network/v2.0/agents":                                {"agents", s.dependency(nova.Neutron, s.listNetworkAgents)},
		"GET /network/v2.0/ports":                                 {"ports", s.dependency(nova.Neutron, s.listPorts)},
		"GET /v2.1/servers/{id}/os-instance-actions":              {"actions", s.nova(s.listActions)},
		"GET /v2.1/servers/{id}/os-instance-actions/{request_id}": {"actions", s.nova(s.showAction)},
		"DELETE /v2.1/servers/{id}/migrations/{number}":           {"action", s.nova(s.abortMigration)},
		"POST /v2.1/servers/{id}/migrations/{number}/action":      {"action", s.nova(s.forceMigration)},
		"GET /v2.1/servers/{id}/migrations":                       {"migrations", s.nova(s.listProgress)},
		"GET /v2.1/os-migrations":                                 {"migrations", s.nova(s.listMigrations)},
		"GET /v2.1/os-hypervisors":                                {"hypervisors", s.nova(s.listHypervisors)},
		"GET /v2.1/os-hypervisors/detail":                         {"hypervisors", s.nova(s.listHypervisors)},
		"GET /v2.1/os-hypervisors/{id}/uptime":                    {"hypervisors", s.nova(s.showUptime)},
		"GET /v2.1/os-hypervisors/{id}":                           {"hypervisors", s.nova(s.showHypervisor)},
		"GET /v2.1/os-aggregates":                                 {"aggregates", s.nova(s.listAggregates)},
		"POST /v2.1/os-aggregates":                                {"aggregates", s.nova(s.createAggregate)},
		"POST /v2.1/os-aggregates/{id}/action":                    {"aggregates", s.nova(s.changeAggregate)},
		"GET /v2.1/os-server-groups":                              {"groups", s.nova(s.listGroups)},
		"GET /v2.1/flavors/detail":                                {"flavors", s.nova(s.listFlavors)},
		"GET /v2.1/flavors/{id}/os-extra_specs":                   {"flavors", s.nova(s.listExtraSpecs)},

		"GET /image/v2/images":      {"images", s.withToken(s.listImages)},
		"GET /image/v2/images/{id}": {"images", s.withToken(s.showImage)},

		"GET /placement":                                     {"version", s.placementVersion},
		"GET /placement/{$}":                                 {"version", s.placementVersion},
		"GET /placement/allocation_candidates":               {"placement", s.dependency(nova.Placement, s.listCandidates)},
		"GET /placement/allocations/{id}":                    {"placement", s.dependency(nova.Placement, s.showAllocations)},
		"GET /placement/resource_providers":                  {"placement", s.dependency(nova.Placement, s.listProviders)},
		"GET /placement/resource_providers/{id}":             {"placement", s.provider(s.showProvider)},
		"GET /placement/resource_providers/{id}/inventories": {"placement", s.provider(s.showInventories)},
		"GET /placement/resource_providers/{id}/traits":      {"placement", s.provider(s.showTraits)},
		"GET /placement/resource_providers/{id}/allocations": {"placement", s.provider(s.showProviderAllocations)},

		"/": {"unknown", func(*request) (any, error) {
			return nil, novasim.Refuse(404, "The resource could not be found.")
		}},
	} {
		s.mux.HandleFunc(pattern, s.serve(r.kind, r.handle))
	}
}

// request is a request on its way to a handler.
type request struct {
	*http.Request
	id       string    // Nova's own, req-...
	now      time.Time // when it is carried out
	base     string    // the cloud's URL as the client knows it
	version  int       // minor number of the microversion
	admin    bool
	confined bool // its user finds no instance of another project
	lost     bool // its query to the cell's database is lost
	body     []byte
}

// handler carries out a request. It gives the body of the answer, or a reply, or Nova's refusal.
type handler func(*request) (any, error)

// object is a JSON object.
type object = map[string]any

// reply is an answer: a code, a body to be written as JSON, headers.
type reply struct {
	code    int
	body    any
	headers map[string]string
}

// replyTo is the answer for what a handler gives.
func replyTo(body any, err error) reply {
	var refusal *novasim.Refusal
	switch answer, is := body.(reply); {
	case errors.As(err, &refusal):
		return reply{code: refusal.Code, body: refusal.Body()}
	case err != nil: // no operation of the cloud returns such an error
		return reply{code: http.StatusInternalServerError, body: err.Error()}
	case is:
		return answer
	}
	return reply{code: http.StatusOK, body: body}
}

// maxBody is larger than the body of any request to these APIs.
const maxBody = 1 << 20

// serve wraps a handler of the cloud's own APIs: latency, faults, and the account of
// requests.
func (s *Server) serve(kind string, handle handler) http.HandlerFunc {
	return func(w http.ResponseWriter, hr *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, hr.Body, maxBody))
		if err != nil {
			panic(http.ErrAbortHandler) // the client hung up, or sent more than maxBody
		}
		kind := kind
		if kind == "action" && isEvacuation(body) {
			kind = "evacuate"
		}
		if kind == "evacuate" && isProbe(body) {
			kind = "probe"
		}
		f, latency := s.strike(kind, hr.URL)
		if latency > 0 {
			timer := time.NewTimer(latency)
			defer timer.Stop()
			select {
			case <-timer.C:
			case <-hr.Context().Done(): // Nova does not notice, and goes on
			}
		}
		if hr.Method != http.MethodGet && strings.HasPrefix(hr.URL.Path, "/v2.1/") {
			s.cloud.AwaitWrites() // then the request is carried out, even if the client has gone
		}
		answer := s.carryOut(kind, &request{Request: hr, base: s.base(hr), body: body}, f, handle)
		switch {
		case f.answers():
			write(w, answer)
		case f.Hang:
			<-hr.Context().Done()
		default:
			panic(http.ErrAbortHandler) // which cuts the connection
		}
	}
}

// carryOut carries out a request, unless a fault is in its way, and counts it in one step, so that the account is in
// the order of the effects.
func (s *Server) carryOut(kind string, r *request, f Fault, handle handler) (answer reply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.now, r.lost = s.cloud.Now(), f.LostQuery
	code := 0
	switch {
	case f.Hang, f.Cut == "before":
	case f.Status == http.StatusUnauthorized:
		answer = unauthorized(r.base)
	case f.Status != 0:
		answer = replyTo(nil, novasim.Refuse(f.Status, "simulated fault"))
	default:
		r.id = "req-" + novasim.UUID(s.noise)
		answer = replyTo(handle(r))
		code = answer.code
	}
	s.counts[kind]++
	if kind == "evacuate" {
		s.sent = append(s.sent, Sent{
			Instance: r.PathValue("id"), At: r.now.UnixNano(), UserAgent: r.UserAgent(), Remote: r.RemoteAddr,
			Code: code, Answered: f.answers(),
		})
	}
	return answer
}

func isEvacuation(body []byte) bool {
	var action map[string]json.RawMessage
	return json.Unmarshal(body, &action) == nil && action["evacuate"] != nil
}

func write(w http.ResponseWriter, r reply) {
	for k, v := range r.headers {
		w.Header().Set(k, v)
	}
	if r.body == nil {
		w.WriteHeader(r.code)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(r.code)
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(r.body) // a client that has hung up needs no answer
}

// base is the cloud's URL as it is advertised.
func (s *Server) base(r *http.Request) string {
	if s.cfg.PublicURL != "" {
		return strings.TrimRight(s.cfg.PublicURL, "/")
	}
	if r.Host == "" { // HTTP/1.0
		if addr, is := r.Context().Value(http.LocalAddrContextKey).(interface{ String() string }); is {
			return "http://" + addr.String()
		}
	}
	return "http://" + r.Host
}

// sortedKeys sorts the keys, so that an error names the same wrong key each time.
func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// dependency answers for a service that Nova depends on, unless that has an outage.
func (s *Server) dependency(service nova.Dependency, handle handler) handler {
	return s.withToken(func(r *request) (any, error) {
		if err := s.cloud.Available(service); err != nil {
			return nil, err
		}
		return handle(r)
	})
}
