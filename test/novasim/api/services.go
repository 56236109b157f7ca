package api

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// words gives Nova's words for a service's state and status.
func words(service nova.Service) (state, status string) {
	state, status = "down", "disabled"
	if service.Up {
		state = "up"
	}
	if service.Enabled {
		status = "enabled"
	}
	return state, status
}

func serviceBody(r *request, binary string, service novasim.Service) object {
	state, status := words(service.Service)
	body := object{
		"id": service.Number, "binary": binary, "host": service.Host, "zone": service.Zone,
		"status": status, "state": state, "disabled_reason": nullable(service.DisabledReason),
		"updated_at": dbTime(service.Updated),
	}
	if r.version >= 53 {
		body["id"] = service.ID
	}
	if r.version >= 11 {
		body["forced_down"] = service.ForcedDown
	}
	return body
}

// controllers are the services of the controller, which are in a list that is not limited to nova-compute.
var controllers = []struct{ binary, id string }{
	{"nova-conductor", "00000000-0000-4000-a000-0000000000c0"},
	{"nova-scheduler", "00000000-0000-4000-a000-0000000000c5"},
}

func (s *Server) listServices(r *request) (any, error) {
	q := r.URL.Query()
	list := []any{}
	dead := s.cloud.HostsOfDeadCell()
	for n, c := range controllers {
		if wanted(q, "host", "controller") && wanted(q, "binary", c.binary) {
			list = append(list, serviceBody(r, c.binary, novasim.Service{Number: 1000 + n,
				ID: c.id, Host: "controller", Zone: "internal", Up: true, Enabled: true,
				Updated: s.cloud.ControllerBeat()}))
		}
	}
	for _, service := range s.cloud.Services() {
		switch {
		case slices.Contains(dead, service.Host):
		case r.lost:
			dead = append(slices.Clip(dead), service.Host)
		case wanted(q, "host", service.Host) && wanted(q, "binary", "nova-compute"):
			list = append(list, serviceBody(r, "nova-compute", service))
		}
	}
	for _, host := range dead { // nova/api/openstack/compute/services.py, _get_service_detail
		if r.version >= 69 && wanted(q, "host", host) && wanted(q, "binary", "nova-compute") {
			list = append(list, object{"binary": "nova-compute", "host": host, "status": "UNKNOWN"})
		}
	}
	return object{"services": list}, nil
}

// find finds the service for which is returns true.
func (s *Server) find(is func(novasim.Service) bool) (novasim.Service, bool) {
	all := s.cloud.Services()
	if at := slices.IndexFunc(all, is); at >= 0 {
		return all[at], true
	}
	return novasim.Service{}, false
}

var uuidLike = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$`)

func (s *Server) putService(r *request) (any, error) {
	id := r.PathValue("id")
	if r.version < 53 {
		return s.putServiceAction(r, id)
	}
	if !uuidLike.MatchString(id) {
		return nil, novasim.Refuse(400, "Invalid uuid %s", id)
	}
	var change nova.ServiceChange
	if err := strict(r.body, &change); err != nil {
		return nil, err
	}
	for _, c := range controllers {
		if c.id == id {
			return nil, novasim.Refuse(400,
				"Updating a %s service is not supported. Only nova-compute services can be updated.", c.binary)
		}
	}
	withID := func(s novasim.Service) bool { return s.ID == id }
	service, found := s.find(withID)
	if !found {
		return nil, novasim.Refuse(404, "Service %s could not be found.", id)
	}
	if err := s.cloud.SearchCellsFor(service.Host); err != nil {
		return nil, err
	}
	err := s.cloud.SetService(service.Host, change)
	service, _ = s.find(withID)
	return object{"service": serviceBody(r, "nova-compute", service)}, err
}

// putServiceAction is PUT /os-services/force-down and the like, below 2.53, as the older agents ask.
func (s *Server) putServiceAction(r *request, action string) (any, error) {
	var body struct {
		Host       string  `json:"host"`
		Binary     string  `json:"binary"`
		ForcedDown *bool   `json:"forced_down"`
		Reason     *string `json:"disabled_reason"`
	}
	if err := cmp.Or(strict(r.body, &body), s.cloud.QueryCellOf(body.Host)); err != nil {
		return nil, err
	}
	answer, change := object{"host": body.Host, "binary": body.Binary}, nova.ServiceChange{}
	switch {
	case action == "force-down" && r.version >= 11 && body.ForcedDown != nil:
		change.ForcedDown, answer["forced_down"] = body.ForcedDown, *body.ForcedDown
	case action == "enable", action == "disable":
		change.Status, answer["status"] = new(action+"d"), action+"d"
	case action == "disable-log-reason" && body.Reason != nil:
		change = nova.ServiceChange{Status: new("disabled"), DisabledReason: body.Reason}
		answer["status"], answer["disabled_reason"] = "disabled", *body.Reason
	default:
		return nil, novasim.Refuse(404, "Unknown action")
	}
	return object{"service": answer}, s.cloud.SetService(body.Host, change)
}

func hypervisorBody(r *request, s novasim.Service) object {
	state, status := words(s.Service)
	body := object{"id": s.Number, "hypervisor_hostname": s.Host, "state": state, "status": status}
	service := object{"id": s.Number, "host": s.Host, "disabled_reason": nullable(s.DisabledReason)}
	if r.version >= 53 {
		body["id"], service["id"] = s.Hypervisor, s.ID
	}
	if r.URL.Path != "/v2.1/os-hypervisors" { // the short list has no service
		body["service"], body["host_ip"], body["hypervisor_type"] = service, s.Address, "fake"
	}
	return body
}

func (s *Server) listHypervisors(r *request) (any, error) {
	if err := s.cloud.QueryAllCells(); err != nil {
		return nil, err
	}
	pattern := r.URL.Query().Get("hypervisor_hostname_pattern")
	list := []any{}
	for _, service := range s.cloud.Services() {
		if !strings.Contains(service.Host, pattern) {
			continue
		}
		if strings.HasSuffix(r.URL.Path, "/detail") && noUptime(r, service) {
			return nil, errUptime
		}
		list = append(list, hypervisorBody(r, service))
	}
	if pattern != "" && len(list) == 0 {
		return nil, novasim.Refuse(404, "No hypervisor matching '%s' could be found.", pattern)
	}
	return object{"hypervisors": list}, nil
}

// noUptime reports whether Nova would ask a host for its uptime, as it does since 2.88, and get no answer. Nova would
// wait a minute for that; here the error comes at once.
func noUptime(r *request, s novasim.Service) bool { return r.version >= 88 && s.Up && !s.Answers }

var errUptime = novasim.Refuse(500, unexpected+"<class 'oslo_messaging.exceptions.MessagingTimeout'>")

// hypervisorOf returns the service of the hypervisor in a request's path.
func (s *Server) hypervisorOf(r *request) (novasim.Service, bool) {
	id := r.PathValue("id")
	return s.find(func(s novasim.Service) bool {
		return r.version >= 53 && id == s.Hypervisor || r.version < 53 && id == strconv.Itoa(s.Number)
	})
}

// showUptime responds with the output of uptime(1), as libvirt's driver does. Microversion 2.88 has removed the route.
func (s *Server) showUptime(r *request) (any, error) {
	service, found := s.hypervisorOf(r)
	if !found || r.version >= 88 {
		return nil, novasim.Refuse(404, "The resource could not be found.")
	}
	uptime, err := s.cloud.Uptime(service.Host)
	if err = cmp.Or(s.cloud.SearchCellsFor(service.Host), err); err != nil {
		return nil, err
	}
	days, hours, minutes := int(uptime.Hours())/24, int(uptime.Hours())%24, int(uptime.Minutes())%60
	text := fmt.Sprintf("%d min", minutes)
	if hours > 0 {
		text = fmt.Sprintf("%2d:%02d", hours, minutes)
	}
	if days > 0 {
		text = fmt.Sprintf("%d days, %s", days, text)
	}
	body := hypervisorBody(r, service)
	body["uptime"] = " 03:00:00 up " + text + ",  0 users,  load average: 0.20, 0.12, 0.14\n"
	return object{"hypervisor": body}, nil
}

func (s *Server) showHypervisor(r *request) (any, error) {
	id := r.PathValue("id")
	service, found := s.hypervisorOf(r)
	switch {
	case !found:
		return nil, novasim.Refuse(404, "Hypervisor with ID '%s' could not be found.", id)
	case noUptime(r, service):
		return nil, errUptime
	}
	if err := s.cloud.SearchCellsFor(service.Host); err != nil {
		return nil, err
	}
	body, servers := hypervisorBody(r, service), []any{}
	for _, i := range s.cloud.OnHost(service.Host) {
		servers = append(servers, object{"uuid": i.ID, "name": i.Name})
	}
	if r.URL.Query().Get("with_servers") == "true" && len(servers) > 0 { // before 2.75, Nova omits an empty list
		body["servers"] = servers
	}
	return object{"hypervisor": body}, nil
}

func (s *Server) deleteService(r *request) (any, error) {
	return reply{code: http.StatusNoContent}, s.cloud.DeleteService(r.PathValue("id"))
}
