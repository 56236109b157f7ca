package store

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/record"
)

const (
	// setID is the cluster_property_set that holds the records, the maintenance windows and the verifications.
	setID = "nova-evac"
	// namePrefix prevents host names from colliding with Pacemaker's own property names.
	namePrefix = "host-"
	idPrefix   = setID + "-" + namePrefix
)

// Pacemaker stores records in the CIB of the local node's cluster.
type Pacemaker struct {
	// Dir is where Pacemaker keeps the CIB; empty means /var/lib/pacemaker/cib.
	Dir string
}

// Query returns all records from the local node's copy of the CIB. Another node's write is visible once Pacemaker
// has replicated it. In Pacemaker 2 and 3, every query that names no host is local (parse_local_options in
// daemons/based; cibadmin's --local has no effect since 3.0.0).
func (p Pacemaker) Query(ctx context.Context) ([]record.Stored, error) {
	records, _, err := p.All(ctx)
	return records, err
}

// All returns the results of both Query and Disarmed. It runs cibadmin once, as one property set holds both.
func (p Pacemaker) All(ctx context.Context) ([]record.Stored, []record.Disarmed, error) {
	pairs, err := querySet(ctx)
	if err != nil {
		return nil, nil, err
	}
	records, disarmed := parsePairs(pairs)
	return records, disarmed, nil
}

// querySet returns the nvpairs of the property set.
func querySet(ctx context.Context) ([]*cib.Element, error) {
	out, code, err := run(ctx, "--query", "--xpath", "//cluster_property_set[@id='"+setID+"']")
	if code == tools.ExitNoSuch {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("query the CIB: %w", err)
	}
	return parseSet(out)
}

// parseSet returns the nvpairs of the property set in cibadmin's output.
func parseSet(out []byte) ([]*cib.Element, error) {
	set, err := cib.ParseElement(out)
	if err != nil {
		return nil, fmt.Errorf("query the CIB: cibadmin printed no XML: %w", err)
	}
	if set.Name() != "cluster_property_set" {
		return nil, fmt.Errorf("query the CIB: cibadmin printed the element %s instead of the property set", set.Name())
	}
	return set.Find("nvpair"), nil
}

// putPairs creates or overwrites nvpairs of the property set, given as XML, in one transaction.
func putPairs(ctx context.Context, pairs string) error {
	_, _, err := run(ctx, "--modify", "--allow-create", "--scope", "crm_config", "--xml-text",
		`<crm_config><cluster_property_set id="`+setID+`">`+pairs+`</cluster_property_set></crm_config>`)
	return err
}

// parsePairs returns the records and the maintenance windows among the nvpairs of the property set.
func parsePairs(pairs []*cib.Element) (records []record.Stored, disarmed []record.Disarmed) {
	for _, pair := range pairs {
		name, value := pair.Attr("name"), pair.Attr("value")
		if host, ours := strings.CutPrefix(name, namePrefix); ours {
			records = append(records, record.ParseStored(host, value))
		} else if host, one := strings.CutPrefix(name, disarmedName+"-"); one {
			disarmed = append(disarmed, record.ParseDisarmed(host, value))
		} else if name == disarmedName {
			disarmed = append(disarmed, record.ParseDisarmed(record.AllHosts, value))
		}
	}
	sortByHost(records)
	return records, sorted(disarmed)
}

// RecordsOf returns the records in a configuration that was read for another purpose.
func RecordsOf(c cib.Config) (records []record.Stored) {
	for name, value := range c.Notes {
		if host, isRecord := strings.CutPrefix(name, namePrefix); isRecord {
			records = append(records, record.ParseStored(host, value))
		}
	}
	sortByHost(records)
	return records
}

// Create adds the record's nvpair, or fails with ErrExists. It uses --modify with an XPath that matches only while
// the nvpair does not exist, because cibadmin --create cannot add to an existing set.
func (p Pacemaker) Create(ctx context.Context, r record.Record) (record.Stored, error) {
	if err := record.CheckHost(r.Host); err != nil {
		return record.Stored{}, err
	}
	value, id := r.Encode(), idPrefix+r.Host
	set := setWith(r.Host, value)
	modify := []string{"--modify", "--xpath",
		"//cluster_property_set[@id='" + setID + "' and not(nvpair[@id=" + xpathLiteral(id) + "])]", "--xml-text", set}

	_, code, err := run(ctx, modify...)
	if code == tools.ExitNoSuch { // there is no set yet, or the host has a record
		_, code, err = run(ctx, "--create", "--scope", "crm_config", "--xml-text", set)
		if code == tools.ExitExists { // another host's record may have created the set meanwhile
			_, code, err = run(ctx, modify...)
		}
	}
	switch {
	case code == tools.ExitNoSuch:
		return record.Stored{}, fmt.Errorf("create the record of host %s: %w", r.Host, ErrExists)
	case err != nil:
		return record.Stored{}, fmt.Errorf("create the record of host %s: %w", r.Host, err)
	}
	return record.ParseStored(r.Host, value), nil
}

// CreateWithConstraint adds a record and a constraint, given as XML, in one transaction. It writes nothing and fails
// with ErrConflict if the host has a record, or if remote is not the connection resource of a remote node.
//
// cibadmin --modify merges its XML into the element that the XPath matches, and creates what is missing. The property
// set and the constraint therefore may or may not exist, and concurrent calls for other hosts never conflict.
func (p Pacemaker) CreateWithConstraint(ctx context.Context, r record.Record, remote, constraint string) (record.Stored, error) {
	if err := record.CheckHost(r.Host); err != nil {
		return record.Stored{}, err
	}
	value := r.Encode()
	_, code, err := run(ctx, "--modify", "--xpath",
		"/cib/configuration[not(crm_config/cluster_property_set/nvpair[@id="+xpathLiteral(idPrefix+r.Host)+"]) and "+
			"resources//primitive[@id="+xpathLiteral(remote)+
			" and @class='ocf' and @provider='pacemaker' and @type='remote']]",
		"--xml-text", "<configuration><crm_config>"+setWith(r.Host, value)+"</crm_config>"+
			"<constraints>"+constraint+"</constraints></configuration>")
	if code == tools.ExitNoSuch {
		err = ErrConflict
	}
	if err != nil {
		return record.Stored{}, fmt.Errorf("create the record of host %s with a constraint: %w", r.Host, err)
	}
	return record.ParseStored(r.Host, value), nil
}

// pairXML returns an nvpair of the property set.
func pairXML(name, value string) string {
	return fmt.Sprintf(`<nvpair id="%s-%s" name="%[2]s" value="%s"/>`, setID, cib.Escape(name), cib.Escape(value))
}

// setWith returns the XML of the property set with one record.
func setWith(host, value string) string {
	return fmt.Sprintf(`<cluster_property_set id="%s"><nvpair id="%s" name="%s" value="%s"/></cluster_property_set>`,
		setID, cib.Escape(idPrefix+host), cib.Escape(namePrefix+host), cib.Escape(value))
}

// Replace updates the record's nvpair through an XPath that matches the whole old value. Every member applies all
// writes in corosync's total order, so this is a compare-and-swap (tested with 9 writers).
func (p Pacemaker) Replace(ctx context.Context, old record.Stored, r record.Record) (record.Stored, error) {
	value := r.Encode()
	id := idPrefix + old.Host
	_, code, err := run(ctx, "--modify", "--xpath",
		"//nvpair[@id="+xpathLiteral(id)+" and @value="+xpathLiteral(old.Raw())+"]",
		"--xml-text", fmt.Sprintf(`<nvpair id="%s" value="%s"/>`, cib.Escape(id), cib.Escape(value)))
	switch {
	case code == tools.ExitNoSuch:
		return record.Stored{}, fmt.Errorf("write the record of host %s: %w", old.Host, ErrConflict)
	case err != nil:
		return record.Stored{}, fmt.Errorf("write the record of host %s: %w", old.Host, err)
	}
	return record.ParseStored(old.Host, value), nil
}

// Delete removes the record's nvpair through an XPath that matches the whole old value. cibadmin exits with 0 even
// if nothing matches (seen on Pacemaker 2.1 and 3.0), so Delete detects a conflict by reading the local copy of the
// CIB, which reflects a write by the time cibadmin returns.
func (p Pacemaker) Delete(ctx context.Context, old record.Stored) error {
	id := "//nvpair[@id=" + xpathLiteral(idPrefix+old.Host)
	_, code, err := run(ctx, "--delete", "--xpath", id+" and @value="+xpathLiteral(old.Raw())+"]")
	if err == nil {
		_, code, err = run(ctx, "--query", "--xpath", id+"]")
		if err == nil {
			return fmt.Errorf("delete the record of host %s: %w", old.Host, ErrConflict)
		}
	}
	if code == tools.ExitNoSuch {
		return nil
	}
	return fmt.Errorf("delete the record of host %s: %w", old.Host, err)
}

// Try checks that the CIB is writable without changing it, by modifying an element that does not exist. It fails if
// writing a record would fail.
func (p Pacemaker) Try(ctx context.Context) error {
	const id = setID + "-no-record" // a record's id has namePrefix
	_, code, err := run(ctx, "--modify", "--xpath", "//nvpair[@id='"+id+"' and @value='']", "--xml-text",
		`<nvpair id="`+id+`" value=""/>`)
	if err == nil || code == tools.ExitNoSuch {
		return nil
	}
	return fmt.Errorf("test write access to the CIB: %w", err)
}

// pollInterval is the notification interval when the CIB's directory cannot be watched, as on a remote node, which
// has none.
const pollInterval = time.Second

// Subscribe implements Records by watching the file in which Pacemaker persists the CIB's configuration on every
// full member. Pacemaker replaces the file shortly after a change, by which time Query returns the change
// (cib_file.c in lib/cib renames the new file over the old one). The file does not contain the status section.
func (p Pacemaker) Subscribe(ctx context.Context, notify func(changed bool)) {
	subscribe(ctx, filepath.Join(cmp.Or(p.Dir, "/var/lib/pacemaker/cib"), "cib.xml"), pollInterval, notify)
}

// run runs cibadmin and returns its output and exit code, or -1 if there is no exit code. Every error wraps
// ErrUnavailable, so callers check the exit code first.
func run(ctx context.Context, args ...string) ([]byte, int, error) {
	out, code, err := tools.Run(ctx, 0, "cibadmin", args...)
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return out, code, err
}

// xpathLiteral quotes s for XPath 1.0, which has no escapes inside a literal.
func xpathLiteral(s string) string {
	if !strings.Contains(s, "'") {
		return "'" + s + "'"
	}
	if !strings.Contains(s, `"`) {
		return `"` + s + `"`
	}
	return "concat('" + strings.ReplaceAll(s, "'", `',"'",'`) + "')"
}
