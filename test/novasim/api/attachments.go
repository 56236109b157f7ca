package api

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// listVolumes is GET /servers/{id}/os-volume_attachments.
func (s *Server) listVolumes(r *request) (any, error) {
	_, volumes, err := s.cloud.Attachments(r.PathValue("id"))
	list := []any{}
	for _, v := range volumes {
		list = append(list, object{"volumeId": v.ID, "serverId": v.Instance, "device": v.Device})
	}
	return object{"volumeAttachments": list}, err
}

// listPorts is Neutron's GET /v2.0/ports, with the filter device_id, which may be repeated, and with fields.
func (s *Server) listPorts(r *request) (any, error) {
	q, list := r.URL.Query(), []any{}
	for _, p := range s.cloud.Ports(q["device_id"]) {
		port := object{
			"id": p.ID, "device_id": p.Instance, "device_owner": "compute:nova", "status": "ACTIVE",
			"admin_state_up": !p.Disabled, "binding:host_id": p.Host, "binding:vif_type": "ovs",
		}
		if p.Unbound {
			port["binding:vif_type"] = "binding_failed"
		}
		if p.Down {
			port["status"] = "DOWN"
		}
		maps.DeleteFunc(port, func(key string, _ any) bool { return q.Has("fields") && !slices.Contains(q["fields"], key) })
		list = append(list, port)
	}
	return object{"ports": list}, nil
}

// listVolumeDetails is Cinder's GET /volumes/detail, with pages and the filter id, which is one ID or a list of them.
// All volumes belong to other projects.
func (s *Server) listVolumeDetails(r *request) (any, error) {
	q := r.URL.Query()
	var ids []string
	switch {
	case !r.admin || !q.Has("all_tenants"):
	case q.Has("id"):
		if json.Unmarshal([]byte(q.Get("id")), &ids) != nil {
			ids = q["id"]
		}
		ids = slices.DeleteFunc(ids, func(id string) bool { _, err := s.cloud.Volume(id); return err != nil })
	default:
		ids = s.cloud.VolumeIDs()
	}
	body := func(_ *request, id string) object {
		volume, _ := s.volume(id) // it exists
		return volume
	}
	return page(s, r, "volumes", ids, strings.Clone, body, "marker %s could not be found")
}

// showVolume is Cinder's GET /volumes/{id}.
func (s *Server) showVolume(r *request) (any, error) {
	volume, err := s.volume(r.PathValue("id"))
	return object{"volume": volume}, err
}

func (s *Server) volume(id string) (object, error) {
	attachments, err := s.cloud.Volume(id)
	status, list := "reserved", []any{}
	for _, a := range attachments {
		status = "in-use"
		list = append(list, object{"volume_id": id, "server_id": a.Instance, "host_name": a.Host, "device": a.Device})
	}
	return object{"id": id, "status": cmp.Or(s.cloud.VolumeStatus(id), status), "attachments": list,
		"os-vol-host-attr:host": s.cloud.VolumePool().Name()}, err
}

// listVolumeServices is Cinder's GET /os-services.
func (s *Server) listVolumeServices(*request) (any, error) {
	pool, state := s.cloud.VolumePool(), "up"
	if pool.Down {
		state = "down"
	}
	return object{"services": []any{object{"binary": "cinder-volume", "host": pool.Backend(),
		"cluster": nil, "status": "enabled", "state": state}}}, nil
}

// listAttachments is Cinder's GET /attachments, with offset. It has only the complete ones.
func (s *Server) listAttachments(r *request) (any, error) {
	list := []any{}
	for _, id := range s.cloud.VolumeIDs() {
		attachments, _ := s.cloud.Volume(id) // one that was just deleted has none
		for _, a := range attachments {
			list = append(list, object{"id": a.Host + "-" + id, "volume_id": id, "instance": a.Instance, "status": "attached"})
		}
	}
	offset, _ := strconv.Atoi(r.URL.Query().Get("offset"))
	return object{"attachments": list[min(max(offset, 0), len(list)):]}, nil
}

// listPools is Cinder's GET /scheduler-stats/get_pools, with details.
func (s *Server) listPools(*request) (any, error) {
	p := s.cloud.VolumePool()
	capabilities := map[string]object{
		"rbd": {"storage_protocol": "ceph", "location_info": "ceph:/etc/ceph/ceph.conf:fsid:cinder:volumes"},
		"lvm": {"storage_protocol": "iSCSI", "location_info": "LVMVolumeDriver:" + p.Host + ":cinder-volumes:thin:0"},
		"nfs": {"storage_protocol": "NFS"},
	}
	return object{"pools": []any{object{"name": p.Name(), "capabilities": capabilities[p.Driver]}}}, nil
}
