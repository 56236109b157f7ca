package api

import (
	"crypto/rand"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

type token struct {
	expires time.Time
	admin   bool
	// confined is true for the user Evacuator.
	confined bool
	// mayEvacuate is true if it has the role that Policy.Reserved requires.
	mayEvacuate bool
}

// Member is the user that is no administrator.
const Member = "demo"

// Evacuator is a user whose role passes every policy, but not the rule context_is_admin. Nova lists the instances of
// other projects for it, and answers 404 to each request about one of them.
const Evacuator = "evacuator"

func (s *Server) versions(r *request) (any, error) {
	return reply{code: http.StatusMultipleChoices, body: object{"versions": object{"values": []any{identity(r)}}}}, nil
}

func (s *Server) keystoneVersion(r *request) (any, error) { return object{"version": identity(r)}, nil }

func identity(r *request) object {
	return object{"id": "v3.14", "status": "stable", "links": links("self", r.base+"/v3/")}
}

func links(rel, href string) []any { return []any{object{"rel": rel, "href": href}} }

// named is a thing's id or name in a request to Keystone.
type named struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Domain *named `json:"domain,omitempty"`
}

// is reports whether n means the thing with this id and name. If n has a domain, it has to be the default one.
func (n named) is(id, name string) bool {
	return (n.ID == id || n.ID == "" && n.Name == name) && (n.Domain == nil || n.Domain.is("default", "Default"))
}

type authRequest struct {
	Auth struct {
		Identity struct {
			Methods  []string `json:"methods"`
			Password struct {
				User struct {
					named
					Password string `json:"password"`
				} `json:"user"`
			} `json:"password"`
		} `json:"identity"`
		Scope *struct {
			Project *named `json:"project"`
		} `json:"scope"`
	} `json:"auth"`
}

// authenticate is POST /v3/auth/tokens.
func (s *Server) authenticate(r *request) (any, error) {
	var body authRequest
	if err := json.Unmarshal(r.body, &body); err != nil {
		return keystoneError(400, "Bad Request", "Malformed request body"), nil
	}
	user := body.Auth.Identity.Password.User
	admin := user.is("u-admin", s.cfg.User)
	evacuator := user.is("u-evacuator", Evacuator)
	known := (admin || evacuator || user.is("u-member", Member)) && user.Password == s.cfg.Password
	scoped := body.Auth.Scope != nil && body.Auth.Scope.Project != nil
	if !known || scoped && !body.Auth.Scope.Project.is(adminProject, s.cfg.Project) {
		return unauthorized(r.base), nil
	}
	t := token{expires: r.now.Add(s.cfg.TokenLifetime), admin: (admin || evacuator) && scoped, confined: evacuator}
	t.mayEvacuate = admin && s.policy.Granted
	// The id does not depend on the seed: a token of an earlier cloud must not be valid in this one.
	id := "gAAAAA" + rand.Text()
	s.tokens[id] = t
	domain := named{ID: "default", Name: "Default"}
	who, role := named{ID: "u-admin", Name: s.cfg.User, Domain: &domain}, "admin"
	if evacuator {
		who, role = named{ID: "u-evacuator", Name: Evacuator, Domain: &domain}, "evacuator"
	} else if !admin {
		who, role = named{ID: "u-member", Name: Member, Domain: &domain}, "member"
	}
	answer := object{
		"methods": body.Auth.Identity.Methods, "user": who,
		"issued_at": keystoneTime(r.now), "expires_at": keystoneTime(t.expires),
	}
	if scoped {
		answer["project"] = named{ID: adminProject, Name: s.cfg.Project, Domain: &domain}
		roles := []named{{ID: "r-" + role, Name: role}}
		if t.mayEvacuate {
			roles = append(roles, named{ID: "r-evacuator", Name: "evacuator"})
		}
		answer["roles"] = roles
		answer["catalog"] = s.catalog(r.base)
	}
	headers := map[string]string{"X-Subject-Token": id}
	return reply{code: http.StatusCreated, headers: headers, body: object{"token": answer}}, nil
}

func (s *Server) projects() []named {
	all := []named{{ID: adminProject, Name: s.cfg.Project}}
	for _, name := range s.cloud.Projects() {
		all = append(all, named{ID: novasim.ProjectID(name), Name: name})
	}
	return all
}

// listProjects is GET /v3/projects.
func (s *Server) listProjects(r *request) (any, error) {
	if !r.admin {
		return keystoneError(403, "Forbidden", "You are not authorized to perform the requested action."), nil
	}
	name := r.URL.Query().Get("name")
	return object{"projects": slices.DeleteFunc(s.projects(), func(p named) bool { return name != "" && p.Name != name }),
		"links": object{"self": r.base + "/v3/projects", "previous": nil, "next": nil}}, nil
}

// showProject is GET /v3/projects/{id}.
func (s *Server) showProject(r *request) (any, error) {
	if !r.admin {
		return s.listProjects(r)
	}
	for _, p := range s.projects() {
		if p.ID == r.PathValue("id") {
			return object{"project": p}, nil
		}
	}
	return keystoneError(404, "Not Found", "Could not find project: "+r.PathValue("id")+"."), nil
}

func keystoneError(code int, title, message string) reply {
	return reply{code: code, body: object{"error": object{"code": code, "title": title, "message": message}}}
}

// unauthorized is Keystone's answer, and that of its middleware in front of Nova.
func unauthorized(base string) reply {
	answer := keystoneError(401, "Unauthorized", "The request you have made requires authentication.")
	answer.headers = map[string]string{"WWW-Authenticate": `Keystone uri="` + base + `/v3"`}
	return answer
}

// listSystemScopes is GET /v3/auth/system. No user has a role on the system.
func listSystemScopes(*request) (any, error) { return object{"system": []any{}}, nil }

// withToken refuses a request without a valid token.
func (s *Server) withToken(handle handler) handler {
	return func(r *request) (any, error) {
		t, known := s.tokens[r.Header.Get("X-Auth-Token")]
		if !known || !r.now.Before(t.expires) {
			return unauthorized(r.base), nil
		}
		r.admin, r.confined = t.admin, t.confined
		return handle(r)
	}
}

// RevokeTokens invalidates every token that was given out so far.
func (s *Server) RevokeTokens() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tokens = map[string]token{}
}

// SetPassword changes the users' password. Tokens stay valid.
func (s *Server) SetPassword(password string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cfg.Password = password
}

// SetMissing replaces Config.Missing. A client sees the new catalogue at its next login.
func (s *Server) SetMissing(types ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missing = types
}

func (s *Server) catalog(base string) []any {
	var all []any
	for _, service := range []struct{ kind, path string }{
		{"identity", "/v3"}, {"compute", "/v2.1"}, {"placement", "/placement"}, {"image", "/image"},
		{"network", "/network"}, {"volumev3", "/volume/v3/" + adminProject},
	} {
		if slices.Contains(s.missing, service.kind) {
			continue
		}
		var endpoints []any
		for _, i := range []string{"public", "internal", "admin"} {
			endpoints = append(endpoints, object{
				"id": service.kind + "-" + i, "interface": i, "url": base + service.path,
				"region": "RegionOne", "region_id": "RegionOne",
			})
		}
		all = append(all, object{
			"id": service.kind, "name": service.kind, "type": service.kind, "endpoints": endpoints,
		})
	}
	return all
}

func keystoneTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000000Z") }
