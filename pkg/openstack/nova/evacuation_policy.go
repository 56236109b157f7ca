package nova

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"strings"
)

const (
	// EvacuationPolicy is the rule of Nova's policy that says who may evacuate.
	EvacuationPolicy = "os_compute_api:os-evacuate"
	// EvacuatorRole is the role for which the manual reserves that rule. A site may choose another name.
	EvacuatorRole = "evacuator"
	// GrantAdvice is the remedy for a user whom that rule refuses. An application credential keeps its first roles.
	GrantAdvice = "give the user the role that this policy requires, usually " + EvacuatorRole +
		", and recreate any application credential"
)

// ErrNothingToProbe is the result of MayEvacuate if Nova finds none of the instances.
var ErrNothingToProbe = errors.New("there is no instance for which Nova could be asked")

// IsEvacuationForbidden reports whether EvacuationPolicy has refused a request. A proxy may answer 403 too, and so do
// Nova 21 to 23 for an instance with an accelerator.
func IsEvacuationForbidden(err error) bool {
	e := details(err)
	return e.Code == http.StatusForbidden && strings.Contains(e.Message, EvacuationPolicy)
}

// MayEvacuate returns nil if Nova's policy lets our user evacuate, and an error for which IsEvacuationForbidden is true
// if it does not. Any other error leaves that unknown. It asks for one of the listed instances, preferably of another
// project, because a rule may allow only the user's own.
//
// It changes nothing, whatever the state of the instance and its host: it requests an evacuation to a host that does
// not exist. Nova fetches the instance, checks the policy, and looks the destination up, all before its first write
// (nova/api/openstack/compute/evacuate.py; read from Pike to 2026.1, seen on Nova 26 and 31).
func (c *Client) MayEvacuate(ctx context.Context, listed []Server) error {
	own, err := c.Project(ctx)
	if err != nil {
		return err
	}
	var foreign, ours []Server
	for _, s := range listed {
		switch {
		case s.Partial:
		case s.Project == own:
			ours = append(ours, s)
		default:
			foreign = append(foreign, s)
		}
	}
	candidates := slices.Concat(foreign, ours)
	for _, s := range candidates[:min(len(candidates), maxProbes)] {
		if err := c.evacuateToNowhere(ctx, s.ID); !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	return ErrNothingToProbe
}

// evacuateToNowhere returns nil if Nova has got as far as the destination, and ErrNotFound if it lacks the instance.
// It does not call Evacuate, for which the destination is optional: without one, Nova would evacuate the instance.
func (c *Client) evacuateToNowhere(ctx context.Context, id string) error {
	const op = "probe the permission to evacuate"
	// Nobody can have given a host this random name.
	nowhere := "nova-evac-probe-" + strings.ToLower(rand.Text()) + ".invalid"
	err := c.act(ctx, op, id, "evacuate", map[string]string{"host": nowhere}, 0)
	switch {
	case err == nil:
		return badResponse(op+" instance "+id, "it has accepted a destination that does not exist")
	case errors.Is(err, ErrNotFound) && strings.Contains(details(err).Message, nowhere):
		return nil
	}
	return err
}
