package api

import (
	"strconv"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// listGroups lists the server groups. The groups of other projects are in the list only if the request asks for them.
func (s *Server) listGroups(r *request) (any, error) {
	q, groups := r.URL.Query(), []any{}
	if q.Has("all_projects") {
		for _, g := range s.cloud.Groups() {
			body := object{"id": g.ID, "name": g.ID, "members": g.Members}
			if r.version >= 64 {
				body["policy"], body["rules"] = g.Policy, object{}
			} else {
				body["policies"] = []string{g.Policy}
			}
			groups = append(groups, body)
		}
	}
	offset, err := strconv.Atoi(q.Get("offset"))
	if q.Has("offset") && (err != nil || offset < 0) {
		return nil, novasim.Refuse(400, "Invalid input for query parameters offset. Value: %s.", q.Get("offset"))
	}
	return object{"server_groups": groups[min(offset, len(groups)):]}, nil
}

// listImages is Glance's GET /v2/images: fence_evacuate looks there for tags.
func (s *Server) listImages(*request) (any, error) {
	images, all := []any{}, s.cloud.Images()
	for _, id := range sortedKeys(all) {
		images = append(images, imageBody(id, all[id]))
	}
	return object{"images": images}, nil
}

// showImage is Glance's GET /v2/images/{id}.
func (s *Server) showImage(r *request) (any, error) {
	id := r.PathValue("id")
	i, found := s.cloud.Image(id)
	if !found {
		why := "No image found with ID " + id + "<br /><br />\n\n\n"
		return reply{code: 404, body: object{"code": "404 Not Found", "title": "Not Found", "message": why}}, nil
	}
	return imageBody(id, i), nil
}

// imageBody gives an image, with its properties among the other fields.
func imageBody(id string, i nova.Image) object {
	body := object{"id": id, "name": "cirros", "status": "active", "min_disk": 0, "tags": append([]string{}, i.Tags...)}
	for key, value := range i.Properties {
		body[key] = value
	}
	return body
}

// listFlavors is GET /flavors/detail: all servers have the same flavor. fence_evacuate asks for its extra
// specs, and gets none.
func (s *Server) listFlavors(*request) (any, error) {
	tiny := object{"id": "1", "name": "m1.tiny", "vcpus": 1, "ram": 512, "disk": 1, "links": []any{}}
	return object{"flavors": []any{tiny}}, nil
}

// listExtraSpecs is GET /flavors/{id}/os-extra_specs.
func (s *Server) listExtraSpecs(*request) (any, error) { return object{"extra_specs": object{}}, nil }
