package nova

import (
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

func refusesByPolicy(w http.ResponseWriter, _ *http.Request) {
	fault(w, http.StatusForbidden, "forbidden", "Policy doesn't allow os_compute_api:os-evacuate to be performed.")
}

// destinationOf returns the host that the request for an evacuation names.
func destinationOf(r seen) string {
	var body struct{ Evacuate struct{ Host string } }
	_ = json.Unmarshal([]byte(r.body), &body)
	return body.Evacuate.Host
}

func TestMayEvacuate(t *testing.T) {
	// The token of this cloud has the project "".
	own, foreign := Server{ID: "own"}, Server{ID: "foreign", Project: "p"}
	gone, partial := Server{ID: "gone", Project: "p"}, Server{ID: "partial", Project: "p", Partial: true}
	accelerator := func(w http.ResponseWriter, _ *http.Request) {
		fault(w, http.StatusForbidden, "forbidden", "Forbidden with instances that have accelerators.")
	}
	// The pattern and the length are those of Nova's schema, which Nova checks before the policy.
	nowhere := regexp.MustCompile(`^[a-z0-9.-]{30,247}\.invalid$`)
	for _, c := range []struct {
		name      string
		listed    []Server
		answer    http.HandlerFunc // nil: the policy allows it
		asked     string
		want      error
		forbidden bool
	}{
		{"another project comes first", []Server{partial, own, foreign}, nil, "foreign", nil, false},
		{"the policy refuses", []Server{own}, refusesByPolicy, "own", ErrRefused, true},
		{"another 403", []Server{own}, accelerator, "own", ErrRefused, false},
		{"no instance", []Server{partial}, nil, "", ErrNothingToProbe, false},
		{"an instance was deleted", []Server{gone, own}, nil, "gone own", nil, false},
		{"all were deleted", []Server{gone, gone, gone, gone}, nil, "gone gone gone", ErrNothingToProbe, false},
		{"the response is lost", []Server{own, own}, cut, "own", ErrUnknownOutcome, false},
		{"something else accepts it", []Server{own}, says(""), "own", ErrAnswered, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			var cloud *cloud
			cloud = newCloud(t, func(w http.ResponseWriter, r *http.Request) {
				switch sent := cloud.sent(); {
				case strings.Contains(r.URL.Path, gone.ID):
					fault(w, http.StatusNotFound, "itemNotFound", "Instance gone could not be found.")
				case c.answer != nil:
					c.answer(w, r)
				default:
					fault(w, http.StatusNotFound, "itemNotFound",
						"Compute host "+destinationOf(sent[len(sent)-1])+" not found.")
				}
			})
			err := cloud.client().MayEvacuate(t.Context(), c.listed)
			if !errors.Is(err, c.want) || IsEvacuationForbidden(err) != c.forbidden {
				t.Errorf("got %v, want %v (forbidden: %t)", err, c.want, c.forbidden)
			}
			var asked []string
			for _, r := range cloud.sent() {
				asked = append(asked, strings.Split(r.path, "/")[4])
				if !nowhere.MatchString(destinationOf(r)) {
					t.Errorf("the request could evacuate the instance: %s", r.body)
				}
			}
			if got := strings.Join(asked, " "); got != c.asked {
				t.Errorf("instances: got %q, want %q", got, c.asked)
			}
		})
	}
}

func TestReadyReplacesATokenThatThePolicyHasRefusedOnce(t *testing.T) {
	cloud := newCloud(t, refusesByPolicy)
	client := cloud.client()
	ready := func(wantLogins int) {
		t.Helper()
		if err := client.Ready(t.Context()); err != nil || cloud.loginCount() != wantLogins {
			t.Fatalf("logins: got %d, want %d (%v)", cloud.loginCount(), wantLogins, err)
		}
	}
	ready(1)
	if err := client.Evacuate(t.Context(), "a", ""); !IsEvacuationForbidden(err) || len(cloud.sent()) != 1 {
		t.Fatalf("%v, after the requests %v", err, cloud.sent())
	}
	ready(2)
	ready(2)
}
