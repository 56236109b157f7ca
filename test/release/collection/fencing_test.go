package collection

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
)

// machineUUID is what each BMC reports.
const machineUUID = "4c4c4544-0032-3510-8051-b7c04f4e5a32"

// startBMCs returns the ports of the BMCs of testdata/bmcs.py, and that of one with Redfish, whose certificate is in
// redfish.pem.
func (s *site) startBMCs() (ports map[string]int) {
	s.require("/usr/sbin/cibadmin", "/usr/sbin/fence_ipmilan", "/usr/bin/ipmitool", "/usr/lib/python3/dist-packages/pyghmi")
	cmd := s.command(python, "-W", "ignore", "-c", s.read("testdata/bmcs.py"), machineUUID)
	cmd.Stderr, cmd.SysProcAttr = s.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	s.must(err)
	s.must(cmd.Start())
	s.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
	s.must(json.NewDecoder(out).Decode(&ports))

	redfish := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "redfish-secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		path, hasSlash := strings.CutSuffix(r.URL.Path, "/")
		if !hasSlash { // as iLO 4 does
			http.Redirect(w, r, path+"/", http.StatusPermanentRedirect)
			return
		}
		fmt.Fprint(w, map[string]string{
			"/redfish/v1":           `{"Systems": {"@odata.id": "/redfish/v1/Systems"}}`,
			"/redfish/v1/Systems":   `{"Members": [{"@odata.id": "/redfish/v1/Systems/0"}, {"@odata.id": "/redfish/v1/Systems/1"}]}`,
			"/redfish/v1/Systems/0": `{"PowerState": "On"}`,
			"/redfish/v1/Systems/1": `{"PowerState": "On", "UUID": "` + machineUUID + `", "Actions": {"#ComputerSystem.Reset": {}}}`,
		}[path])
	}))
	redfish.Config.ErrorLog = log.New(io.Discard, "", 0) // clients refuse its certificate
	redfish.StartTLS()
	s.Cleanup(redfish.Close)
	s.write("redfish.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: redfish.Certificate().Raw})))
	ports["redfish"] = redfish.Listener.Addr().(*net.TCPAddr).Port
	return ports
}

// installed returns a fence device as an earlier run of the playbook has left it, with further parameters NAME=VALUE.
func installed(node, agent string, port int, more ...string) string {
	id := "bmc-" + node
	if agent == "fence_ipmilan" {
		id, more = "ipmi-"+node, append(more, "lanplus=1")
	}
	pairs := ""
	for _, pair := range append(more, "pcmk_host_list="+node, "ip=127.0.0.1", fmt.Sprint("ipport=", port), "username=fence",
		"password_script=/etc/nova-evac/ipmi-password") {
		name, value, _ := strings.Cut(pair, "=")
		pairs += fmt.Sprintf(`<nvpair id="%s-%s" name=%[2]q value=%q/>`, id, name, value)
	}
	return fmt.Sprintf(`<primitive id=%q class="stonith" type=%q description="created by nova_evac.ha">
		<instance_attributes id="%[1]s-params">%[3]s</instance_attributes></primitive>`, id, agent, pairs)
}

func (s *site) writeCIB(devices ...string) {
	s.write("cib.xml", `<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration>
		<crm_config/><nodes/><resources>`+strings.Join(devices, "")+`</resources><constraints/></configuration><status/></cib>`)
}

func (s *site) cib() string { return s.read(s.path("cib.xml")) }

// device returns a fence device of an inventory.
func device(port int, options object) object {
	d := object{"agent": "fence_ipmilan", "ip": "127.0.0.1", "ipport": port, "username": "fence", "password": "bmc-secret"}
	maps.Copy(d, options)
	return d
}

// step returns the arguments of the module fencing for compute-1.
func step(name string, bmc object, levels ...[]object) object {
	machine := object{"node": "compute-1", "uuid": "", "bmc": bmc, "levels": append([][]object{}, levels...)}
	return object{"step": name, "machines": []object{machine}}
}

func TestADeviceMustNotReportARunningMachineAsOff(t *testing.T) {
	s := newSite(t)
	ports := s.startBMCs()
	on, off := device(ports["first"], nil), device(ports["dark"], nil)
	s.writeCIB()
	s.module("fencing", step("try", off), "the BMC of compute-1 (127.0.0.1) reports the power as off")
	s.module("fencing", step("try", on, []object{off}), "level 2 of compute-1 (127.0.0.1) reports the power as off")

	s.writeCIB(installed("in-repair", "fence_ipmilan", ports["dark"])) // it is tried for the shared password
	s.module("fencing", step("try", on), "")
}

func TestTheTrialJudgesTheSystemThatTheAgentWouldSwitch(t *testing.T) {
	skipUnlessSlow(t)
	s := newSite(t)
	s.require("/usr/sbin/fence_redfish", "/usr/sbin/fence_ilo5")
	ports := s.startBMCs()
	redfish := device(ports["redfish"], object{"agent": "fence_redfish", "password": "redfish-secret", "ssl_insecure": true})
	for _, bmc := range []object{
		redfish, device(ports["first"], object{"agent": "fence_ilo5"}),
		device(ports["first"], object{"agent": "fence_idrac", "lanplus": true}),
	} {
		args := step("try", bmc)
		args["machines"].([]object)[0]["uuid"] = machineUUID
		if r := s.module("fencing", args, ""); len(r.Notes) > 0 {
			t.Errorf("%s is not proven: %q", bmc["agent"], r.Notes)
		}
	}
	redfish["systems_uri"] = "/redfish/v1/Systems/0"
	s.module("fencing", step("try", redfish), "offers no way to switch")
}

func TestAPasswordMayBeInQuotes(t *testing.T) {
	skipUnlessSlow(t)
	s := newSite(t)
	s.writeCIB()
	s.module("fencing", step("try", device(s.startBMCs()["quoted"], object{"password": `"own"`})), "")
}

func TestTheTrialHasTheParametersOfAnOperatorsDevice(t *testing.T) {
	skipUnlessSlow(t)
	s := newSite(t)
	port := s.startBMCs()["operator"]
	s.writeCIB(strings.Replace(installed("compute-1", "fence_ipmilan", port, "privlvl=operator"), "nova_evac.ha", "hand", 1))
	s.module("fencing", step("try", device(port, nil)), "")
	s.module("fencing", step("try", device(port, object{"privlvl": "administrator"})), "nova_evac_bmc_options")
}

func TestAFalseFlagIsOff(t *testing.T) {
	for name, c := range map[string]struct {
		inCIB  []string
		given  any
		isSlow bool
	}{
		"as 0.5.0 has written it": {[]string{"ssl_insecure=0"}, false, false},
		"only in the cluster":     {[]string{"ssl_insecure=0"}, nil, true},
		"after it was true":       {[]string{"ssl_insecure=1"}, "No", true},
		"for the first time":      {nil, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			if c.isSlow {
				skipUnlessSlow(t)
			}
			s := newSite(t)
			s.require("/usr/sbin/fence_redfish")
			port := s.startBMCs()["redfish"]
			s.writeCIB(installed("compute-1", "fence_redfish", port, c.inCIB...))
			bmc := device(port, object{"agent": "fence_redfish", "password": "redfish-secret", "ssl_insecure": c.given})
			s.module("fencing", step("try", bmc), "CERTIFICATE_VERIFY_FAILED")

			s.env = append(s.env, "REQUESTS_CA_BUNDLE="+s.path("redfish.pem"))
			s.module("fencing", step("try", bmc), "")
			s.module("fencing", step("configure", bmc), "")
			if cib := s.cib(); strings.Contains(cib, "ssl_insecure") || !strings.Contains(cib, "ipport") {
				t.Error(cib)
			}
			if s.module("fencing", step("configure", bmc), "").Changed {
				t.Error("a second run changes the device")
			}
		})
	}
}

// Without these parameters, the agent's defaults would apply.
func TestOtherZerosStay(t *testing.T) {
	s := newSite(t)
	s.require("/usr/sbin/cibadmin", "/usr/sbin/fence_ilo4")
	s.writeCIB()
	s.module("fencing", step("configure", device(623, object{"agent": "fence_ilo4", "lanplus": false, "cipher": 0})), "")
	if cib := s.cib(); !strings.Contains(cib, `"lanplus" value="0"`) || !strings.Contains(cib, `"cipher" value="0"`) {
		t.Error(cib)
	}
}

func TestAMistakeInOneMachineHidesNoneInAnother(t *testing.T) {
	s := newSite(t)
	args := step("try", device(623, object{"agent": "fence_misspelt"}))
	args["machines"] = append(args["machines"].([]object),
		object{"node": "compute-2", "uuid": "", "bmc": device(623, object{"password": ""}), "levels": []object{}})
	s.writeJSON("args.json", object{"ANSIBLE_MODULE_ARGS": args})
	out, _ := s.command(python, "-m", "ansible_collections.nova_evac.ha.plugins.modules.fencing", "args.json").Output()
	for _, want := range []string{"compute-2 has no nova_evac_bmc_password", "the agent fence_misspelt is missing"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("got %s, want the problem %q", out, want)
		}
	}
}

// env stands in for the container engine.
func TestTheTrialTakesTheProgramIntoTheContainerAndOutAgain(t *testing.T) {
	s := newSite(t)
	s.write("program", `#!/bin/sh
		grep -q bmc-secret && echo '{"problems": [], "notes": ["'$0'", "'"$* $WHERE"'"]}'`)
	args := step("try", device(623, nil))
	args["program"], args["agent_prefix"] = s.path("program"), []string{"env", "WHERE=inside"}
	notes := s.module("fencing", args, "").Notes
	if _, err := os.Stat(notes[0]); !os.IsNotExist(err) || notes[1] != "playbook try inside" {
		t.Errorf("got the call %q, and %v for the copy", notes, err)
	}
}

func TestAMachineMayHaveNoDevice(t *testing.T) {
	s := newSite(t)
	s.require("/usr/sbin/cibadmin")
	s.writeCIB()
	none := device(623, object{"ip": "", "password": ""})
	if r := s.module("fencing", step("try", none), "compute-1: no device could fence it"); !r.Problems[0].IsTolerable {
		t.Errorf("got %+v, want only a warning on a site that has nova-evac", r.Problems)
	}
	if s.module("fencing", step("configure", none), "").Changed {
		t.Errorf("it has got a device:\n%s", s.cib())
	}
}
