package fence

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// TestItAnswersAsItsPredecessor compares the agent with what testdata/record.sh has recorded of
// the real fence_compute and fence_evacuate. docs/reference/older-agents.md explains each difference.
func TestItAnswersAsItsPredecessor(t *testing.T) {
	differences := map[string]string{
		"off with Keystone away":                "exit 0\ncompute-1 is enabled, forced_down false\n", // recorded; the supervisor tells Nova
		"off of a host that Nova does not know": "exit 0\ncompute-1 is enabled, forced_down false\n", // recorded, and held by its name
		"monitor with Keystone away":            "exit 0\ncompute-1 is enabled, forced_down false\n", // a fencing can be recorded
	}
	recorded, err := os.ReadFile("testdata/predecessors.txt")
	if err != nil {
		t.Fatal(err)
	}
	known := map[string]ocf.Agent{ocf.FenceCompute.Name: ocf.FenceCompute, ocf.FenceEvacuate.Name: ocf.FenceEvacuate}
	cases := strings.Split(string(recorded), "== ")[1:]
	if len(cases) < 15 {
		t.Fatalf("%d cases", len(cases))
	}
	for _, one := range cases {
		name, rest, _ := strings.Cut(one, "\n")
		asked, want, _ := strings.Cut(rest, "\n")
		t.Run(name, func(t *testing.T) {
			fields := strings.Split(asked, "|")
			cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1", "compute-2"}})
			records := store.File{Path: filepath.Join(t.TempDir(), "records")}
			ask := func(agent, parameters string) string {
				var stdout bytes.Buffer
				a := Hook{
					As: known[agent], Stdout: &stdout, Stderr: t.Output(),
					Records: func(string) (store.Records, error) { return records, nil },
					Nova: func(cfg config.Config) (Nova, error) {
						if strings.Contains(cfg.Nova.AuthURL, ":9/") {
							return nil, errors.New("Keystone is away")
						}
						return novasim.Direct{Cloud: cloud}, nil
					},
					Now: time.Now, CloudsDirs: []string{t.TempDir()},
				}
				lines := "auth_url=http://cloud:5000/v3\nlogin=admin\npasswd=secret\ntenant_name=admin\n" + strings.ReplaceAll(parameters, " ", "\n")
				code := a.Run(t.Context(), nil, strings.NewReader(lines))
				got := fmt.Sprintf("exit %d\n", code)
				for line := range strings.Lines(stdout.String()) {
					got += "> " + line
				}
				h := cloud.State().Hosts[0]
				return got + fmt.Sprintf("compute-1 is %s, forced_down %t\n", h.Status, h.ForcedDown)
			}
			if fields[1] != "" {
				ask(ocf.FenceCompute.Name, "action="+fields[1]+" port=compute-1")
			}
			got := ask(fields[0], fields[2])
			if ours, differs := differences[name]; differs {
				if ours == want {
					t.Error("there is no difference any more")
				}
				want = ours
			}
			if got != want {
				t.Errorf("it answers\n%s, expected\n%s", got, want)
			}
		})
	}
}

func TestFenceEvacuateTakesALostLibvirtForNoFencing(t *testing.T) {
	for reason, want := range map[string]int{"AUTO: Connection to libvirt lost: 1": 1, "": 0} {
		n := &cloud{services: []nova.Service{{Host: "compute-1", DisabledReason: reason}}}
		records := &store.Memory{}
		a := Hook{
			As: ocf.FenceEvacuate, Stdout: t.Output(), Stderr: t.Output(),
			Records: func(string) (store.Records, error) { return records, nil },
			Nova:    func(config.Config) (Nova, error) { return n, nil },
			Now:     time.Now, CloudsDirs: []string{t.TempDir()},
		}
		if code := a.Run(t.Context(), nil, strings.NewReader("action=off\nport=compute-1\n"+cloudParams)); code != want {
			t.Errorf("disabled with %q: exit %d, want %d", reason, code, want)
		}
	}
}

func TestAPasswordScriptIsNoLineForAShell(t *testing.T) {
	for script, want := range map[string]string{
		"/bin/echo s3cret":           "s3cret",
		"/bin/echo $HOME; rm -rf /x": "$HOME; rm -rf /x",
		"/bin/false":                 "",
		"/does/not/exist":            "",
	} {
		var got string
		var stderr bytes.Buffer
		a := Hook{
			As: ocf.FenceCompute, Stdout: t.Output(), Stderr: &stderr,
			Now: time.Now, CloudsDirs: []string{t.TempDir()},
			Records: func(string) (store.Records, error) { return &store.Memory{}, nil },
			Nova: func(cfg config.Config) (Nova, error) {
				got = string(cfg.Nova.Password)
				return up(), nil
			}}
		code := a.Run(t.Context(), nil,
			strings.NewReader("action=off\nport=compute-1\nauth_url=http://k/v3\nlogin=admin\ntenant_name=t\npasswd_script="+script))
		if code != 0 || got != want || want == "" && !strings.Contains(stderr.String(), "password_script "+script) {
			t.Errorf("%s: exit code %d, password %q, said %s", script, code, got, &stderr)
		}
	}
}
