package cluster

import (
	"crypto/md5"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/test/support/suite"
)

// Pacemaker's own scheduler evaluates the parameters. This controller is ctl1, which is in standby.
func TestARequestHasTheParametersOfTheFencer(t *testing.T) {
	if _, err := exec.LookPath("crm_simulate"); err != nil {
		suite.Lacks(t, "crm_simulate")
	}
	set := func(ip string, score int, condition string) string {
		if condition != "" {
			condition = `<rule id="rule" score="INFINITY">` + condition + `</rule>`
		}
		return fmt.Sprintf(`<instance_attributes id="set%d" score="%[1]d">%s<nvpair id="ip%[1]d" name="ip" value=%[3]q/>`+
			`</instance_attributes>`, score, condition, ip)
	}
	bmc := func(sets string) string {
		return `<primitive id="bmc" class="stonith" type="fence_bmc">` + sets + `</primitive>`
	}
	when := func(condition string) string { return bmc(set("usual", 1, "") + set("special", 2, condition)) }
	equals := func(attribute, value string) string {
		return fmt.Sprintf(`<expression id="e" attribute=%q operation="eq" value=%q/>`, attribute, value)
	}
	const ban = `<rsc_location id="ban" rsc="bmc" node="ctl1" score="-INFINITY"/>`
	f := fakeTools(t)
	f.says("crm_node", "ctl1\n", 0, "")
	file := filepath.Join(f.dir, "cib.xml")
	t.Setenv("CIB_file", file)
	for name, c := range map[string]struct{ resources, constraints, ip string }{
		"a date":                 {when(`<date_expression id="e" operation="gt" start="2020-02-02"/>`), "", "special"},
		"this controller":        {when(equals("standby", "on")), "", "special"},
		"another controller":     {when(equals("#uname", "ctl2")), "", "usual"},
		"a ban from here":        {when(equals("#uname", "ctl2")), ban, ""},
		"a reference to nothing": {when(`<rule id-ref="gone"/>`), "", ""},
		"a circle":               {when(`<rule id-ref="rule"/>`), "", ""},
		"a rule that is refused": {when(`<expression id="e"/>`), "", ""},
		"a group's value":        {`<group id="g">` + set("special", 1, "") + bmc("") + `</group>`, "", "special"},
		"a borrowed value": {`<template id="t" class="stonith" type="fence_bmc">` + set("special", 1, "") + `</template>` +
			bmc(`<instance_attributes id="a"><nvpair id-ref="ip1"/></instance_attributes>`), "", "special"},
		"a renamed value": {
			bmc(`<instance_attributes id="a"><nvpair id-ref="standby" name="ip"/></instance_attributes>`), "", ""},
	} {
		text := []byte(`<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
			<crm_config/><nodes><node id="1" uname="ctl1"><instance_attributes id="n">
			<nvpair id="standby" name="standby" value="on"/></instance_attributes></node><node id="2" uname="ctl2"/></nodes>
			<resources>` + c.resources + `</resources><constraints>` + c.constraints + `</constraints></configuration>
			<status/></cib>`)
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		config, err := cib.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		device, _ := config.Primitive("bmc")
		input, usable := deviceRequest(t.Context(), config, device, "compute-1")
		if usable != (c.ip != "") || usable && input != "nodename=compute-1\nip="+c.ip+"\naction=status\n" {
			t.Errorf("%s: %q, usable: %v", name, input, usable)
		}
		if standIn, err := config.StandIn(device); err == nil && strings.Contains(standIn.CIB.String(), "special") {
			t.Errorf("%s: a value is written to a file", name)
		}
	}
}

func TestADevicesSecrets(t *testing.T) {
	type files = map[string]string
	sum := fmt.Sprintf("%x\n", md5.Sum([]byte("hunter")))
	for name, c := range map[string]struct {
		files  files
		usable bool
	}{
		"as cibsecret keeps it": {files{"login": "hunter\n", "login.sign": sum}, true},
		"edited by hand":        {files{"login": "other\n", "login.sign": sum}, false},
		"without a checksum":    {files{"login": "hunter\n"}, false},
		"not on this node":      {nil, false},
	} {
		dir := t.TempDir()
		for file, text := range c.files {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		device := cib.Primitive{ID: filepath.Base(dir), Parameters: map[string]string{"login": "lrm://"}}
		got, secrets, err := resolveDevice(t.Context(), cib.Config{}, device, filepath.Dir(dir))
		isResolved := got.Parameters["login"] == "hunter" && slices.Equal(secrets, []string{"hunter"})
		if (err == nil) != c.usable || isResolved != c.usable || device.Parameters["login"] != "lrm://" {
			t.Errorf("%s: %v from %v, secrets %v, error %v", name, got.Parameters, device.Parameters, secrets, err)
		}
	}
}
