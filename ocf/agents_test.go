package ocf

import (
	"encoding/xml"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/config"
)

func TestTheMetadataListsTheAgentsParameters(t *testing.T) {
	for _, agent := range []Agent{Supervisor, Gate, Hook, Patience, Rejoin} {
		t.Run(agent.Name, func(t *testing.T) {
			var listed struct {
				Name       string `xml:"name,attr"`
				Parameters []struct {
					Name string `xml:"name,attr"`
				} `xml:"parameters>parameter"`
			}
			if err := xml.Unmarshal([]byte(agent.Metadata()), &listed); err != nil || listed.Name != agent.Name {
				t.Fatalf("%v: %s", err, agent.Metadata())
			}
			var want, got []string
			for _, p := range agent.Parameters {
				for _, e := range entriesOf(p, agent.template) {
					want = append(want, e.Name)
				}
			}
			for _, p := range listed.Parameters {
				got = append(got, p.Name)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestAnEntryTellsOfItsOtherNames(t *testing.T) {
	user := config.Parameter{Name: "username", DeprecatedAlias: "login", HiddenAlias: "who",
		Letter: "l", Placeholder: "name", Short: "the user", Long: "The user & more."}
	project := config.Parameter{Name: "project_name", Alias: "tenant_name",
		Placeholder: "name", Unique: true, Required: true, Short: "the project", Long: "The project."}
	for _, tt := range []struct {
		name     string
		p        config.Parameter
		template string
		want     []parameterXML
	}{
		{"an old name is deprecated in the fence agent", user, fenceTemplate, []parameterXML{
			{Name: "username", Obsoletes: "login", Getopt: "-l, --username=[name]", Type: "string", Short: "The user", Long: "The user &amp; more."},
			{Name: "login", Deprecated: true, Getopt: "-l, --username=[name]", Type: "string", Short: "The user", Long: "The user &amp; more."},
		}},
		{"what a supervisor takes while it runs is reloadable in the OCF agent",
			config.Parameter{Name: "verbose", Kind: config.YesNo, Reloadable: true, Short: "log more"},
			supervisorTemplate, []parameterXML{
				{Name: "verbose", Reloadable: true, Getopt: "--verbose", Type: "boolean", Default: "0", Short: "Log more"},
			}},
		{"and not in the fence agent, which does not stay",
			config.Parameter{Name: "verbose", Kind: config.YesNo, Reloadable: true, Short: "log more"}, fenceTemplate, []parameterXML{
				{Name: "verbose", Getopt: "--verbose", Type: "boolean", Short: "Log more"},
			}},
		{"an equal name stands before it in both", project, supervisorTemplate, []parameterXML{
			{Name: "tenant_name", Unique: 1, UniqueGroup: "tenant_name", Required: 1, Getopt: "--tenant-name=[name]",
				Type: "string", Short: "The project", Long: "The project; project_name is an alias."},
			{Name: "project_name", Unique: 1, UniqueGroup: "project_name", Required: 1, Getopt: "--project-name=[name]",
				Type: "string", Short: "The project", Long: "The project; tenant_name is an alias."},
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, entriesOf(tt.p, tt.template)); diff != "" {
				t.Error(diff)
			}
		})
	}
	if old := entriesOf(user, supervisorTemplate); slices.ContainsFunc(old, func(e parameterXML) bool { return e.Name == "login" }) {
		t.Error("the OCF agent lists an old name")
	}
}

func TestTypesAndDefaultsAreThoseOfTheAgentsKind(t *testing.T) {
	for _, tt := range []struct {
		name       string
		p          config.Parameter
		ocf, fence [2]string
	}{
		{"a switch that is off", config.Parameter{Kind: config.YesNo}, [2]string{"boolean", "0"}, [2]string{"boolean", ""}},
		{"a switch that is on", config.Parameter{Kind: config.YesNo, Default: "yes"}, [2]string{"boolean", "1"}, [2]string{"boolean", "1"}},
		{"a time", config.Parameter{Kind: config.Seconds, Default: "5"}, [2]string{"integer", "5"}, [2]string{"second", "5"}},
		{"a number without a default", config.Parameter{Kind: config.Number}, [2]string{"integer", ""}, [2]string{"integer", ""}},
		{"one of some words", config.Parameter{Kind: config.OneOf, Default: "a"}, [2]string{"string", "a"}, [2]string{"string", "a"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for template, want := range map[string][2]string{supervisorTemplate: tt.ocf, fenceTemplate: tt.fence} {
				if kind, value := typeAndDefault(tt.p, template); kind != want[0] || value != want[1] {
					t.Errorf("%s, %q; expected %q", kind, value, want)
				}
			}
		})
	}
}
