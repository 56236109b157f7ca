package check

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/util/tlsexpiry"
)

// This file checks whether anybody would learn that an operator has to act.

// Webhook holds what can be known of the supervisors' webhook without sending it an event.
type Webhook struct {
	// Err is why this machine could deliver no event. It has no part of the URL but the host.
	Err          error
	Certificates []tlsexpiry.Use
}

// handshakeTimeout is as long as a supervisor waits for the webhook.
const handshakeTimeout = 10 * time.Second

// inspectWebhook reads the key that signs events, and verifies the certificate of a receiver that has TLS.
func inspectWebhook(ctx context.Context, cfg config.Config, transport *http.Transport) (w Webhook) {
	receiver, err := url.Parse(cfg.Webhook)
	if cfg.Webhook == "" || err != nil {
		return w
	}
	if cfg.WebhookSecretFile != "" {
		_, _, w.Err = config.ReadSecret("webhook_secret_file", cfg.WebhookSecretFile)
	}
	if w.Err == nil && receiver.Scheme == "https" {
		w.Certificates, w.Err = shakeHands(ctx, receiver, transport.Clone())
	}
	return w
}

// verified ends a handshake that has succeeded, and carries its result.
type verified struct{ uses []tlsexpiry.Use }

func (verified) Error() string { return "the certificate is verified" }

// shakeHands verifies a receiver's certificate, through the proxy if there is one. It ends the connection before the
// request: to some receivers, any request is an event. It changes transport.
func shakeHands(ctx context.Context, receiver *url.URL, transport *http.Transport) ([]tlsexpiry.Use, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	transport.TLSClientConfig = cmp.Or(transport.TLSClientConfig, &tls.Config{})
	transport.TLSClientConfig.VerifyConnection = func(s tls.ConnectionState) error {
		if s.PeerCertificates[0].VerifyHostname(receiver.Hostname()) != nil {
			return nil // this is the proxy: the receiver's name has been verified before
		}
		return verified{tlsexpiry.Verified(receiver.Host, s.VerifiedChains)}
	}
	root := &url.URL{Scheme: receiver.Scheme, Host: receiver.Host}
	request := &http.Request{Method: http.MethodHead, URL: root, Header: http.Header{}}
	response, err := transport.RoundTrip(request.WithContext(ctx))
	if result, ok := errors.AsType[verified](err); ok {
		return result.uses, nil
	}
	if err == nil {
		response.Body.Close()
	}
	return nil, err
}

// checkAlerts warns if the supervisors have no way to reach an operator. Whether a Prometheus scrapes the metrics, and who
// reads its alerts, is unknown here. So no finding calls this fine.
func (ck *checker) checkAlerts(f Facts) {
	if f.Cluster == nil {
		return
	}
	for _, p := range f.Cluster.Config.OfType(ocf.Supervisor.Name) {
		given := config.Canonicalize(p.Parameters) // a value that cibsecret keeps counts too
		if given["metrics"] == "" && given["webhook"] == "" {
			ck.add(Warning, Alerts, p.ID,
				"It has neither metrics nor a webhook: nobody is alerted if instances stay down",
				"set up Prometheus with the alert rules, or a webhook (docs/monitoring.md)")
		}
	}
	if err := f.Webhook.Err; err != nil {
		ck.add(Warning, Alerts, "webhook", "This machine cannot deliver events: "+oneLine(err),
			"correct that on every controller, then run nova-evac test-webhook")
	}
}
