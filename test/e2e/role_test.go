package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// On the real Nova no policy lets a role of one's own evacuate the instances of other projects, except for the rule
// that makes it Nova's administrator. nova-evac check tells the two apart.
func TestRole(t *testing.T) {
	c := startLabWith(t, lab.Options{Cloud: lab.Nova})
	const host = "compute-1"
	ids, err := c.Boot(c.Context(), 1, host) // in the project admin
	c.must(err)
	id := ids[0]
	c.mustBesideNova("/usr/bin/python3", "-c", createEvacuator)
	// Nova reads its policy file again when that has changed.
	grant := func(rulePrefix string) { c.mustBesideNova("/usr/bin/python3", "-c", grantEvacuator, rulePrefix) }
	evacuate := func() string {
		return strings.TrimSpace(c.mustBesideNova("/usr/bin/python3", "-c", evacuateAsEvacuator, host, id))
	}

	if found := c.brokenPolicies(lab.User); len(found) != 0 {
		t.Errorf("with the role admin, check finds %q", found)
	}

	grant("os_compute_api:")
	found := c.brokenPolicies("evacuator")
	if len(found) != 1 || !strings.Contains(found[0], "cannot evacuate instances of other projects") ||
		!strings.Contains(found[0], id) {
		t.Errorf("with every policy of the API, check finds %q", found)
	}
	if code := evacuate(); code != fmt.Sprint(http.StatusNotFound) {
		t.Fatalf("with every policy of the API, Nova answers the evacuation with %s", code)
	}

	grant("context_is_admin")
	if found := c.brokenPolicies("evacuator"); len(found) != 0 {
		t.Errorf("with context_is_admin, check finds %q", found)
	}
	if code := evacuate(); code != fmt.Sprint(http.StatusOK) {
		t.Fatalf("with context_is_admin, Nova answers the evacuation with %s", code)
	}
	api := c.nova()
	c.must(lab.Wait(c.Context(), time.Minute, "the instance to run on another host", func(context.Context) error {
		if s := api.server(c, id); s.Host == host || s.Status != "ACTIVE" {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
}

// brokenPolicies runs nova-evac check as a user, and returns the broken findings of the check "policy". Each user but
// the lab's own logs in to the project service.
func (c *cluster) brokenPolicies(user string) []string {
	c.Helper()
	project := "service"
	if user == lab.User {
		project = lab.Project
	}
	var broken []string
	for _, f := range c.policyFindings("env", "OS_AUTH_URL="+c.CloudURL()+"/v3", "OS_USERNAME="+user,
		"OS_PASSWORD="+lab.Password, "OS_PROJECT_NAME="+project,
		"nova-evac", "check", "--records", "/root/records", "--output", "json") {
		if f.Severity == "broken" {
			broken = append(broken, f.Found)
		}
	}
	return broken
}

// checkFinding is a finding in the JSON of nova-evac check.
type checkFinding struct{ Severity, Check, Found, Do string }

// policyFindings runs a command line of nova-evac check, and returns the findings of the check "policy".
func (c *cluster) policyFindings(command ...string) []checkFinding {
	c.Helper()
	out, err := c.Exec(c.Context(), "ctl1", command...)
	// Other exit codes mean that Nova was not asked.
	if !slices.Contains([]int{0, 1, 6}, exitCodeOf(c, err)) {
		c.Fatal(err)
	}
	var result struct{ Findings []checkFinding }
	c.must(json.Unmarshal([]byte(out), &result))
	found := slices.DeleteFunc(result.Findings, func(f checkFinding) bool { return f.Check != "policy" })
	c.Logf("%+v", found)
	return found
}

// createEvacuator creates the user evacuator, which has only the role evacuator, in the project service.
const createEvacuator = `
import lab
admin = lab.Cloud()
def keystone(method, path, body=None):
    answer = admin.call(method, path, body, mv=None, base=admin.auth_url)
    assert answer.code < 300, answer
    return answer
role = keystone('POST', '/roles', {'role': {'name': 'evacuator'}})['role']
user = keystone('POST', '/users', {'user': {'name': 'evacuator', 'password': admin.password, 'domain_id': 'default'}})['user']
project = keystone('GET', '/projects?name=service')['projects'][0]
keystone('PUT', '/projects/%s/users/%s/roles/%s' % (project['id'], user['id'], role['id']))
`

// grantEvacuator writes a policy file that gives the role all of Nova's rules whose names have a prefix, and no others.
const grantEvacuator = `
import os, sys
from nova import policies
with open('etc/policy.new', 'w') as file:
    for rule in policies.list_rules():
        if rule.name.startswith(sys.argv[1]):
            print('"%s": "role:admin or role:evacuator"' % rule.name, file=file)
os.rename('etc/policy.new', 'etc/policy.yaml')
`

// evacuateAsEvacuator forces a host down, requests the evacuation of an instance, and prints the HTTP status.
const evacuateAsEvacuator = `
import lab, sys
host, instance = sys.argv[1:]
user = lab.Cloud(user='evacuator', project='service')
assert user.force_down(host).code == 200
print(user.evacuate(instance).code)
`
