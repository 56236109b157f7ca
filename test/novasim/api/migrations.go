package api

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// migrationQuery are the only keys that Nova accepts from 2.59 on (nova/api/openstack/compute/schemas/migrations.py),
// except for changes-since and changes-before, which are not simulated. Below 2.59 Nova ignores unknown keys.
var migrationQuery = []string{
	"hidden", "host", "instance_uuid", "source_compute", "status", "migration_type", "limit", "marker",
}

func (s *Server) listMigrations(r *request) (any, error) {
	q := r.URL.Query()
	if err := unknownKeys(q, migrationQuery); r.version >= 59 && err != nil {
		return nil, err
	}
	list := slices.DeleteFunc(s.cloud.Migrations(q.Get("host")), func(m novasim.Migration) bool {
		return !wanted(q, "instance_uuid", m.Instance) || !wanted(q, "status", string(m.Status)) ||
			!wanted(q, "source_compute", m.Source) || !wanted(q, "migration_type", string(m.Kind)) ||
			s.cloud.QueryCellOf(m.Source) != nil
	})
	if r.version < 59 {
		if err := s.cloud.QueryAllCells(); err != nil {
			return nil, err
		}
		bodies := []any{}
		for _, m := range list {
			bodies = append(bodies, migrationBody(r, m))
		}
		return object{"migrations": bodies}, nil
	}
	slices.Reverse(list) // newest first
	uuid := func(m novasim.Migration) string { return m.UUID }
	return page(s, r, "migrations", list, uuid, migrationBody, "Marker %s could not be found.")
}

func (s *Server) abortMigration(r *request) (any, error) {
	number, _ := strconv.Atoi(r.PathValue("number")) // no migration has the number 0
	return reply{code: http.StatusAccepted}, s.cloud.AbortMigration(r.PathValue("id"), number, r.version >= 65, r.id)
}

func (s *Server) forceMigration(r *request) (any, error) {
	var body map[string]any
	err := json.Unmarshal(r.body, &body)
	if value, isNamed := body["force_complete"]; err != nil || !isNamed || value != nil {
		return nil, novasim.Refuse(400, "Malformed request body")
	}
	number, _ := strconv.Atoi(r.PathValue("number")) // no migration has the number 0
	return reply{code: http.StatusAccepted}, s.cloud.ForceMigration(r.PathValue("id"), number, r.id)
}

func (s *Server) listProgress(r *request) (any, error) {
	listed, err := s.cloud.MigrationsInProgress(r.PathValue("id"))
	bodies := []any{}
	for _, m := range listed {
		body := object{"id": m.ID, "server_uuid": m.Instance, "status": m.Status}
		for _, counter := range []string{"total", "processed", "remaining"} {
			body["memory_"+counter+"_bytes"], body["disk_"+counter+"_bytes"] = nil, nil
		}
		if m.Memory != nil {
			maps.Copy(body, object{"memory_total_bytes": m.Memory.Total, "memory_processed_bytes": m.Memory.Sent,
				"memory_remaining_bytes": m.Memory.Remaining,
				"disk_total_bytes":       0, "disk_processed_bytes": 0, "disk_remaining_bytes": 0})
		}
		bodies = append(bodies, body)
	}
	return object{"migrations": bodies}, err
}

func migrationBody(r *request, m novasim.Migration) object {
	body := object{
		"id": m.ID, "instance_uuid": m.Instance, "source_compute": m.Source, "dest_compute": nullable(m.Dest),
		"status": m.Status, "created_at": dbTime(m.Created), "updated_at": dbTime(m.Updated),
	}
	if r.version >= 23 {
		body["migration_type"] = m.Kind
	}
	if r.version >= 59 {
		body["uuid"] = m.UUID
	}
	return body
}
