// Package collection tests the Ansible collection without a cluster: its plugins, and the playbooks up to their first
// change. Ansible and the fence agents are real, and the CIB is a file. test/site runs the whole playbooks.
package collection

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/command/playbook"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
	"github.com/nova-evac/nova-evac/test/support/suite"
)

var slow = flag.Bool("slow", false, "also run the tests that only `make test-all` has")

const (
	python     = "/usr/bin/python3" // the one that has the distribution's ansible-core
	collection = "ansible_collections/nova_evac/ha/"
)

type object = map[string]any

// compiledSources is the cache of testdata/sitecustomize.py, which all tests share.
var compiledSources string

// TestMain lets this binary stand in for 'nova-evac playbook', so that `make test` need not link the program again.
func TestMain(m *testing.M) {
	var err error
	if len(os.Args) == 3 && os.Args[1] == "playbook" {
		err = playbook.Run(context.Background(), os.Args[2], "test", os.Stdin, os.Stdout)
	} else if compiledSources, err = os.MkdirTemp("", "nova-evac-compiled-"); err == nil {
		defer os.RemoveAll(compiledSources)
		m.Run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// site is a directory with a copy of the collection, in which Ansible runs.
type site struct {
	*testing.T
	dir string
	env []string
	// steps is this binary, which the module fencing runs in place of nova-evac.
	steps string
	// limit is the --limit of the method play, if any.
	limit string
}

func newSite(t *testing.T) *site {
	t.Parallel()
	s := &site{T: t, dir: t.TempDir()}
	s.require("/usr/bin/ansible-playbook")
	for _, part := range []string{"meta", "plugins", "playbooks", "roles"} {
		s.must(os.CopyFS(s.path(collection+part), os.DirFS("../../../ansible/"+part)))
	}
	var err error
	s.steps, err = os.Executable()
	s.must(err)
	s.edit("plugins/modules/fencing.py", `"/usr/sbin/nova-evac"`, strconv.Quote(s.steps))
	s.write("sitecustomize.py", s.read("testdata/sitecustomize.py"))
	s.env = []string{
		"PATH=/usr/sbin:/usr/bin", "LC_ALL=C.UTF-8", "HOME=" + s.dir, "PYTHONPATH=" + s.dir, "CIB_file=" + s.path("cib.xml"),
		"ANSIBLE_COLLECTIONS_PATH=" + s.dir, "ANSIBLE_REMOTE_TMP=" + s.path("tmp"), "ANSIBLE_PIPELINING=1",
		"ANSIBLE_TRANSFORM_INVALID_GROUP_CHARS=ignore", "COMPILED_SOURCES=" + compiledSources,
	}
	return s
}

func skipUnlessSlow(t *testing.T) {
	if !*slow {
		t.Skip("it needs -slow")
	}
}

func (s *site) require(paths ...string) {
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil {
			suite.Lacks(s.T, path)
		}
	}
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// read also makes the file known to Go's cache of test results.
func (s *site) read(path string) string {
	s.Helper()
	content, err := os.ReadFile(path)
	s.must(err)
	return string(content)
}

func (s *site) write(name, content string) {
	s.Helper()
	s.must(os.MkdirAll(filepath.Dir(s.path(name)), 0o700))
	s.must(os.WriteFile(s.path(name), []byte(content), 0o600))
}

func (s *site) writeJSON(name string, value object) {
	s.Helper()
	content, err := json.Marshal(value)
	s.must(err)
	s.write(name, string(content))
}

// cut replaces the end of one of the collection's files, beginning at a text.
func (s *site) cut(name, at, end string) {
	s.Helper()
	before, _, found := strings.Cut(s.read(s.path(collection+name)), at)
	if !found {
		s.Fatalf("%s lacks %q", name, at)
	}
	s.write(collection+name, before+end)
}

// edit replaces a text in one of the collection's files.
func (s *site) edit(name, old, replacement string) {
	s.Helper()
	_, rest, _ := strings.Cut(s.read(s.path(collection+name)), old)
	s.cut(name, old, replacement+rest)
}

func (s *site) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.Context(), name, args...)
	cmd.Dir, cmd.Env = s.dir, s.env
	return cmd
}

type result struct {
	Changed, Failed bool
	Msg, Lacks      string
	Notes           []string
	Problems        []struct {
		Text        string
		IsTolerable bool `json:"is_tolerable"`
	}
}

// module runs a module. It must fail with a message that contains why, or succeed if why is empty.
func (s *site) module(name string, args object, why string) (r result) {
	s.Helper()
	s.writeJSON("args.json", object{"ANSIBLE_MODULE_ARGS": args})
	cmd := s.command(python, "-m", "ansible_collections.nova_evac.ha.plugins.modules."+name, "args.json")
	cmd.Stderr = s.Output()
	out, _ := cmd.Output() // the result tells a failure
	s.must(json.Unmarshal(out, &r))
	if r.Failed != (why != "") || !strings.Contains(r.Msg, why) || r.Lacks != "" {
		s.Fatalf("%v: got %+v, want the failure %q", args, r, why)
	}
	return r
}

// play runs a playbook with the inventory of a release. Every host is this machine. without are the variables and hosts
// to leave out, each of which has one line.
func (s *site) play(playbook, release string, variables object, without ...string) (string, error) {
	s.Helper()
	lines := strings.SplitAfter(s.read("testdata/inventories/"+release+".yml"), "\n")
	for _, key := range without {
		n := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(strings.TrimSpace(l), key+":") })
		if n < 0 {
			s.Fatalf("the inventory of %s lacks %s", release, key)
		}
		lines = slices.Delete(lines, n, n+1)
	}
	if !*slow { // all hosts have the same facts
		s.edit("roles/site/tasks/main.yml", "distribution]\n", "distribution]\n      run_once: true\n")
	}
	s.write("inventory.yml", strings.Join(lines, ""))
	s.writeJSON("variables.json", variables)
	out, err := s.command("/usr/bin/ansible-playbook", "-i", "inventory.yml", "nova_evac.ha."+playbook, "-e", "@variables.json",
		"--limit", cmp.Or(s.limit, "all"),
		"-e", "ansible_connection=local ansible_host=127.0.0.1 ansible_become=false ansible_python_interpreter="+python).CombinedOutput()
	return string(out), err
}

// startCloud returns a cloud, and the URL of its Keystone.
func (s *site) startCloud(instances ...novasim.Batch) (*novasim.Cloud, string) {
	hosts := []string{"ctl1", "compute-1", "compute-2", "compute-3", "compute-4"}
	cloud := novasim.New(novasim.Config{Hosts: hosts, Instances: instances})
	server := httptest.NewServer(api.New(cloud, api.Config{}))
	s.Cleanup(server.Close)
	return cloud, server.URL + "/v3"
}

func TestPlugins(t *testing.T) {
	s := newSite(t)
	for _, file := range []string{"plugins.py", "preflight.py", "reservation.py"} {
		if out, err := s.command(python, "-c", s.read("testdata/"+file)).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", file, err, out)
		}
	}
}
