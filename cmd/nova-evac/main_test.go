package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// TestMain lets this binary be nova-evac under each of its names.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"nova-evac": main, "nova-evacuate": main, "fence_nova_evac": main, "fence_nova_patience": main,
		"fence_nova_rejoin": main,
		"NovaEvacuate":      main, "fence_compute": main, "fence_evacuate": main, "terminal": inTerminal})
}

// TestScripts runs the command lines of testdata/script. Beside testscript's own
// commands they have:
//
//	cloud HOST=N...     a simulated cloud with so many instances; sets OS_* for it. With rebuild=TIME first
//	                    each evacuation takes that long
//	power off|on HOST   what a BMC would do; off also lets Nova find out
//	unharmed N          the cloud says that N instances run and no harm was done
//	untouched           nothing was requested for any instance, and no host is disabled or forced down
//	exits N COMMAND...  runs a command that has to end with this exit code
//	wait_for N FILE     waits until a file is there, N seconds at most
//	log_has FILE TEXT   waits until a file has a text, a minute at most
//	hangup FILE         sends SIGHUP to the process of a pid file
//	until N C COMMAND   runs a command until it ends with exit code C, N seconds at most
//	password NEW        changes the password, and lets no token count any more
//	policy WORD...      reserved: Nova has the manual's rule for evacuations; granted: the user has its role
//	cluster             puts cibadmin, crm_mon and attrd_updater into PATH that print cib.xml, mon.xml
//	                    and clocks. The first two are of a real cluster that is as it should be; to be
//	                    edited. There is no file clocks at first
//	edit FILE OLD NEW   replaces a text in a file, which has to be there
//	instances N HOST STATE [image]  more instances
//	room N HOST         the host has room for so many instances
//	force_down HOST     an operator does
//	disable HOST        an operator does
//	defect NAME DEFECT  gives an instance a novasim.Defect; negated, mends the instance
//	webhook FILE        starts a receiver at $WEBHOOK that appends each event to a file
//	free_address VAR    sets a variable to an unused address of the loopback
//	get URL             prints the body of a response
//	until_stdout RE COMMAND...  runs a command until its output matches; negated, until it does not
//	terminal COMMAND    a program that runs a command on a terminal
//	quoted PAGE NAME    the page shows the output of the command before, under this name
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("HOME", env.WorkDir)
			// With this machine's key, a command would dial the monitors at the recorded cluster's addresses.
			env.Setenv("PCMK_authkey_location", filepath.Join(env.WorkDir, "authkey"))
			env.Setenv("OCF_RESKEY_CRM_meta_timeout", "180000") // a busy machine may take longer than the default to start a supervisor
			return os.WriteFile(filepath.Join(env.WorkDir, "ocf.xml"), []byte(ocf.Supervisor.Metadata()), 0o600)
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"cloud": startCloud, "power": power, "unharmed": unharmed, "exits": exits, "wait_for": waitFor,
			"log_has": logHas, "hangup": hangup, "until": until, "password": password,
			"cluster": startCluster, "edit": edit, "instances": moreInstances, "room": room, "force_down": forceDown, "disable": disable, "quoted": quoted,
			"defect": defect, "webhook": startWebhook, "free_address": freeAddress, "get": get, "until_stdout": untilStdout, "later": later,
			"untouched": untouched, "policy": policy, "fencer": startFencer,
		},
	})
}

func startCloud(ts *testscript.TestScript, _ bool, args []string) {
	cfg := novasim.Config{RebuildTime: 300 * time.Millisecond, ServiceDownTime: 100 * time.Millisecond}
	for _, arg := range args {
		host, n, _ := strings.Cut(arg, "=")
		if host == "rebuild" {
			var err error
			cfg.RebuildTime, err = time.ParseDuration(n)
			ts.Check(err)
			continue
		}
		count, err := strconv.Atoi(n)
		ts.Check(err)
		cfg.Hosts = append(cfg.Hosts, host)
		if count > 0 {
			cfg.Instances = append(cfg.Instances, novasim.Batch{Count: count, Host: host})
		}
	}
	ahead := new(atomic.Int64)
	cfg.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	cloud := novasim.New(cfg)
	nova := api.New(cloud, api.Config{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", cfg.Now().UTC().Format(http.TimeFormat)) // clients read Nova's clock from it
		nova.ServeHTTP(w, r)
	}))
	ts.Defer(server.Close)
	// Commands get files that have a placeholder for the cloud's address.
	ts.Setenv("AUTH", server.URL+"/v3")
	for _, name := range []string{"off", "off2"} {
		if data, err := os.ReadFile(ts.MkAbs(name)); err == nil {
			ts.Check(os.WriteFile(ts.MkAbs(name), []byte(strings.ReplaceAll(string(data), "AUTH", server.URL+"/v3")), 0o600))
		}
	}
	clouds.Store(ts.Getenv("WORK"), started{cloud, nova, ahead})
	for name, value := range map[string]string{"OS_AUTH_URL": server.URL + "/v3", "OS_USERNAME": "admin",
		"OS_PASSWORD": "secret", "OS_PROJECT_NAME": "admin"} {
		ts.Setenv(name, value)
	}
}

// clouds are the simulated clouds of the running scripts, by the scripts' directories.
var clouds sync.Map

// started is a cloud and its API.
type started struct {
	*novasim.Cloud
	api *api.Server
	// ahead is how far the cloud's clock is ahead of this machine's.
	ahead *atomic.Int64
}

// later sets the cloud's clock forward, which makes its rebuilds older: later 5m
func later(ts *testscript.TestScript, _ bool, args []string) {
	d, err := time.ParseDuration(args[0])
	ts.Check(err)
	cloudOf(ts).ahead.Add(int64(d))
}

func cloudOf(ts *testscript.TestScript) started {
	cloud, found := clouds.Load(ts.Getenv("WORK"))
	if !found {
		ts.Fatalf("no cloud was started")
	}
	return cloud.(started)
}

func power(ts *testscript.TestScript, _ bool, args []string) {
	cloud := cloudOf(ts)
	ts.Check(cloud.ChangeHost(args[1], novasim.HostChange{Power: args[0]}))
	for deadline := time.Now().Add(time.Minute); args[0] == "off"; time.Sleep(20 * time.Millisecond) {
		for _, h := range cloud.State().Hosts {
			if h.Name == args[1] && !h.Up {
				return
			}
		}
		if time.Now().After(deadline) {
			ts.Fatalf("Nova takes %s for up", args[1])
		}
	}
}

func policy(ts *testscript.TestScript, _ bool, args []string) {
	cloudOf(ts).api.SetPolicy(api.Policy{
		Reserved: slices.Contains(args, "reserved"), Granted: slices.Contains(args, "granted"),
	})
}

func untouched(ts *testscript.TestScript, _ bool, _ []string) {
	cloud := cloudOf(ts)
	if n := cloud.api.Requests().Counts; n["action"]+n["evacuate"]+n["delete"] > 0 {
		ts.Fatalf("the requests were %v", n)
	}
	for _, service := range cloud.Services() {
		if !service.Enabled || service.ForcedDown {
			ts.Fatalf("%+v", service)
		}
	}
}

func unharmed(ts *testscript.TestScript, _ bool, args []string) {
	r := cloudOf(ts).Report()
	if fmt.Sprint(r.Running) != args[0] || len(r.Breaches) > 0 || r.MostAccepted > 1 {
		ts.Fatalf("%+v", r)
	}
}

func exits(ts *testscript.TestScript, _ bool, args []string) {
	if code := codeOf(ts, args[1:]); code != args[0] {
		ts.Fatalf("exit code %s, expected %s", code, args[0])
	}
}

func codeOf(ts *testscript.TestScript, command []string) string {
	err := ts.Exec(command[0], command[1:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return strconv.Itoa(exit.ExitCode())
	}
	ts.Check(err)
	return "0"
}

func until(ts *testscript.TestScript, _ bool, args []string) {
	seconds, err := strconv.Atoi(args[0])
	ts.Check(err)
	command := args[2:]
	deadline := time.Now().Add(time.Duration(seconds) * time.Second)
	for code := codeOf(ts, command); code != args[1]; code = codeOf(ts, command) {
		if time.Now().After(deadline) {
			ts.Fatalf("after %s seconds %s still ends with exit code %s, expected %s; what it says is above", args[0],
				strings.Join(command, " "), code, args[1])
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func password(ts *testscript.TestScript, _ bool, args []string) {
	cloud := cloudOf(ts)
	cloud.api.SetPassword(args[0])
	cloud.api.RevokeTokens()
}

func waitFor(ts *testscript.TestScript, _ bool, args []string) {
	seconds, err := strconv.Atoi(args[0])
	ts.Check(err)
	for deadline := time.Now().Add(time.Duration(seconds) * time.Second); ; time.Sleep(20 * time.Millisecond) {
		if _, err := os.Stat(ts.MkAbs(args[1])); err == nil {
			return
		}
		if time.Now().After(deadline) {
			ts.Fatalf("%s is not there after %s seconds", args[1], args[0])
		}
	}
}

func logHas(ts *testscript.TestScript, _ bool, args []string) {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		if data, err := os.ReadFile(ts.MkAbs(args[0])); err == nil && strings.Contains(string(data), args[1]) {
			return
		}
		if time.Now().After(deadline) {
			ts.Fatalf("%s does not say %q", args[0], args[1])
		}
	}
}

func hangup(ts *testscript.TestScript, _ bool, args []string) {
	pid, _, _ := strings.Cut(ts.ReadFile(args[0]), " ")
	n, err := strconv.Atoi(pid)
	ts.Check(err)
	ts.Check(syscall.Kill(n, syscall.SIGHUP))
}

// startCluster needs no Pacemaker: its tools print what was recorded.
func startCluster(ts *testscript.TestScript, _ bool, _ []string) {
	tools := ts.MkAbs("tools")
	ts.Check(os.Mkdir(tools, 0o755))
	const project = `<nvpair name="tenant_name" value="admin" id="nova-evacuate`
	adapt := strings.NewReplacer("http://cloud:5000/v3", ts.Getenv("AUTH"),
		project, `<nvpair name="instance_monitor" value="no" id="m"/>`+project) // its hosts do not exist
	for file, recorded := range map[string]string{"cib.xml": "../../pkg/pacemaker/cib/testdata/lab.xml", "mon.xml": "testdata/mon.xml"} {
		text, err := os.ReadFile(recorded)
		ts.Check(err)
		ts.Check(os.WriteFile(ts.MkAbs(file), []byte(adapt.Replace(string(text))), 0o600))
	}
	// A query by XPath gets the whole CIB, in which the program finds what it asks for. Queries for the records and
	// for the constraints nova-evac-off-NODE find nothing, and changes find nothing to change.
	ts.Check(os.WriteFile(filepath.Join(tools, "cibadmin"), []byte(`#!/bin/sh
case "$*" in
*nova-evac-off-*|*"cluster_property_set[@id='nova-evac']"*|--modify*) exit 105;;
--query*) exec cat "$CIB_dir/cib.xml";;
*) echo "nobody expected $*" >&2; exit 1;;
esac
`), 0o755))
	ts.Check(os.WriteFile(filepath.Join(tools, "crm_mon"), []byte("#!/bin/sh\nexec cat \"$CIB_dir/mon.xml\"\n"), 0o755))
	// All controllers tell their version. Their clocks are in a file. Without it the exit code is
	// 78: no controller has told its clock.
	var versions string
	for _, name := range []string{"ctl1", "ctl2", "ctl3"} {
		versions += fmt.Sprintf("name=%q host=%q value=%q\n", cluster.VersionAttribute, name, version)
	}
	ts.Check(os.WriteFile(ts.MkAbs("versions"), []byte(versions), 0o600))
	var gates string
	for _, name := range []string{"compute-1", "compute-2", "compute-3"} {
		gates += fmt.Sprintf("name=%q host=%q value=%q\n", cluster.GateVersionAttribute, name, version)
	}
	ts.Check(os.WriteFile(ts.MkAbs("gates"), []byte(gates), 0o600))
	ts.Check(os.WriteFile(filepath.Join(tools, "attrd_updater"), []byte(`#!/bin/sh
case "$*" in
*nova-evac-gate-version*) exec cat "$CIB_dir/gates";;
*nova-evac-gate-mount*) exit 78;;
*nova-evac-version*) exec cat "$CIB_dir/versions";;
esac
cat "$CIB_dir/clocks" 2>/dev/null || exit 78
`), 0o755))
	ts.Setenv("CIB_dir", ts.MkAbs("."))
	ts.Setenv("PATH", tools+string(os.PathListSeparator)+ts.Getenv("PATH"))
	for _, name := range []string{"OS_AUTH_URL", "OS_USERNAME", "OS_PASSWORD", "OS_PROJECT_NAME"} {
		ts.Setenv(name, "") // the command reads them from the cluster's resource
	}
}

// startFencer gives the cluster a fencing history, so that a command can survey the hosts. That probes those which seem
// down, so it moves them to loopback.
func startFencer(ts *testscript.TestScript, _ bool, _ []string) {
	const history = "#!/bin/sh\necho '<pacemaker-result><list/></pacemaker-result>'\n"
	ts.Check(os.WriteFile(ts.MkAbs("tools/stonith_admin"), []byte(history), 0o755))
	text := strings.ReplaceAll(ts.ReadFile("cib.xml"), "10.77.0.", "127.0.0.")
	ts.Check(os.WriteFile(ts.MkAbs("cib.xml"), []byte(text), 0o600))
}

func edit(ts *testscript.TestScript, _ bool, args []string) {
	text := ts.ReadFile(args[0])
	if !strings.Contains(text, args[1]) {
		ts.Fatalf("%s has no %q", args[0], args[1])
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(strings.ReplaceAll(text, args[1], args[2])), 0o600))
}

func moreInstances(ts *testscript.TestScript, _ bool, args []string) {
	count, err := strconv.Atoi(args[0])
	ts.Check(err)
	_, err = cloudOf(ts).AddInstances(novasim.Batch{Count: count, Host: args[1], VMState: args[2], FromImage: len(args) > 3})
	ts.Check(err)
}

func room(ts *testscript.TestScript, _ bool, args []string) {
	count, err := strconv.Atoi(args[0])
	ts.Check(err)
	ts.Check(cloudOf(ts).ChangeHost(args[1], novasim.HostChange{Capacity: &count}))
}

func forceDown(ts *testscript.TestScript, _ bool, args []string) {
	yes := true
	ts.Check(cloudOf(ts).SetService(args[0], nova.ServiceChange{ForcedDown: &yes}))
}

func disable(ts *testscript.TestScript, _ bool, args []string) {
	status, reason := "disabled", "new disks"
	ts.Check(cloudOf(ts).SetService(args[0], nova.ServiceChange{Status: &status, DisabledReason: &reason}))
}
