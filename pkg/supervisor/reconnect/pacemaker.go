package reconnect

import (
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// Pacemaker is the Cluster that this machine is a full member of.
type Pacemaker struct{ cluster.Pacemaker }

// CIB runs cibadmin.
func (Pacemaker) CIB(ctx context.Context) ([]byte, error) {
	out, _, err := tools.Run(ctx, 0, "cibadmin", "--query")
	return out, err
}

// pauseID is the id of the set of meta attributes that pauses a host's connection.
func pauseID(host string) string { return "nova-evac-wait-" + host }

// pauseXML is a connection with nothing but a pause. Its score overrides the connection's own is-managed.
func pauseXML(host string, until time.Time) string {
	id := pauseID(host)
	return cib.NewElement("primitive", "id", host).Add(
		cib.NewElement("meta_attributes", "id", id, "score", "INFINITY").Add(
			cib.NewElement("rule", "id", id+"-rule", "score", "0").Add(
				cib.NewElement("date_expression", "id", id+"-expiry", "operation", "lt",
					"end", until.UTC().Format(dateFormat))),
			cib.NewElement("nvpair", "id", id+"-is-managed", "name", "is-managed", "value", "false"))).String()
}

const dateFormat = "2006-01-02 15:04:05Z"

// pauses returns when each pause in a CIB expires, by the id of its set.
func pauses(cibXML *cib.Element) map[string]time.Time {
	expiries := map[string]time.Time{}
	cibXML.Child("configuration").Child("resources").Walk(func(set *cib.Element) {
		for _, date := range set.Find("rule", "date_expression") {
			if until, err := time.Parse(dateFormat, date.Attr("end")); err == nil {
				expiries[set.Attr("id")] = until
			}
		}
	})
	return expiries
}

// Pause adds a set of meta attributes to the connection. Pacemaker itself ignores the set when it has expired.
func (Pacemaker) Pause(ctx context.Context, host string, until time.Time) error {
	_, _, err := tools.Run(ctx, 0, "cibadmin", "--modify", "--scope", "resources", "--xml-text",
		pauseXML(host, until))
	if err != nil {
		return fmt.Errorf("pause the connection to %s: %w", host, err)
	}
	return nil
}

// Resume deletes what Pause has added.
func (Pacemaker) Resume(ctx context.Context, host string) error {
	set := cib.NewElement("meta_attributes", "id", pauseID(host))
	_, code, err := tools.Run(ctx, 0, "cibadmin", "--delete", "--scope", "resources", "--xml-text", set.String())
	if err != nil && code != tools.ExitNoSuch {
		return fmt.Errorf("resume the connection to %s: %w", host, err)
	}
	return nil
}

// CleanUp erases the connection's history on a controller. 'crm_resource --cleanup' would not: Pacemaker
// monitors the unmanaged connection after its failed start, and "not running" counts as a failure only
// when the connection is managed again (seen on Pacemaker 2.1.5).
func (Pacemaker) CleanUp(ctx context.Context, host, controller string) error {
	_, _, err := tools.Run(ctx, 0, "crm_resource", "--refresh", "--resource", host, "--node", controller)
	if err != nil {
		return fmt.Errorf("clean up the connection to %s: %w", host, err)
	}
	return nil
}
