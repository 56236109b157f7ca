package cib

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/pacemaker"
	"github.com/nova-evac/nova-evac/pkg/record"
)

const (
	// setID is the cluster_property_set that holds the records and the maintenance windows.
	setID = "nova-evac"
	// namePrefix keeps a host's name apart from Pacemaker's own property names.
	namePrefix = "host-"
	idPrefix   = setID + "-" + namePrefix
)

// Pacemaker keeps records in the CIB of the cluster that this node belongs to.
type Pacemaker struct {
	// Dir is where Pacemaker keeps the CIB; empty means /var/lib/pacemaker/cib.
	Dir string
}

// Query reads this node's own copy of the CIB, as every query without a host does in
// Pacemaker 2 and 3 (parse_local_options in daemons/based; cibadmin's --local, which said so,
// does nothing since 3.0.0). Another node's write shows once Pacemaker has brought it here.
func (p Pacemaker) Query(ctx context.Context) ([]Stored, error) {
	records, _, err := p.All(ctx)
	return records, err
}

// All returns what Query and Disarmed return, with one call of cibadmin: one property set holds both.
func (p Pacemaker) All(ctx context.Context) ([]Stored, []record.Disarmed, error) {
	out, code, err := run(ctx, "--query", "--xpath", "//cluster_property_set[@id='"+setID+"']")
	if code == pacemaker.ExitNoSuch {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("query the CIB: %w", err)
	}
	return parseSet(out)
}

// parseSet reads the property set as cibadmin prints it.
func parseSet(out []byte) (records []Stored, disarmed []record.Disarmed, err error) {
	set, err := cibconfig.ParseElement(out)
	if err != nil {
		return nil, nil, fmt.Errorf("query the CIB: cibadmin printed no XML: %w", err)
	}
	records = []Stored{}
	for _, pair := range set.Find("nvpair") {
		name, value := pair.Attr("name"), pair.Attr("value")
		if host, ours := strings.CutPrefix(name, namePrefix); ours {
			records = append(records, stored(host, value))
		} else if host, one := strings.CutPrefix(name, disarmedName+"-"); one {
			disarmed = append(disarmed, record.ParseDisarmed(host, value))
		} else if name == disarmedName {
			disarmed = append(disarmed, record.ParseDisarmed(record.AllHosts, value))
		}
	}
	sortByHost(records)
	return records, sorted(disarmed), nil
}

// Create adds the record's nvpair by a modification. Its XPath matches only while the
// nvpair does not exist. A plain cibadmin --create cannot add to an existing set.
func (p Pacemaker) Create(ctx context.Context, r record.Record) (Stored, error) {
	if err := record.CheckHost(r.Host); err != nil {
		return Stored{}, err
	}
	value, id := r.Encode(), idPrefix+r.Host
	set := fmt.Sprintf(`<cluster_property_set id="%s"><nvpair id="%s" name="%s" value="%s"/></cluster_property_set>`,
		setID, escape(id), escape(namePrefix+r.Host), escape(value))
	modify := []string{"--modify", "--xpath",
		"//cluster_property_set[@id='" + setID + "' and not(nvpair[@id=" + xpathLiteral(id) + "])]", "--xml-text", set}

	_, code, err := run(ctx, modify...)
	if code == pacemaker.ExitNoSuch { // there is no set yet, or the host has a record
		_, code, err = run(ctx, "--create", "--scope", "crm_config", "--xml-text", set)
		if code == pacemaker.ExitExists { // another host's record may have created the set meanwhile
			_, code, err = run(ctx, modify...)
		}
	}
	switch {
	case code == pacemaker.ExitNoSuch:
		return Stored{}, fmt.Errorf("create the record of host %s: %w", r.Host, ErrExists)
	case err != nil:
		return Stored{}, fmt.Errorf("create the record of host %s: %w", r.Host, err)
	}
	return stored(r.Host, value), nil
}

// Replace modifies the record's nvpair if an XPath finds it with the whole old value. Every member
// carries out all writes in one order, corosync's, so this is a compare-and-swap (tried with 9 writers).
func (p Pacemaker) Replace(ctx context.Context, old Stored, r record.Record) (Stored, error) {
	value := r.Encode()
	id := idPrefix + old.Host
	_, code, err := run(ctx, "--modify", "--xpath",
		"//nvpair[@id="+xpathLiteral(id)+" and @value="+xpathLiteral(old.raw)+"]",
		"--xml-text", fmt.Sprintf(`<nvpair id="%s" value="%s"/>`, escape(id), escape(value)))
	switch {
	case code == pacemaker.ExitNoSuch:
		return Stored{}, fmt.Errorf("write the record of host %s: %w", old.Host, ErrConflict)
	case err != nil:
		return Stored{}, fmt.Errorf("write the record of host %s: %w", old.Host, err)
	}
	return stored(old.Host, value), nil
}

// Delete removes the record's nvpair if an XPath finds it with the whole old value.
// cibadmin also exits with 0 if it finds none (tried on Pacemaker 2.1 and 3.0). So Delete
// then reads this node's own copy of the CIB, which has a write when cibadmin returns.
func (p Pacemaker) Delete(ctx context.Context, old Stored) error {
	id := "//nvpair[@id=" + xpathLiteral(idPrefix+old.Host)
	_, code, err := run(ctx, "--delete", "--xpath", id+" and @value="+xpathLiteral(old.raw)+"]")
	if err == nil {
		_, code, err = run(ctx, "--query", "--xpath", id+"]")
		if err == nil {
			return fmt.Errorf("delete the record of host %s: %w", old.Host, ErrConflict)
		}
	}
	if code == pacemaker.ExitNoSuch {
		return nil
	}
	return fmt.Errorf("delete the record of host %s: %w", old.Host, err)
}

// Try asks the cluster for a change of an element that does not exist,
// which changes nothing. It fails if a record could not be written either.
func (p Pacemaker) Try(ctx context.Context) error {
	const id = setID + "-no-record" // a record's id has namePrefix
	_, code, err := run(ctx, "--modify", "--xpath", "//nvpair[@id='"+id+"' and @value='']", "--xml-text",
		`<nvpair id="`+id+`" value=""/>`)
	if err == nil || code == pacemaker.ExitNoSuch {
		return nil
	}
	return fmt.Errorf("change nothing in the CIB: %w", err)
}

// pollInterval is the pause between two calls of a subscriber if
// the CIB's directory cannot be watched: a remote node has none.
const pollInterval = time.Second

// Subscribe watches the file in which Pacemaker keeps the CIB's configuration on every full member.
// Pacemaker replaces it a moment after a change, and by then Query shows the change (cib_file.c in
// lib/cib: the new file is renamed over the old one). The status section is not in the file.
func (p Pacemaker) Subscribe(ctx context.Context, told func(changed bool)) {
	subscribe(ctx, filepath.Join(cmp.Or(p.Dir, "/var/lib/pacemaker/cib"), "cib.xml"), pollInterval, told)
}

// run calls cibadmin and returns its output and its exit code, or -1 if there is
// none. Every failure is ErrUnavailable, so callers look at the exit code first.
func run(ctx context.Context, args ...string) ([]byte, int, error) {
	out, code, err := pacemaker.Run(ctx, 0, "cibadmin", args...)
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return out, code, err
}

func escape(s string) string {
	var b bytes.Buffer
	if err := xml.EscapeText(&b, []byte(s)); err != nil {
		panic(err) // a bytes.Buffer does not fail
	}
	return b.String()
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
