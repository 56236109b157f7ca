package e2e

import (
	"bytes"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// testExamples loads what is shipped for crmsh and pcs, each into a CIB of its own, on a node that has
// all agents: what pcs makes must be what crmsh makes, and our own agents must take their parameters.
func testExamples(t *testing.T, c *cluster) {
	requireSameCIB(t, c, []string{"nova-evac.crm"}, []string{"nova-evac.pcs.sh"})
	requireSameCIB(t, c, []string{"nova-evac.crm", "patience.crm"}, []string{"nova-evac.pcs.sh", "patience.pcs.sh"})
	requireSameCIB(t, c, []string{"nova-evac.crm", "storage-network.crm"},
		[]string{"nova-evac.pcs.sh", "storage-network.pcs.sh"})
	for _, example := range []struct {
		files  []string // the last one changes what the others have made
		has    string
		hasNot string
	}{
		{[]string{"nova-evac.crm", "instance-rules.crm"}, "nova-evacuate instance_attributes instance_rules=leave name:amphora-*, ", "power_on"},
		{[]string{"computes-outside.crm"}, "nova-evacuate instance_attributes power_on=never", "fence_nova_evac"},
		{[]string{"nova-evac.crm", "second-level.crm"}, "fencing-level compute-3 devices=pdu-1,fence-nova", "devices=pdu-1\n"},
		{[]string{"../test/e2e/testdata/field/crowbar.crm", "moving-over.crm"},
			"nova-evacuate-clone nova-evacuate type=NovaEvacuate", "reconnect_interval"},
		{[]string{"nova-evac.crm", "nova-compute-gate.crm"}, "nova-evac-gate-clone nova-evac-gate type=nova-evac-gate", "resource-discovery=exclusive"},
	} {
		said := strings.Join(slices.Sorted(maps.Keys(checkedStatements(t, loadExamples(t, c, example.files...)))), "\n")
		if !strings.Contains(said, example.has) || strings.Contains(said, example.hasNot) {
			t.Errorf("%v: it has to have %q, and not %q:\n%s", example.files, example.has, example.hasNot, said)
		}
	}
}

// requireSameCIB compares what crmsh and pcs make of the same example.
func requireSameCIB(t *testing.T, c *cluster, forCrmsh, forPcs []string) {
	t.Helper()
	crm, pcs := checkedStatements(t, loadExamples(t, c, forCrmsh...)), checkedStatements(t, loadExamples(t, c, forPcs...))
	for said := range pcs {
		// pcs writes every operation that an agent's metadata advises, and what an
		// order's default actions are.
		if !crm[said] && (strings.Contains(said, " op ") || strings.Contains(said, "-action=start")) {
			delete(pcs, said)
		}
	}
	if len(crm) < 100 {
		t.Errorf("crmsh made only %d statements of its example", len(crm))
	}
	if diff := cmp.Diff(slices.Sorted(maps.Keys(crm)), slices.Sorted(maps.Keys(pcs))); diff != "" {
		t.Errorf("%v: -crmsh +pcs:\n%s", forPcs, diff)
	}
}

// loadExamples has crmsh or pcs load examples into an empty CIB, one after the other, and returns the CIB.
func loadExamples(t *testing.T, c *cluster, files ...string) string {
	t.Helper()
	cib := "/root/" + filepath.Base(files[len(files)-1]) + ".xml"
	commands := "cibadmin --empty >" + cib
	for n, file := range files {
		text, err := os.ReadFile("../../crm-examples/" + file)
		if err != nil {
			t.Fatal(err)
		}
		text = bytes.ReplaceAll(text, []byte("systemd:nova-compute"), []byte("ocf:pacemaker:Dummy")) // a node has no systemd
		command := fmt.Sprintf("CIB_file=%s crm configure load update /root/example", cib)
		if strings.HasSuffix(file, ".sh") {
			// The script gets an empty CIB instead of the cluster's, and pushes it nowhere. It skips crm_verify,
			// which refuses fencing levels for nodes that no cluster has seen.
			script, begin := string(text), `cibadmin --empty >"$cib"`
			if n > 0 {
				begin = ":" // the script goes on with the CIB that earlier files have made
			}
			for _, r := range [][2]string{{`pcs cluster cib "$cib"`, begin}, {"crm_verify", ": crm_verify"}, {"pcs cluster cib-push", ": cib-push"}} {
				if !strings.Contains(script, r[0]) {
					t.Fatalf("%s has no %q any more", file, r[0])
				}
				script = strings.Replace(script, r[0], r[1], 1)
			}
			text, command = []byte(script), "sh /root/example "+cib
		}
		commands += fmt.Sprintf(" && base64 -d <<<%s >/root/example && %s", base64.StdEncoding.EncodeToString(text), command)
	}
	out, err := c.Exec(t.Context(), "ctl1", "bash", "-c",
		fmt.Sprintf("{ %s; } >/root/said 2>&1 && cat %s || { cat /root/said >&2; false; }", commands, cib))
	if err != nil {
		t.Fatalf("%v: %v", files, err)
	}
	if warnings, err := deprecations(c); err != nil || warnings != "" {
		t.Errorf("%v: %s %v", files, warnings, err)
	}
	return out
}

// deprecations returns the warnings that a tool has left in /root/said on ctl1. It leaves out the options that
// Pacemaker has renamed in 3.0.2: no earlier version knows their new names.
func deprecations(c *cluster) (string, error) {
	const renamed = "stonith-enabled|stonith-action|stonith-timeout|concurrent-fencing"
	return c.Exec(c.Context(), "ctl1", "sh", "-c", "grep -i deprecat /root/said | grep -vE '"+renamed+"' || :")
}

// checkedStatements returns what a CIB says, and checks that our own agents take their parameters in it.
func checkedStatements(t *testing.T, cibXML string) map[string]bool {
	t.Helper()
	parsed, err := cib.Parse([]byte(cibXML))
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{"nova-evacuate", "fence_nova_evac", "NovaEvacuate", "fence_compute"} {
		for _, p := range parsed.OfType(kind) {
			cfg, _, err := config.Load(config.Sources{Given: p.Parameters})
			if err = errors.Join(err, cfg.Validate()); err != nil && !safefile.IsLocal(err) { // the files are not here
				t.Errorf("%s: %v", p.ID, err)
			}
		}
	}
	said, err := statements(cibXML)
	if err != nil {
		t.Fatal(err)
	}
	return said
}

// statements returns what a CIB's configuration says, one line each, without the ids that the tools choose.
func statements(cib string) (map[string]bool, error) {
	said := map[string]bool{}
	decoder := xml.NewDecoder(strings.NewReader(cib))
	var path []string
	for {
		token, err := decoder.Token()
		if token == nil {
			if len(path) != 0 || len(said) == 0 {
				return nil, fmt.Errorf("not a CIB: %w", err)
			}
			return said, nil
		}
		switch e := token.(type) {
		case xml.EndElement:
			path = path[:len(path)-1]
		case xml.StartElement:
			attrs := map[string]string{}
			for _, a := range e.Attr {
				attrs[a.Name.Local] = a.Value
			}
			name := e.Name.Local
			switch name {
			case "primitive", "clone", "group":
				name = attrs["id"]
			case "rsc_location":
				name += " " + attrs["rsc"]
			case "fencing-level":
				name += " " + attrs["target"]
			case "nvpair":
				name = attrs["name"] + "=" + attrs["value"]
				said[strings.Join(path, " ")+" "+name] = true
				attrs = nil
			case "op":
				name = "op " + attrs["name"] + " " + strings.TrimSuffix(attrs["interval"], "s") // 0 is 0s
				delete(attrs, "interval")
			}
			path = append(path, name)
			if path[0] != "cib" || len(path) < 3 { // its own attributes are counters
				continue
			}
			if attrs["boolean-op"] == "and" { // the default, which pcs 0.12 writes
				delete(attrs, "boolean-op")
			}
			for key, value := range attrs {
				if key != "id" {
					said[strings.Join(path, " ")+" "+key+"="+value] = true
				}
			}
		}
	}
}
