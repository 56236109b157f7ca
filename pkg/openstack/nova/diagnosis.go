package nova

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Diagnosis says why an API is unusable, and what helps. status, check, the commands and the log all take it from here.
type Diagnosis struct {
	// Step is empty if it is unknown.
	Step Step
	// Problem is a sentence without its full stop.
	Problem string
	// Advice begins in lower case, and has no full stop at its end.
	Advice string
}

// Action returns the advice as the action of a record.Message.
func (d Diagnosis) Action() string {
	return strings.ToUpper(d.Advice[:1]) + d.Advice[1:] + ". Then: nova-evac check"
}

// Diagnose explains an error of a Client. ok is false for any other error, and if a working API has refused the
// request: only the caller knows what that means.
func Diagnose(err error) (d Diagnosis, ok bool) {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return d, false
	}
	api, dependency := serviceNames[cmp.Or(e.service, compute)], e.DependencyFailure
	says := func(problem, detail, advice string) (Diagnosis, bool) {
		return Diagnosis{Step: e.Step, Problem: problem + " (" + record.Foreign(detail) + ")", Advice: advice}, true
	}
	isLogin, isSilent := e.Step == StepLogin, e.Code == 0
	switch {
	case certificateError(e) != nil:
		return says(api+" is unreachable", e.Message, certificateAdvice(certificateError(e)))
	case e.Proxy != "":
		return says(api+" is unreachable through the proxy "+e.Proxy, e.Message,
			"add the hosts of the cloud's APIs to no_proxy, or check the proxy "+e.Proxy+" (http_proxy, https_proxy)")
	case isAlert(e.cause):
		return says(api+" is unreachable", e.Message,
			"if the API demands a client certificate, set cert and key to a valid one; its log says what it refuses")
	case e.Step.precedesRequest():
		return says(api+" is unreachable", e.Message, openingAdvice(e.Step, api))
	case e.Step == StepToken:
		return says(api+" refuses the token", e.Message, "check that auth_url is the Keystone that "+api+
			" asks, and that all Keystone servers have the same Fernet keys and the same time")
	case isRefused(e), isLogin && (e.Code == http.StatusBadRequest || e.Code == http.StatusForbidden):
		return says("Keystone refuses the login", e.Message, "check the user, its password, its project and their domains")
	case e.cause == errNoEndpoint, e.cause == errNoCompute:
		return says("The catalogue has no endpoint for "+api, e.Message,
			"correct endpoint_type and region_name, or add the endpoint to the catalogue")
	case e.Kind == ErrRefused, e.Kind == ErrNotFound, e.Kind == ErrSourceInUse:
		return d, false
	case e.Code == http.StatusTooManyRequests:
		return says(api+" limits the rate of requests", e.Error(), "exempt the controllers from that rate limit")
	case isLogin && (IsServerError(e) || isSilent):
		return says("The login fails at Keystone", e.Message, "check Keystone and its database")
	case isLogin:
		return says("The login fails", e.Message, "check that auth_url is Keystone's address")
	case dependency.Service != "":
		return says(fmt.Sprintf("%s fails (%s), and so does a request to Nova",
			dependency.Service, record.Foreign(dependency.Message)), e.Op, dependency.advice())
	case strings.Contains(e.Message, "neutronclient."), strings.Contains(e.Message, "keystoneauth1."):
		// Both services have answered nova-evac. Nova may reach them by another way, or one has just returned.
		return says("Nova returns an error, because its call to Keystone or Neutron fails", e.Error(),
			"check that nova-api reaches Neutron and Keystone")
	case e.Code != 0 && e.Code < http.StatusInternalServerError:
		return says(api+"'s response is unusable", e.Error(), "check "+api+"'s endpoint in the catalogue, and its log")
	case e.Code != 0:
		return says(api+" returns an error", e.Error(), "check "+api+"'s API and its database")
	case e.Step == StepRequest:
		return says(api+" accepts the connection, and does not respond", e.Message,
			"check "+api+"'s API, its database and its load balancer")
	}
	return says("Nova is unreachable", e.Message, "check nova-api and Keystone")
}

// Explain returns an error's text for a log or a terminal. If a step has failed, the advice of Diagnose follows
// the Client's part of that text.
func Explain(err error) string {
	d, ok := Diagnose(err)
	if !ok || d.Step == "" {
		return err.Error()
	}
	failure := details(err).Error()
	return strings.Replace(err.Error(), failure, failure+" -> "+d.Advice, 1)
}

// serviceNames has the name that operators know for each type of service.
var serviceNames = map[string]string{
	compute: "Nova", keystone: "Keystone", placement: "Placement", image: "Glance", network: "Neutron",
	blockStorage: "Cinder", instanceHA: "Masakari",
}

// precedesRequest reports whether the API itself has no part in a step, so that its logs will show nothing.
func (s Step) precedesRequest() bool { return s == StepLookup || s == StepConnection || s == StepTLS }

// openingAdvice returns the advice for a step that precedes the request to an API.
func openingAdvice(step Step, api string) string {
	switch step {
	case StepLookup:
		return "check the name and the name servers, or put the name into /etc/hosts on every controller"
	case StepConnection:
		return "check that " + api + " or its load balancer listens at that address, and that no firewall is in between"
	}
	return "check that this port of " + api + " serves TLS, and that its address should begin with https"
}

func (f DependencyFailure) advice() string {
	if f.Step.precedesRequest() {
		return openingAdvice(f.Step, string(f.Service))
	}
	return fmt.Sprintf("check %s and its database", f.Service)
}

// certificateAdvice returns the advice for an error of crypto/x509.
func certificateAdvice(err error) string {
	if wrong, ok := errors.AsType[x509.HostnameError](err); ok {
		return "use a name that the certificate has, in auth_url and in the catalogue, or have it issued for " + wrong.Host
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return "check this machine's clock, and renew the API's certificate or the one in cacert"
	}
	return "set cacert to a file with the certificate of the API's CA, and keep that file on every controller"
}
