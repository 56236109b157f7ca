package nova

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAFailedListNamesTheServiceThatIsAway(t *testing.T) {
	works := says(`{"ports": [], "projects": []}`)
	answers := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { fault(w, code, "error", "No.") }
	}
	hangs := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	for _, c := range []struct {
		name                    string
		nova, keystone, neutron http.HandlerFunc
		want                    Dependency
		within                  time.Duration
	}{
		{"only Nova fails", answers(500), works, works, "", 0},
		{"Neutron closes its connections", answers(500), works, cut, Neutron, 0},
		{"Neutron fails", answers(500), works, answers(500), Neutron, 0},
		{"Neutron fails for lack of Keystone", answers(500), cut, answers(503), Keystone, 0},
		{"Keystone fails", answers(503), answers(500), works, Keystone, 0},
		{"both refuse this user", answers(500), answers(403), answers(403), "", 0},
		{"Nova refuses", answers(403), cut, cut, "", 0},
		{"Neutron is firewalled", answers(500), works, hangs, "", quickProbeTimeout},
		{"Keystone is slow, and Neutron fails", answers(500), hangs, answers(500), Neutron, quickProbeTimeout},
		{"Nova waits for Neutron", answers(504), works, hangs, Neutron, patientProbeTimeout},
		{"both wait for Keystone", answers(504), hangs, hangs, Keystone, patientProbeTimeout},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulated(t, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case strings.HasPrefix(r.URL.Path, "/identity/"):
					c.keystone(w, r)
				case strings.HasPrefix(r.URL.Path, "/network/"):
					c.neutron(w, r)
				default:
					c.nova(w, r)
				}
			}, func(_ *cloud, o *Options) { o.Timeout = time.Minute }, func(t *testing.T, _ *cloud, client *Client) {
				began := time.Now()
				_, err := client.Servers(t.Context(), "one")
				synctest.Wait() // for a connection that a canceled request was opening
				if got := details(err).DependencyFailure.Service; err == nil || got != c.want {
					t.Errorf("the service that is away: got %q, want %q (%v)", got, c.want, err)
				}
				if took := time.Since(began); took > c.within {
					t.Errorf("the error came after %v, want at most %v", took, c.within)
				}
			})
		})
	}
}

func TestAListOfServicesNamesKeystoneIfNovaCannotValidateTheToken(t *testing.T) {
	cloud := newCloud(t, func(w http.ResponseWriter, _ *http.Request) { fault(w, 503, "error", "Unavailable.") })
	if _, err := cloud.client().Services(t.Context()); details(err).DependencyFailure.Service != Keystone {
		t.Errorf("got %+v, want Keystone", details(err).DependencyFailure)
	}
}

func TestALoginNamesKeystoneUnlessItIsRefused(t *testing.T) {
	for code, want := range map[int]Dependency{503: Keystone, 401: ""} {
		cloud := newCloud(t, nil)
		cloud.login = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code); _, _ = io.WriteString(w, "{}") }
		if _, err := cloud.client().Services(t.Context()); err == nil || details(err).DependencyFailure.Service != want {
			t.Errorf("after %d: got %+v, want %q", code, details(err).DependencyFailure, want)
		}
	}
}
