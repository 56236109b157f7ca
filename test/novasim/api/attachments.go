package api

import "github.com/nova-evac/nova-evac/test/novasim"

// listVolumes is GET /servers/{id}/os-volume_attachments.
func (s *Server) listVolumes(r *request) (any, error) {
	_, volumes, err := s.cloud.Attachments(r.PathValue("id"))
	list := []any{}
	for _, v := range volumes {
		list = append(list, object{"volumeId": v.ID, "serverId": v.Instance, "device": v.Device})
	}
	return object{"volumeAttachments": list}, err
}

// listPorts is Neutron's GET /v2.0/ports, for one device_id.
func (s *Server) listPorts(r *request) (any, error) {
	list := []any{}
	if port, _, err := s.cloud.Attachments(r.URL.Query().Get("device_id")); err == nil {
		list = append(list, object{"id": port.ID, "binding:host_id": port.Host})
	}
	return object{"ports": list}, nil
}

// showVolume is Cinder's GET /volumes/{id}.
func (s *Server) showVolume(r *request) (any, error) {
	id := r.PathValue("id")
	_, volumes, _ := s.cloud.Attachments(novasim.InstanceOf(id))
	for _, v := range volumes {
		if v.ID == id {
			attachment := object{"volume_id": id, "server_id": v.Instance, "host_name": v.Host, "device": v.Device}
			return object{"volume": object{"id": id, "status": "in-use", "attachments": []any{attachment}}}, nil
		}
	}
	return nil, novasim.Refuse(404, "Volume %s could not be found.", id)
}
