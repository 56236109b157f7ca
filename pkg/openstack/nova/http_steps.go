package nova

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
)

// Step is the step at which the use of an API has failed. Its values appear in JSON, and never change.
type Step string

// The steps, in their order. A login at Keystone itself begins with the first three.
const (
	// StepLookup: the name in the API's address was not resolved.
	StepLookup Step = "lookup"
	// StepConnection: no TCP connection was opened.
	StepConnection Step = "connection"
	// StepTLS: the handshake has failed, or one side does not trust the other's certificate.
	StepTLS Step = "tls"
	// StepLogin: Keystone was reached, and has issued no usable token.
	StepLogin Step = "login"
	// StepToken: the API has refused a token that Keystone has just issued.
	StepToken Step = "token"
	// StepRequest: the API was reached, and has failed, refused or not answered the request itself.
	StepRequest Step = "request"
)

// progress is how far a request has come. An error alone does not show that: a timeout looks the same at each step.
type progress struct {
	// last is the step that follows the connection: StepLogin or StepRequest.
	last Step
	// opening is the step at which the connection is, until mayBeSent.
	opening atomic.Value
	// mayBeSent is false while no byte of the request has left this machine.
	mayBeSent atomic.Bool
}

// trace returns a context with which net/http keeps p up to date.
//
// Before GotConn, net/http looks up the address, connects, and talks to the proxy and to TLS. From GotConn on, the
// request counts as sent. If net/http changes to another connection, it calls GetConn again. Then it has written no
// byte of a PUT or a POST.
func (p *progress) trace(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) {
			p.opening.Store(StepConnection)
			p.mayBeSent.Store(false)
		},
		DNSStart:          func(httptrace.DNSStartInfo) { p.opening.Store(StepLookup) },
		ConnectStart:      func(string, string) { p.opening.Store(StepConnection) },
		TLSHandshakeStart: func() { p.opening.Store(StepTLS) },
		GotConn:           func(httptrace.GotConnInfo) { p.mayBeSent.Store(true) },
	})
}

// failedStep returns the step at which a request has ended with a transport error. It is empty if none has begun.
func (p *progress) failedStep(err error) Step {
	switch {
	case p == nil:
		return ""
	case errors.As(err, new(*net.DNSError)):
		return StepLookup
	case isAlert(err): // with TLS 1.3, a server refuses our certificate after the request has begun
		return StepTLS
	case p.mayBeSent.Load():
		return p.last
	}
	step, _ := p.opening.Load().(Step)
	return step
}

// isAlert reports whether the other side has ended TLS, usually because it does not trust our certificate.
func isAlert(err error) bool {
	theirs, ok := errors.AsType[*net.OpError](err)
	return ok && theirs.Op == "remote error"
}

// noResponse returns the error of a request to the API at root, for which net/http has returned err.
func (c *Client) noResponse(ctx context.Context, op, root string, p *progress, err error) *Error {
	e := &Error{Op: op, Kind: ErrNotSent, Step: p.failedStep(err), cause: err}
	e.Message = stepFailure(e.Step, root, err) + c.transportMessage(ctx, e.Step, err)
	return e.via(root, nil)
}

// stepFailure returns the beginning of a message about a step that precedes the request to root.
func stepFailure(step Step, root string, err error) string {
	u, parseErr := url.Parse(root)
	if parseErr != nil {
		return ""
	}
	name := u.Hostname()
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		name = lookup.Name // it may be a proxy's
	}
	switch step {
	case StepLookup:
		return "the name " + name + " cannot be resolved: "
	case StepConnection:
		return "the connection to " + u.Host + " cannot be opened: "
	case StepTLS:
		return "TLS with " + u.Host + " fails: "
	}
	return ""
}

// transportMessage describes for an operator why there was no response. It has no local port, because the text is
// written into records, and that port differs at each attempt.
func (c *Client) transportMessage(ctx context.Context, step Step, err error) string {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err // without the address, which Op has
	}
	netErr, isNetErr := errors.AsType[net.Error](err)
	hasTimedOut := errors.Is(err, context.DeadlineExceeded) || isNetErr && netErr.Timeout()
	unverified, isUnverified := errors.AsType[*tls.CertificateVerificationError](err)
	lookup, isLookup := errors.AsType[*net.DNSError](err)
	socket, isSocket := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		return "no answer before the deadline"
	case ctx.Err() != nil:
		return "interrupted: " + context.Cause(ctx).Error()
	case hasTimedOut && step == StepLookup:
		return "no name server answers"
	case hasTimedOut && (step == StepConnection || step == StepTLS): // these have shorter limits of their own
		return "no answer in time"
	case hasTimedOut:
		return fmt.Sprintf("no answer within %s", c.options.Timeout)
	case isLookup && (lookup.IsNotFound || !strings.Contains(lookup.Err, ": ")):
		return c.clean(lookup.Err)
	case isLookup: // Err is the text of a socket's error
		return "the name server " + lookup.Server + " is unreachable"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the connection was closed before the response"
	case isUnverified && c.access.Load().trust.cacert == "":
		return "the certificate fails verification, and cacert is not set: " + c.clean(unverified.Err.Error())
	case isUnverified:
		return "the certificate fails verification with cacert: " + c.clean(unverified.Err.Error())
	case isSocket && !isAlert(err):
		return c.clean(socket.Err.Error())
	}
	return c.clean(err.Error())
}
