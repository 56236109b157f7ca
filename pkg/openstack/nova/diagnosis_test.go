package nova

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// resolveThrough has a client look names up at a name server that dial reaches.
func resolveThrough(o *Options, dial func() (net.Conn, error)) {
	resolver := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return dial() }}
	o.AuthURL, o.Dial = "http://api.cloud.invalid:5000", (&net.Dialer{Resolver: resolver}).DialContext
}

// silentAddress accepts connections, and never reads from them.
func silentAddress(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

func TestDiagnosisNamesTheStepThatHasFailed(t *testing.T) {
	answers := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { fault(w, code, "error", "No.") }
	}
	keystoneAnswers := func(code int) func(*cloud, *Options) {
		return func(c *cloud, _ *Options) { c.login = answers(code) }
	}
	for _, c := range []struct {
		name            string
		nova            http.HandlerFunc
		change          func(*cloud, *Options)
		step            Step
		problem, advice string
	}{
		{"the name server is away", nil, func(_ *cloud, o *Options) {
			resolveThrough(o, func() (net.Conn, error) { return nil, errors.New("read udp 10.0.0.1:40123: refused") })
		}, StepLookup, "the name api.cloud.invalid cannot be resolved: the name server", "/etc/hosts"},
		{"nothing listens", nil, func(_ *cloud, o *Options) { o.AuthURL = "http://" + deadAddress(t) },
			StepConnection, "cannot be opened: connect: connection refused", "Keystone or its load balancer listens"},
		{"the port has no TLS", nil, func(_ *cloud, o *Options) { o.AuthURL = strings.Replace(o.AuthURL, "http:", "https:", 1) },
			StepTLS, "TLS with 127.0.0.1:", "serves TLS"},
		{"the password is wrong", nil, keystoneAnswers(401), StepLogin, "Keystone refuses the login", "its password"},
		{"Keystone fails", nil, keystoneAnswers(500), StepLogin, "fails at Keystone", "Keystone and its database"},
		{"auth_url is another server's", nil, keystoneAnswers(404), StepLogin, "The login fails", "auth_url"},
		{"the region is wrong", nil, func(_ *cloud, o *Options) { o.Region = "two" },
			StepLogin, "no endpoint for Nova", "region_name"},
		{"Nova trusts another Keystone", answers(401), nil, StepToken, "Nova refuses the token", "Fernet keys"},
		{"Nova fails", answers(500), nil, StepRequest, "Nova returns an error", "Nova's API and its database"},
		{"Nova dies", cut, nil, StepRequest, "Nova accepts the connection", "its load balancer"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cloud := newCloud(t, c.nova)
			err := cloud.client(func(o *Options) {
				if c.change != nil {
					c.change(cloud, o)
				}
			}).Evacuate(t.Context(), "abc", "")
			d, ok := Diagnose(err)
			if !ok || d.Step != c.step || !strings.Contains(d.Problem, c.problem) || !strings.Contains(d.Advice, c.advice) {
				t.Errorf("got %+v, want the step %s, %q and %q", d, c.step, c.problem, c.advice)
			}
			if strings.Contains(err.Error(), "40123") {
				t.Errorf("the local port would change a record at each attempt: %v", err)
			}
			want := fmt.Sprintf("drain: %v -> %s\nRepeat it.", err, d.Advice)
			if got := Explain(fmt.Errorf("drain: %w\nRepeat it.", err)); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

// Each of these errors is a plain timeout. The limit grows for a busy machine, which may spend it on an earlier step.
func TestTimeoutIsBlamedOnTheStepThatHangs(t *testing.T) {
	silent := silentAddress(t)
	for step, change := range map[Step]func(*Options){
		StepLookup: func(o *Options) { resolveThrough(o, func() (net.Conn, error) { return net.Dial("tcp", silent) }) },
		StepTLS:    func(o *Options) { o.AuthURL = "https://" + silent },
		StepLogin:  func(o *Options) { o.AuthURL = "http://" + silent },
	} {
		for whose, request := range map[string]func(time.Duration) error{
			"the client's limit": func(limit time.Duration) error {
				return newCloud(t, nil).client(change, func(o *Options) { o.Timeout = limit }).check(t.Context())
			},
			"the caller's limit": func(limit time.Duration) error {
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				return newCloud(t, nil).client(change, func(o *Options) { o.Timeout = 2 * limit }).check(ctx)
			},
		} {
			var err error
			for limit := 50 * time.Millisecond; details(err).Step != step && limit < 4*time.Second; limit *= 2 {
				err = request(limit)
			}
			if got := details(err).Step; got != step {
				t.Errorf("at %s: got the step %q, want %q (%v)", whose, got, step, err)
			}
		}
	}
}

func TestDiagnosisBlamesTheServiceThatWasAsked(t *testing.T) {
	err := newCloud(t, func(w http.ResponseWriter, _ *http.Request) { fault(w, 500, "error", "No.") }).client().
		CheckNeutron(t.Context())
	if d, _ := Diagnose(err); d.Advice != "check Neutron's API and its database" {
		t.Errorf("got %+v, want advice about Neutron", d)
	}
}

func TestDiagnosisLeavesARefusalToTheCaller(t *testing.T) {
	for _, err := range []error{Refusal("ask", 403, nil), Refusal("ask", 409, nil), errors.New("no quorum"), nil} {
		if d, ok := Diagnose(err); ok {
			t.Errorf("%v: got %+v, want no diagnosis", err, d)
		}
	}
}
