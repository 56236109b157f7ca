package nova

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/prefetch"
)

// This file finds the service that is away when a list of Nova's fails. Nova's error does not show that. A refused
// connection to Neutron has the class of any other, and without Keystone it is Neutron that answers Nova with an error.

// DependencyFailure is the failure of a service other than Nova, as this client has seen it.
type DependencyFailure struct {
	// Service is empty if no such failure is known.
	Service Dependency
	Step    Step
	Message string
}

const (
	// quickProbeTimeout limits the questions after Nova has answered with an error. They delay the caller's retry, so a
	// service that is merely slow, or firewalled, goes unreported.
	quickProbeTimeout = 2 * time.Second
	// patientProbeTimeout limits them after Nova has not answered. Silence then counts as a failure.
	patientProbeTimeout = 10 * time.Second
)

// withDependencyFailure returns the error of a list, with the first of the suspects that fails when it is asked directly.
func (c *Client) withDependencyFailure(ctx context.Context, err error, suspects ...Dependency) error {
	failure := *details(err) // a copy, since callers share the error of a login
	hasHung := errors.Is(err, ErrUnknownOutcome) && failure.Code != http.StatusBadGateway
	if !IsServerError(err) && !hasHung || failure.DependencyFailure.Service != "" || ctx.Err() != nil {
		return err
	}
	timeout := quickProbeTimeout
	if hasHung {
		timeout = patientProbeTimeout
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var answers []func() (DependencyFailure, error)
	for _, service := range suspects {
		answer, stop := prefetch.Start(limited, func(ctx context.Context) (DependencyFailure, error) { return c.probe(ctx, service) })
		defer stop()
		answers = append(answers, answer)
	}
	var silent []DependencyFailure
	for _, answer := range answers {
		found, timedOut := answer()
		switch {
		case found.Service == "":
		case timedOut != nil:
			silent = append(silent, found)
		default:
			failure.DependencyFailure = found
			return &failure
		}
	}
	if len(silent) == 0 || !hasHung || ctx.Err() != nil {
		return err
	}
	failure.DependencyFailure = silent[0]
	return &failure
}

// probe asks Keystone or Neutron a question that needs its database. The result is zero if the service answers, even
// with a refusal. The error is that of ctx.
func (c *Client) probe(ctx context.Context, service Dependency) (DependencyFailure, error) {
	var err error
	if service == Keystone { // it caches a user's projects, but not these
		_, err = c.do(ctx, request{op: "list the token's system roles", service: keystone, path: "auth/system"})
	} else {
		err = c.CheckNeutron(ctx)
	}
	switch e := details(err); {
	case e.DependencyFailure.Service != "": // the token has expired, and the login has failed
		return e.DependencyFailure, ctx.Err()
	case isAway(err):
		return DependencyFailure{service, e.Step, e.Message}, ctx.Err()
	}
	return DependencyFailure{}, nil
}

// isAway reports whether a service has failed a request, or has not answered it.
func isAway(err error) bool {
	return IsServerError(err) || isUnanswered(err) && !LacksService(err) && !isDistrust(err)
}

// ofKeystone completes the error of a login. It marks it as a failure of Keystone, if it is one.
func (e *Error) ofKeystone() *Error {
	e.service, e.Step = keystone, cmp.Or(e.Step, StepLogin)
	if isAway(e) {
		e.DependencyFailure = DependencyFailure{Keystone, e.Step, e.Message}
	}
	return e
}

// mayLackKeystone reports whether a request has failed as it does if nova-api cannot validate the token
// (keystonemiddleware/auth_token, fetch_token).
func mayLackKeystone(err error) bool {
	return slices.Contains([]int{http.StatusServiceUnavailable, http.StatusGatewayTimeout}, details(err).Code)
}
