package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// Requests is an account of the requests to the cloud.
type Requests struct {
	// Counts are the numbers of requests by kind (see Kinds), including those that a fault struck.
	Counts map[string]int `json:"counts"`
	// Evacuations are all POSTs of evacuations, in the order of their effect.
	Evacuations []Sent `json:"evacuations"`
}

// Sent is one POST of an evacuation, successful or not.
type Sent struct {
	Instance string `json:"instance"`
	// At is when its effect came, or would have come, in nanoseconds since 1970.
	At int64 `json:"at"`
	// UserAgent and Remote are the client.
	UserAgent string `json:"user_agent"`
	Remote    string `json:"remote"`
	// Code is Nova's answer, even if it did not reach the client; 0 means that the request did not reach Nova.
	Code int `json:"code"`
	// Answered is whether the answer was sent to the client.
	Answered bool `json:"answered"`
}

// Requests gives the requests so far.
func (s *Server) Requests() Requests {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Requests{Counts: maps.Clone(s.counts), Evacuations: append([]Sent{}, s.sent...)}
}

// controlRoutes are for tests and the demo: JSON, no authentication, no faults.
func (s *Server) controlRoutes() {
	// done is a route that reads nothing and cannot fail.
	done := func(do func()) func(*http.Request) (any, error) {
		return func(*http.Request) (any, error) { do(); return object{}, nil }
	}
	for pattern, do := range map[string]func(*http.Request) (any, error){
		"GET /control/state":          func(*http.Request) (any, error) { return s.cloud.State(), nil },
		"GET /control/requests":       func(*http.Request) (any, error) { return s.Requests(), nil },
		"GET /control/check":          func(*http.Request) (any, error) { return s.cloud.Report(), nil },
		"GET /control/wait":           s.wait,
		"POST /control/reset":         done(s.Reset),
		"DELETE /control/faults":      done(s.ClearFaults),
		"POST /control/tokens/revoke": done(s.RevokeTokens),
		"POST /control/instances": reading(func(_ *http.Request, batch novasim.Batch) (any, error) {
			ids, err := s.cloud.AddInstances(batch)
			return object{"ids": ids}, err
		}),
		"POST /control/instances/{id}": reading(func(r *http.Request, change struct{ Defect novasim.Defect }) (any, error) {
			return object{}, s.cloud.SetDefect(r.PathValue("id"), change.Defect)
		}),
		"POST /control/instances/{id}/migration": reading(func(r *http.Request, to struct{ Host string }) (any, error) {
			return object{}, s.cloud.LiveMigrate(r.PathValue("id"), to.Host, "")
		}),
		"POST /control/instances/{id}/resume": func(r *http.Request) (any, error) {
			return object{}, s.cloud.Resume(r.PathValue("id"), "")
		},
		"POST /control/instances/{id}/shutdown": func(r *http.Request) (any, error) {
			return object{}, s.cloud.ShutDown(r.PathValue("id"))
		},
		"POST /control/services/{host}": reading(func(r *http.Request, change nova.ServiceChange) (any, error) {
			return object{}, s.cloud.SetService(r.PathValue("host"), change)
		}),
		// As Keystone does, it revokes the tokens too.
		"POST /control/password": reading(func(_ *http.Request, change struct{ Password string }) (any, error) {
			s.SetPassword(change.Password)
			s.RevokeTokens()
			return object{}, nil
		}),
		"POST /control/outage": reading(func(_ *http.Request, o novasim.Outage) (any, error) {
			s.cloud.SetOutage(o)
			return object{}, nil
		}),
		"POST /control/cell": reading(func(_ *http.Request, cell novasim.Cell) (any, error) {
			s.cloud.SetSecondCell(cell)
			return object{}, nil
		}),
		"POST /control/catalogue": reading(func(_ *http.Request, change struct{ Missing []string }) (any, error) {
			s.SetMissing(change.Missing...)
			return object{}, nil
		}),
		"POST /control/hosts": reading(func(_ *http.Request, host struct{ Name string }) (any, error) {
			return object{}, s.cloud.AddHost(host.Name)
		}),
		"POST /control/hosts/{host}": reading(func(r *http.Request, change novasim.HostChange) (any, error) {
			return object{}, s.cloud.ChangeHost(r.PathValue("host"), change)
		}),
		"POST /control/controllers": reading(func(_ *http.Request, change novasim.ControllerChange) (any, error) {
			return object{}, s.cloud.ChangeControllers(change)
		}),
		"POST /control/faults": reading(func(_ *http.Request, f Fault) (any, error) {
			id, err := s.AddFault(f)
			return object{"id": id}, err
		}),
		"DELETE /control/faults/{id}": func(r *http.Request) (any, error) {
			id, err := strconv.Atoi(r.PathValue("id"))
			if err != nil {
				return nil, fmt.Errorf("fault %s is no number", r.PathValue("id"))
			}
			s.RemoveFault(id)
			return object{}, nil
		},
		"POST /control/latency": reading(func(_ *http.Request, latency struct{ Base string }) (any, error) {
			d, err := novasim.ParseDuration(latency.Base, 0)
			if err != nil {
				return nil, fmt.Errorf("base: %w", err)
			}
			s.SetLatency(d)
			return object{}, nil
		}),
	} {
		s.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			body, err := do(r)
			if err != nil {
				body = reply{code: http.StatusBadRequest, body: object{"error": err.Error()}}
			}
			write(w, replyTo(body, nil))
		})
	}
}

// reading reads the body of a request. An unknown field is an error: a misspelt fault would otherwise
// never strike, and the test would not notice.
func reading[T any](do func(*http.Request, T) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		var body T
		decoder := json.NewDecoder(io.LimitReader(r.Body, maxBody))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&body); err != nil {
			return nil, fmt.Errorf("body: %w", err)
		}
		return do(r, body)
	}
}

// wait answers with the report when every count that the query names has been
// reached, or 408 with the report when that took too long, by default 30 s.
func (s *Server) wait(r *http.Request) (any, error) {
	q := r.URL.Query()
	timeout := 30 * time.Second
	wants := map[string]int{}
	for _, key := range sortedKeys(q) {
		var err error
		switch key {
		case "timeout":
			timeout, err = time.ParseDuration(q.Get(key))
		case "evacuated_at_least", "in_progress_at_least":
			wants[key], err = strconv.Atoi(q.Get(key))
		default:
			err = fmt.Errorf("there are evacuated_at_least, in_progress_at_least and timeout")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	report, reached := s.cloud.Wait(ctx, func(report novasim.Report) bool {
		return report.Evacuated >= wants["evacuated_at_least"] && report.InProgress >= wants["in_progress_at_least"]
	})
	if !reached {
		return reply{code: http.StatusRequestTimeout, body: report}, nil
	}
	return report, nil
}
