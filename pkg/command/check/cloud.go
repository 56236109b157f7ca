package check

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// checkCloud checks what Keystone and Nova allow.
func (ck *checker) checkCloud(f Facts) {
	c := f.Cloud
	if c == nil {
		return
	}
	ck.checkAccounts(c)
	ck.checkExpiry(c.Accounts, f.Now)
	if !c.Reached {
		return
	}
	if c.MayChangeErr != nil {
		ck.addQueryError(c.MayChangeErr, Broken, "It is unknown whether the user may force hosts down",
			"os_compute_api:os-services:update")
	}
	if c.MigrationsErr != nil {
		ck.addQueryError(c.MigrationsErr, Broken, "Evacuation records cannot be read",
			"os_compute_api:os-migrations:index")
	}
	if c.ActionsErr != nil {
		ck.addQueryError(c.ActionsErr, Warning,
			"Instance actions cannot be read, so failed evacuations may not be retried",
			"os_compute_api:os-instance-actions:list")
	}
	ck.checkClocks(c.Skew, f.Cluster)
	var minor int
	if _, err := fmt.Sscanf(c.Microversion, "2.%d", &minor); err == nil && minor < 69 {
		ck.add(Hint, Version, "",
			"Nova's microversion is "+c.Microversion+
				": before 2.69, a cell that is down looks like a cell without hosts", "")
	}
	if c.NoPlacement {
		ck.add(Warning, Catalogue, "",
			"The catalogue has no placement endpoint of this type and region: spare capacity is unknown, "+
				"and some evacuations take longer",
			"correct endpoint_type and region_name, or add the endpoint to the catalogue")
	}
	if err := c.MissingServices.Err; err != nil {
		ck.addQueryError(err, Warning, "Nova does not list its own services", "os_compute_api:os-services:list")
	}
	if missing := c.MissingServices.Value; len(missing) > 0 {
		ck.add(Broken, Controllers, "",
			"Nova has no "+strings.Join(missing, " and no ")+" that is up: every evacuation fails",
			"start the service; 'openstack compute service list' shows which are down")
	}
}

func (ck *checker) checkAccounts(c *Cloud) {
	for _, a := range c.Accounts {
		subject := cmp.Or(a.Resources, "you")
		var e *nova.Error
		if a.OtherProjectsErr != nil && !errors.Is(a.OtherProjectsErr, nova.ErrNotFound) {
			ck.addQueryError(a.OtherProjectsErr, Broken, "An instance of another project cannot be fetched",
				"os_compute_api:servers:show")
		}
		ck.checkEvacuationPolicy(a)
		switch d, isUnusable := nova.Diagnose(a.Err); {
		case errors.Is(a.OtherProjectsErr, nova.ErrNotFound):
			ck.add(Broken, Policy, subject,
				"The user cannot evacuate instances of other projects: Nova lists them, but finds them by id only for "+
					"an administrator ("+oneLine(a.OtherProjectsErr)+")",
				grantAdmin+". If it has that role, Nova's rule context_is_admin must accept it")
		case a.Err == nil && !a.IsProven && !slices.Contains(a.Roles, "admin"):
			ck.add(Warning, Policy, subject,
				fmt.Sprintf("The user has the roles %s; by default Nova lets only admin evacuate",
					cmp.Or(strings.Join(a.Roles, ", "), "none")),
				grantAdmin)
		case a.Err == nil:
		case isUnusable:
			ck.addDiagnosis(Broken, Login, subject, d.Problem, d)
		case errors.As(a.Err, &e) && e.Code == http.StatusForbidden:
			ck.addQueryError(a.Err, Broken, "Nova refuses the user of "+subject, "os_compute_api:os-services:list")
		default:
			ck.add(Broken, Login, subject, loginFailure(a.Err), loginAdvice(a.Err))
		}
	}
}

// loginFailure describes a failed login by its first error. The others usually follow from it: without a source of
// credentials, each parameter is missing.
func loginFailure(err error) string {
	if errors.Is(err, cluster.ErrUnavailable) {
		return "There are no credentials, because Pacemaker is unreachable from here"
	}
	if errors.As(err, new(*nova.Error)) {
		return "Nova refuses the first request (" + oneLine(err) + ")"
	}
	lines := strings.Split(strings.TrimSpace(err.Error()), "\n")
	if len(lines) == 1 {
		return lines[0]
	}
	return lines[0] + "; " + count(len(lines)-1, "more problem")
}

// Remedies for a user with too few permissions. Neither suggests policies instead of the role, because no API policy
// lets a user evacuate the instances of other projects (see nova.Client.MayShowOtherProjects).
const (
	grantAdmin  = "give the user the role admin in its project"
	allowPolicy = "give the user the role admin, and allow this policy for that role"
)

// loginAdvice returns the remedy for a failed login, or for a failure of the first query after it.
func loginAdvice(err error) string {
	switch {
	case errors.Is(err, cluster.ErrUnavailable):
		return "run this as root on a controller, or pass credentials"
	case errors.As(err, new(*nova.Error)):
		return "check Nova's endpoint in the catalogue, and nova-api's log"
	}
	return "correct the authentication parameters"
}

// addQueryError adds the finding for a failed query to Nova. It names a policy only if Nova denied the query.
func (ck *checker) addQueryError(err error, s Severity, what, policy string) {
	e := &nova.Error{}
	_ = errors.As(err, &e) // all errors of package nova are of this type
	switch d, isUnusable := nova.Diagnose(err); {
	case isUnusable:
		ck.addDiagnosis(s, NovaAPI, "", what+": "+oneLine(err), d)
	case e.Policy != "":
		ck.add(s, Policy, e.Policy, "The user's role lacks this policy ("+oneLine(err)+")", allowPolicy)
	case e.Code == http.StatusForbidden:
		ck.add(s, Policy, policy, what+": "+oneLine(err), allowPolicy)
	default:
		ck.add(s, NovaAPI, "", what+": "+oneLine(err), "check that service's log, then run nova-evac check again")
	}
}

// addDiagnosis adds a finding about an API that is unusable.
func (ck *checker) addDiagnosis(s Severity, t Topic, about, found string, d nova.Diagnosis) {
	ck.findings = append(ck.findings,
		Finding{Severity: s, Topic: t, About: about, Found: found, Remedy: d.Advice, Step: d.Step})
}

// Clocks that differ by up to skewTolerance count as equal, because the Date header has whole seconds, and a response
// takes time. More than skewWarning is a warning.
const (
	skewTolerance = 2 * time.Second
	skewWarning   = 10 * time.Second
)

// checkClocks compares the clocks of Nova, this machine and the other controllers.
func (ck *checker) checkClocks(skew nova.Skew, cluster *Cluster) {
	const remedy = "synchronize all controllers with the same NTP server; 'chronyc tracking' shows their state"
	if spread := skew.Max - skew.Min; spread > skewWarning && !skew.ByHeartbeats {
		ck.add(Warning, Clock, "",
			fmt.Sprintf("The clocks of Nova's API servers differ by %v", spread.Round(time.Second)), remedy)
		return // no other clock can then be compared with Nova's
	}
	compareClock := func(about, whose string, offset time.Duration) {
		severity := Hint
		if offset > skewWarning {
			severity = Warning
		}
		if offset > skewTolerance {
			ck.add(severity, Clock, about,
				fmt.Sprintf("%s clock differs from Nova's by %v", whose, offset.Round(time.Second)), remedy)
		}
	}
	compareClock("", "This machine's", skew.Magnitude())
	if cluster != nil {
		for _, node := range slices.Sorted(maps.Keys(cluster.Clocks)) {
			compareClock(node, "Its", cluster.Clocks[node])
		}
	}
}
