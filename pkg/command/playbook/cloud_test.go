package playbook

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

func TestDeclarationNeverMarksAHostThatTheInventoryDoesNotDeclare(t *testing.T) {
	mark := map[string]string{rules.SharedDisks: "true"}
	for name, c := range map[string]struct {
		hosts    string
		metadata map[string]string
		want     string
	}{
		"complete":               {"a b", mark, ""},
		"a new host":             {"a", mark, "ceph[b]"},
		"unmarked":               {"a b", nil, "ceph[]"},
		"another cluster's host": {"a b z", mark, ""},
		"a stranger, unmarked":   {"a z", nil, "the aggregate ceph has z,"},
		"an undeclared host":     {"a b c", mark, "the aggregate ceph has c,"},
	} {
		all, err := incompleteAggregates(map[string]string{"a": "ceph", "b": "ceph", "c": ""},
			[]nova.Aggregate{{Name: "ceph", Hosts: strings.Fields(c.hosts), Metadata: c.metadata}})
		got := ""
		for _, a := range all {
			got += fmt.Sprint(a.Name, a.Hosts)
		}
		if err != nil {
			got, _, _ = strings.Cut(err.Error(), " for which")
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestStepsChangeNovaOnlyOnceAndNotInADryRun(t *testing.T) {
	cloud := novasim.New(novasim.Config{Hosts: []string{"a.example.org", "b", "c"}})
	server := httptest.NewServer(api.New(cloud, api.Config{}))
	defer server.Close()
	login := map[string]string{"auth_url": server.URL, "username": "admin", "project_name": "admin",
		"password_file": filepath.Join(t.TempDir(), "password")}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.WriteFile(login["password_file"], []byte("secret\n"), 0o600))
	take := func(name string, r Request) (result Result) {
		t.Helper()
		r.Login = login
		in, err := json.Marshal(r)
		must(err)
		var out strings.Builder
		must(Run(t.Context(), name, "test", strings.NewReader(string(in)), &out))
		must(json.Unmarshal([]byte(out.String()), &result))
		return result
	}
	must(cloud.SetService("a.example.org", nova.Disabled(nova.DrainReason)))
	must(cloud.SetService("b", nova.Disabled("in repair")))
	must(cloud.SetService("c", nova.Down(nova.DrainReason)))
	for name, r := range map[string]Request{
		"declare": {SharedDisks: map[string]string{"a": "ceph", "b": ""}}, "enable": {Nodes: []string{"a", "b", "c"}},
	} {
		dry := r
		dry.DryRun = true
		if got := [3]bool{take(name, dry).Changed, take(name, r).Changed, take(name, r).Changed}; got != [3]bool{true, true} {
			t.Errorf("%s: got the changes %v in a dry run and two real ones", name, got)
		}
	}
	got := fmt.Sprint(cloud.Host("a.example.org").Status, " ", cloud.Host("b").Status, " ", cloud.Host("c").Status)
	if want := "enabled disabled disabled"; got != want {
		t.Errorf("services: got %s, want %s", got, want)
	}
	if got := take("survey", Request{Nodes: []string{"a", "ctl1", "c"}}); fmt.Sprint(got.Outside) != "[b]" || len(got.Controllers) == 0 {
		t.Errorf("got the survey %+v, want b outside, and a controller", got)
	}
}

func TestRunQuotesNoMalformedInput(t *testing.T) {
	var out strings.Builder
	err := Run(t.Context(), "try", "test", strings.NewReader(`{"dry_run": 271828}`), &out)
	if err == nil || strings.Contains(err.Error(), "271828") || out.Len() > 0 {
		t.Errorf("got %v and the output %q", err, &out)
	}
}
