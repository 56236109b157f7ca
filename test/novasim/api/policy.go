package api

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// Policy says who may evacuate. With the zero value, every administrator may.
type Policy struct {
	// Reserved is true if Nova has the manual's rule, which requires the role evacuator too.
	Reserved bool
	// Granted is true if the administrator has that role. A token keeps the roles that it was issued with, as it does
	// while Keystone's validation of it is cached.
	Granted bool
}

// SetPolicy replaces the policy.
func (s *Server) SetPolicy(p Policy) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.policy = p
}

// listRoles is GET /v3/roles?name=evacuator. That role always exists.
func listRoles(*request) (any, error) {
	return object{"roles": []named{{ID: "r-evacuator", Name: nova.EvacuatorRole}}}, nil
}

// grantEvacuator gives the administrator that role.
func (s *Server) grantEvacuator(r *request) (any, error) {
	if !r.admin {
		return keystoneError(403, "Forbidden", "You are not authorized to perform the requested action."), nil
	}
	s.policy.Granted = true
	return reply{code: http.StatusNoContent}, nil
}

// checkEvacuationPolicy returns the policy's refusal of an evacuation, or nil. Nova checks the policy after it has found
// the instance, and before it looks for the destination (nova/api/openstack/compute/evacuate.py).
func (s *Server) checkEvacuationPolicy(r *request) error {
	if s.policy.Reserved && !s.tokens[r.Header.Get("X-Auth-Token")].mayEvacuate {
		return novasim.Refuse(403, "Policy doesn't allow %s to be performed.", nova.EvacuationPolicy)
	}
	return nil
}

// isProbe reports whether a request is for an evacuation to a name that no host has, as nova.Client.MayEvacuate sends.
// Nova treats it like any other. Only the account of requests and the faults tell it apart.
func isProbe(body []byte) bool {
	var action struct{ Evacuate struct{ Host string } }
	return json.Unmarshal(body, &action) == nil && strings.HasSuffix(action.Evacuate.Host, ".invalid")
}
