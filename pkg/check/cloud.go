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

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// cloud looks at what Keystone and Nova let us do.
func (ck *checker) cloud(f Facts) {
	c := f.Cloud
	if c == nil {
		return
	}
	ck.accounts(c)
	if !c.Reached {
		return
	}
	if c.MayChange != nil {
		ck.refused(c.MayChange, Broken, "It is unknown whether the user may force hosts down",
			"os_compute_api:os-services:update")
	}
	if c.Migrations != nil {
		ck.refused(c.Migrations, Broken, "Evacuation records cannot be read", "os_compute_api:os-migrations:index")
	}
	if c.Actions != nil {
		ck.refused(c.Actions, Warning, "Instance actions cannot be read, so failed evacuations may not be retried",
			"os_compute_api:os-instance-actions:list")
	}
	ck.clock(c.Skew, f.Cluster)
	var minor int
	if _, err := fmt.Sscanf(c.Microversion, "2.%d", &minor); err == nil && minor < 69 {
		ck.add(Hint, Version, "",
			"Nova's microversion is "+c.Microversion+": before 2.69, a cell that is down looks like a cell without hosts", "")
	}
	if c.NoPlacement {
		ck.add(Warning, Catalogue, "",
			"The catalogue has no placement endpoint of this type and region: spare capacity is unknown, "+
				"and some evacuations take longer",
			"correct endpoint_type and region_name, or add the endpoint to the catalogue")
	}
	if err := c.Missing.Err; err != nil {
		ck.refused(err, Warning, "Nova does not list its own services", "os_compute_api:os-services:list")
	}
	if missing := c.Missing.Answer; len(missing) > 0 {
		ck.add(Broken, Controllers, "",
			"Nova has no "+strings.Join(missing, " and no ")+" that is up: every evacuation fails",
			"start the service; 'openstack compute service list' shows which are down")
	}
}

func (ck *checker) accounts(c *Cloud) {
	for _, a := range c.Accounts {
		of := cmp.Or(a.Of, "you")
		var e *nova.Error
		if a.OtherProjects != nil && !errors.Is(a.OtherProjects, nova.ErrNotFound) {
			ck.refused(a.OtherProjects, Broken, "An instance of another project cannot be fetched",
				"os_compute_api:servers:show")
		}
		switch {
		case errors.Is(a.OtherProjects, nova.ErrNotFound):
			ck.add(Broken, Policy, of,
				"The user cannot evacuate instances of other projects: Nova lists them, but finds them by id only for "+
					"an administrator ("+oneLine(a.OtherProjects)+")",
				roleAdmin+". If it has that role, Nova's rule context_is_admin must accept it")
		case a.Err == nil && !slices.Contains(a.Roles, "admin"):
			ck.add(Warning, Policy, of,
				fmt.Sprintf("The user has the roles %s; by default Nova lets only admin evacuate",
					cmp.Or(strings.Join(a.Roles, ", "), "none")),
				roleAdmin)
		case a.Err == nil:
		case errors.As(a.Err, &e) && e.Code == http.StatusForbidden && e.Proxy == "":
			ck.refused(a.Err, Broken, "Nova refuses the user of "+of, "os_compute_api:os-services:list")
		default:
			ck.add(Broken, Login, of, "Authentication fails ("+oneLine(a.Err)+")", Advice(a.Err))
		}
	}
}

// Remedies for a user who may do too little. Neither offers policies in place of the role: no policy of an API call lets
// a user evacuate the instances of other projects (see nova.Client.MayShowOtherProjects).
const (
	roleAdmin   = "give the user the role admin in its project"
	allowPolicy = "give the user the role admin, and allow this policy for that role"
)

// Advice says how an operator can mend a failed login, or a failed first question after the login.
func Advice(err error) string {
	e := &nova.Error{}
	switch known := errors.As(err, &e); {
	case errors.Is(err, cluster.ErrUnavailable):
		return "run this as root on a controller, or pass credentials"
	case known && e.Proxy != "":
		return bypassProxy(e.Proxy)
	case known && e.Code == http.StatusUnauthorized:
		return "check the user, its password, its project and their domains"
	case known && e.Code == http.StatusForbidden:
		return roleAdmin
	case known && e.Code != 0, known && errors.Is(err, nova.ErrUnknownOutcome):
		return "check Keystone's log, then run nova-evac check again"
	case known && errors.Is(err, nova.ErrNotSent):
		return "check that Keystone and Nova are running, and verify auth_url, region_name and endpoint_type"
	}
	return "correct the authentication parameters"
}

func bypassProxy(proxy string) string {
	return "add the hosts of the cloud's APIs to no_proxy, or check the proxy " + proxy + " (http_proxy, https_proxy)"
}

// refused adds the finding of a question that Nova did not answer. It names a
// policy only if Nova refused the question.
func (ck *checker) refused(err error, s Severity, what, policy string) {
	e := &nova.Error{}
	_ = errors.As(err, &e) // all errors of package nova are of this type
	switch {
	case e.Proxy != "":
		ck.add(s, NovaAnswers, "", what+": "+oneLine(err), bypassProxy(e.Proxy))
	case e.Policy != "":
		ck.add(s, Policy, e.Policy, "The user's role lacks this policy ("+oneLine(err)+")", allowPolicy)
	case e.Code == http.StatusForbidden:
		ck.add(s, Policy, policy, what+": "+oneLine(err), allowPolicy)
	default:
		ck.add(s, NovaAnswers, "", what+": "+oneLine(err), "check nova-api's log, then run nova-evac check again")
	}
}

// Clocks that are up to clocksAgree apart count as equal: the Date header has whole seconds, and an answer takes a
// while. More than clocksApart is a warning.
const (
	clocksAgree = 2 * time.Second
	clocksApart = 10 * time.Second
)

// clock compares the clocks of Nova, of this machine and of the other controllers.
func (ck *checker) clock(skew nova.Skew, cluster *Cluster) {
	const do = "synchronize all controllers with the same NTP server; 'chronyc tracking' shows their state"
	if apart := skew.Max - skew.Min; apart > clocksApart && !skew.ByHeartbeats {
		ck.add(Warning, Clock, "", fmt.Sprintf("The clocks of Nova's API servers differ by %v", apart.Round(time.Second)), do)
		return // then no other clock can be compared with Nova's
	}
	compare := func(about, whose string, far time.Duration) {
		severity := Hint
		if far > clocksApart {
			severity = Warning
		}
		if far > clocksAgree {
			ck.add(severity, Clock, about, fmt.Sprintf("%s clock differs from Nova's by %v", whose, far.Round(time.Second)), do)
		}
	}
	compare("", "This machine's", skew.Magnitude())
	if cluster != nil {
		for _, node := range slices.Sorted(maps.Keys(cluster.Clocks)) {
			compare(node, "Its", cluster.Clocks[node])
		}
	}
}
