package ocf

import (
	"encoding/xml"
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestPredecessorsListWhatTheyHadBefore compares the metadata with that of the older
// agents: fence_compute and fence_evacuate of fence-agents 4.12, and NovaEvacuate with Red
// Hat's additions. pcs refuses a parameter that is not listed, and shows people the others.
func TestPredecessorsListWhatTheyHadBefore(t *testing.T) {
	differences := map[string]string{
		"action string default=off required":      "action string default=off",            // it has a default
		"action string default=reboot required":   "action string default=reboot",         // it has a default
		"record_only string default=False":        "record_only string",                   // any text but three means the same
		"no_shared_storage boolean default=False": "no_shared_storage boolean",            // the default is off
		"instance_filtering boolean default=True": "instance_filtering boolean default=1", // the default is on
		"action manpage":                          "",                                     // there is a manual page
		// Each of them may also come from a file (password_file, cloud).
		"auth_url string required":    "auth_url string",
		"username string required":    "username string",
		"password string required":    "password string",
		"tenant_name string required": "tenant_name string",
		// The older agents used these values if none was given.
		"endpoint_type string":  "endpoint_type string default=internalURL",
		"user_domain string":    "user_domain string default=Default",
		"project_domain string": "project_domain string default=Default",
	}
	for _, agent := range []Agent{FenceCompute, FenceEvacuate, NovaEvacuate} {
		t.Run(agent.Name, func(t *testing.T) {
			before, err := os.ReadFile("testdata/" + agent.Name + ".txt")
			if err != nil {
				t.Fatal(err)
			}
			now := summary(t, agent.Metadata())
			for line := range strings.Lines(string(before)) {
				line = strings.TrimSpace(line)
				if now[line] {
					continue
				}
				if ours, differs := differences[line]; !differs || ours != "" && !now[ours] {
					t.Errorf("it does not list %q; it lists %v", line, about(now, strings.Fields(line)[0]))
				}
			}
		})
	}
}

func about(listed map[string]bool, name string) (found []string) {
	for line := range listed {
		if strings.HasPrefix(line, name+" ") {
			found = append(found, line)
		}
	}
	return found
}

// summary is an agent's metadata, one line for each parameter and action.
func summary(t *testing.T, metadata string) map[string]bool {
	t.Helper()
	var agent struct {
		Parameters []struct {
			Name       string `xml:"name,attr"`
			Required   int    `xml:"required,attr"`
			Deprecated string `xml:"deprecated,attr"`
			Obsoletes  string `xml:"obsoletes,attr"`
			Content    struct {
				Type    string `xml:"type,attr"`
				Default string `xml:"default,attr"`
			} `xml:"content"`
		} `xml:"parameters>parameter"`
		Actions []struct {
			Name      string `xml:"name,attr"`
			Automatic string `xml:"automatic,attr"`
		} `xml:"actions>action"`
	}
	if err := xml.Unmarshal([]byte(metadata), &agent); err != nil {
		t.Fatalf("%v in %s", err, metadata)
	}
	said := map[string]bool{}
	for _, p := range agent.Parameters {
		line := p.Name + " " + p.Content.Type
		if p.Content.Default != "" {
			line += " default=" + p.Content.Default
		}
		if p.Required == 1 {
			line += " required"
		}
		if p.Deprecated != "" {
			line += " deprecated"
		}
		if p.Obsoletes != "" {
			line += " obsoletes=" + p.Obsoletes
		}
		if said[line] {
			t.Errorf("it lists %s twice", p.Name)
		}
		said[line] = true
	}
	for _, a := range agent.Actions {
		line := "action " + a.Name
		if a.Automatic != "" {
			line += fmt.Sprintf(" automatic=%s", a.Automatic)
		}
		said[line] = true
	}
	return said
}
