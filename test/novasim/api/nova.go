package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// adminProject is the project of the administrator. It has no instances, so a list without all_tenants is empty.
const adminProject = "5f6d1b2e4c1a4a0f8f0a2d5f3f0e7a11"

// nova wraps a handler of Nova's: token, microversion, policy, headers.
func (s *Server) nova(handle handler) handler {
	return s.withToken(func(r *request) (any, error) {
		headers := map[string]string{"X-Openstack-Request-Id": r.id}
		version, err := s.microversion(r.Header)
		answer := replyTo(nil, err)
		if err == nil {
			r.version = version
			text := fmt.Sprintf("2.%d", version)
			headers["OpenStack-API-Version"], headers["X-OpenStack-Nova-API-Version"] = "compute "+text, text
			answer = replyTo(s.permitted(r, handle))
		}
		answer.headers = headers
		return answer, nil
	})
}

// permitted carries out a request unless its user may not ask for it, or a database does not answer.
func (s *Server) permitted(r *request, handle handler) (any, error) {
	if !r.admin {
		return nil, novasim.Refuse(403, "Policy doesn't allow %s to be performed.", rule(r))
	}
	if s.cloud.DatabaseIsAway() || r.lost && !r.skipsCells() {
		return nil, novasim.Refuse(500, unexpected+"<class 'TypeError'>")
	}
	if id := r.PathValue("id"); r.confined && id != "" && strings.HasPrefix(r.URL.Path, "/v2.1/servers/") {
		return nil, novasim.Refuse(404, "Instance %s could not be found.", id)
	}
	if err := s.queryCellOfInstance(r); err != nil {
		if r.Method == http.MethodGet && r.URL.Path == "/v2.1/servers/"+r.PathValue("id") && r.version >= 69 {
			return object{"server": object{"id": r.PathValue("id"), "status": "UNKNOWN"}}, nil
		}
		return nil, err
	}
	return handle(r)
}

// queryCellOfInstance returns the refusal of a request about an instance whose cell is down, or nil
// (nova/compute/api.py, _get_instance_from_cell).
func (s *Server) queryCellOfInstance(r *request) error {
	if s.cloud.QueryAllCells() == nil || !strings.HasPrefix(r.URL.Path, "/v2.1/servers/") {
		return nil
	}
	i, _ := s.cloud.Server(r.PathValue("id")) // the handler refuses one that does not exist
	return s.cloud.QueryCellOf(i.Host)
}

// unexpected begins Nova's message about an error that it did not expect.
const unexpected = "Unexpected API Error. Please report this at http://bugs.launchpad.net/nova/ " +
	"and attach the Nova API log if possible.\n"

// skipsCells reports whether a request is for a list from which Nova leaves out a cell that does not answer. The list
// of migrations is one since 2.59 (nova/compute/api.py, get_migrations and get_migrations_sorted).
func (r *request) skipsCells() bool {
	switch r.URL.Path {
	case "/v2.1/servers", "/v2.1/servers/detail", "/v2.1/os-services":
		return true
	case "/v2.1/os-migrations":
		return r.version >= 59
	}
	return false
}

// rule names the policy that refuses a request of a user that is no administrator.
func rule(r *request) string {
	switch {
	case isEvacuation(r.body):
		return "os_compute_api:os-evacuate"
	case strings.Contains(r.URL.Path, "/os-services"):
		return "os_compute_api:os-services"
	case strings.Contains(r.URL.Path, "/os-migrations"):
		return "os_compute_api:os-migrations:index"
	case strings.Contains(r.URL.Path, "/os-hypervisors"):
		return "os_compute_api:os-hypervisors:list"
	}
	return "os_compute_api:servers:detail:get_all_tenants"
}

var versionForm = regexp.MustCompile(`^([1-9]\d*)\.([1-9]\d*|0)$`)

// microversion is the version that a request asks for, 2.1 if it asks for none.
func (s *Server) microversion(h http.Header) (int, error) {
	highest := minor(s.cfg.MaxMicroversion)
	asked := "2.1"
	if v := h.Get("X-OpenStack-Nova-API-Version"); v != "" {
		asked = v
	}
	if v, found := strings.CutPrefix(h.Get("OpenStack-API-Version"), "compute "); found {
		asked = v
	}
	if asked == "latest" {
		return highest, nil
	}
	if !versionForm.MatchString(asked) {
		return 0, novasim.Refuse(400,
			"API Version String %s is of invalid format. Must be of format MajorNum.MinorNum.", asked)
	}
	if n := minor(asked); strings.HasPrefix(asked, "2.") && n >= 1 && n <= highest {
		return n, nil
	}
	return 0, novasim.Refuse(406, "Version %s is not supported by the API. Minimum is 2.1 and maximum is %s.",
		asked, s.cfg.MaxMicroversion)
}

func minor(version string) int {
	_, m, _ := strings.Cut(version, ".")
	n, _ := strconv.Atoi(m) // the form was checked
	return n
}

func (s *Server) novaVersion(r *request) (any, error) {
	return object{"version": object{
		"id": "v2.1", "status": "CURRENT", "version": s.cfg.MaxMicroversion, "min_version": "2.1",
		"links": links("self", r.base+"/v2.1/"),
	}}, nil
}

// dbTime is how Nova writes a moment of its database; nil for none.
func dbTime(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return t.UTC().Format("2006-01-02T15:04:05.000000")
}

func nullable(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// wanted reports whether a filter of a query lets a value through.
func wanted(q url.Values, key, value string) bool { return q.Get(key) == "" || q.Get(key) == value }

// strict decodes a body whose schema has additionalProperties false.
func strict(body []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(into)
	if err == nil {
		return nil
	}
	if field, found := strings.CutPrefix(err.Error(), "json: unknown field "); found {
		return unexpectedKey(strings.Trim(field, `"`))
	}
	return novasim.Refuse(400, "Malformed request body")
}

func unexpectedKey(key string) error {
	return novasim.Refuse(400, "Additional properties are not allowed ('%s' was unexpected)", key)
}

// unknownKeys refuses keys that a schema with additionalProperties false does not list.
func unknownKeys(q url.Values, known []string) error {
	for _, key := range sortedKeys(q) {
		if !slices.Contains(known, key) {
			return unexpectedKey(key)
		}
	}
	return nil
}

// page gives the answer for a list: what comes after the query's marker, at most as much as its limit and max_limit
// allow. A full page has a link to the next one, even if that is empty (nova/api/openstack/common.py,
// _get_collection_links). If the query is lost, the page is empty.
func page[T any](
	s *Server, r *request, name string, list []T, id func(T) string, body func(*request, T) object, noMarker string,
) (any, error) {
	q := r.URL.Query()
	if marker := q.Get("marker"); marker != "" {
		at := slices.IndexFunc(list, func(t T) bool { return id(t) == marker })
		if at < 0 {
			return nil, novasim.Refuse(400, noMarker, marker)
		}
		list = list[at+1:]
	}
	limit := s.cfg.PageLimit
	if text := q.Get("limit"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 {
			return nil, novasim.Refuse(400,
				"Invalid input for query parameters limit. Value: %s. '%[1]s' does not match '^[0-9]*$'", text)
		}
		if n > 0 { // 0: the request sets no limit
			limit = min(limit, n)
		}
	}
	if r.lost {
		list = nil
	}
	list = list[:min(limit, len(list))]
	bodies := []any{}
	for _, one := range list {
		bodies = append(bodies, body(r, one))
	}
	answer := object{name: bodies}
	if len(list) == limit {
		q.Set("marker", id(list[limit-1]))
		answer[name+"_links"] = links("next", r.base+r.URL.Path+"?"+q.Encode())
	}
	return answer, nil
}
