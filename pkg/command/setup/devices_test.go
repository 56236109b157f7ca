package setup

import (
	"strings"
	"testing"
)

func TestTwoComputeHostsDoNotFenceEachOther(t *testing.T) {
	bmc := func(hosts string, more ...Pair) string {
		return device("bmc-"+strings.ReplaceAll(hosts, " ", "-"), "fence_ipmilan", append(more, Pair{"pcmk_host_list", hosts})...)
	}
	for _, c := range []struct{ name, devices, compute, want string }{
		{"a device for each", bmc("ctl1") + bmc("ctl2"), "ctl1", "bmc-ctl1 with pcmk_delay_base=15s"},
		{"one for both", bmc("ctl1 ctl2"), "ctl1", "bmc-ctl1-ctl2 with pcmk_delay_max=30s"},
		{"a delay of zero", bmc("ctl1") + bmc("ctl2", Pair{"delay", "0"}), "ctl1", "bmc-ctl1 with pcmk_delay_base=15s"},
		{"an operator has decided", bmc("ctl1") + bmc("ctl2", Pair{"pcmk_delay_base", "ctl2:10s"}), "ctl1", ""},
		{"controllers are rebooted", bmc("ctl1") + bmc("ctl2") + bmc("n1") + remote("n1"), "n1", ""},
	} {
		cluster := parse(t, []byte(unfenced(cibWith(nvpair("stonith-enabled", "true"), c.devices, "", ""))))
		got := ""
		for _, s := range New(Input{Cluster: cluster, Services: hosts(c.compute), Parameters: credentials}).Missing() {
			if strings.Contains(s.Change.Summary(), "pcmk_delay") {
				got += s.Change.Summary()
			}
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// missingWith returns the missing changes of a plan that contain a text, one on each line.
func missingWith(plan Proposal, text string) string {
	var lines []string
	for _, s := range plan.Missing() {
		if what := s.Change.Summary(); strings.Contains(what, text) {
			lines = append(lines, what)
		}
	}
	return strings.Join(lines, "\n")
}

func TestRetries(t *testing.T) {
	bmc := func(more ...Pair) string {
		return device("bmc", "fence_ipmilan", append(more, Pair{"pcmk_host_list", "n1"})...)
	}
	pdu, ctl := device("pdu", "fence_apc"), device("ctl", "fence_ipmilan", Pair{"pcmk_host_list", "ctl1"})
	gate := `<clone id="c">` + agent("s", "nova-evacuate", Pair{"refence", "no"}) + `</clone>`
	const two = `<fencing-level id="a" target="n1" index="1" devices="bmc"/>` +
		`<fencing-level id="b" target="n1" index="2" devices="pdu"/>`
	for _, c := range []struct {
		name, resources, levels, want string
		noted                         bool
	}{
		{"the only device", bmc(), "", "bmc with pcmk_off_retries=20", false},
		{"an operator's value", bmc(Pair{"pcmk_off_retries", "1"}), "", "", false},
		{"a second level", bmc() + pdu, two, "bmc with pcmk_off_retries=1\npdu with pcmk_off_retries=20", false},
		{"a second level that came later", bmc(Pair{"pcmk_off_retries", "20"}) + pdu, two,
			"bmc with pcmk_off_retries=1\npdu with pcmk_off_retries=20", false},
		{"an operator's value before a second level", bmc(Pair{"pcmk_off_retries", "5"}) + pdu, two,
			"pdu with pcmk_off_retries=20", true},
		{"a device that is another node's only one", bmc() + pdu,
			two + `<fencing-level id="c" target="ctl1" index="1" devices="bmc"/>`, "pdu with pcmk_off_retries=20", false},
		{"a controller", bmc() + ctl, "", "ctl with pcmk_off_retries=20\nbmc with pcmk_off_retries=20", false},
		{"a cluster that reboots", bmc() + ctl + gate, "",
			"ctl with pcmk_reboot_retries=20\nbmc with pcmk_off_retries=20", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := parse(t, []byte(cibWith("", remote("n1")+c.resources, "", c.levels)))
			plan := New(Input{Cluster: cluster, Services: hosts("n1"), Parameters: credentials, SpareSilent: new(false)})
			if got := missingWith(plan, "_retries"); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if noted := strings.Contains(strings.Join(plan.Notes, "\n"), "bmc (pcmk_off_retries=5)"); noted != c.noted {
				t.Errorf("notes: %q", plan.Notes)
			}
		})
	}
}

func TestPreventRestarts(t *testing.T) {
	bmc := func(content string) string {
		return strings.Replace(device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"}), "<operations/>", content, 1)
	}
	const (
		monitor = `<op id="m" name="monitor" interval="1min" timeout="30s"`
		start   = "bmc with op start interval=0 on-fail=ignore\n"
		sticky  = "bmc with resource-stickiness=1"
		all     = "bmc with op monitor interval=1min on-fail=ignore\n" + start + sticky
	)
	ops := func(text string) string { return `<operations id="ops">` + text + `</operations>` }
	defaults := func(section, name, value string) string {
		return "<" + section + `><meta_attributes id="d">` + nvpair(name, value) + "</meta_attributes></" + section + ">"
	}
	for _, c := range []struct {
		name, resources, defaults, want string
		shared                          bool
	}{
		{name: "a monitor", resources: bmc(ops(monitor + "/>")), want: all},
		{name: "no operations", resources: bmc(""), want: start + sticky},
		{name: "a start and a probe", want: start + sticky,
			resources: bmc(ops(`<op id="s" name="start" interval="0"/><op id="p" name="monitor" interval="0"/>`))},
		{name: "an id that is taken", resources: bmc(ops(`<op id="bmc-start-0" name="stop" interval="0"/>`)), want: start + sticky},
		{name: "an operator's on-fail", resources: bmc(ops(monitor + ` on-fail="restart"/>`))},
		{name: "the same as a meta attribute",
			resources: bmc(ops(monitor + `><meta_attributes id="a">` + nvpair("on-fail", "stop") + `</meta_attributes></op>`))},
		{name: "the same as a default", resources: bmc(""), defaults: defaults("op_defaults", "on-fail", "block")},
		{name: "an operator's stickiness", resources: bmc(ops(monitor + ` on-fail="ignore"/>`)),
			defaults: defaults("rsc_defaults", "resource-stickiness", "0"), want: strings.TrimSpace(start)},
		{name: "a template", want: all,
			resources: `<template id="t" class="stonith" type="fence_ipmilan">` + ops(monitor+"/>") + `</template>` +
				strings.Replace(bmc(""), `class="stonith" type="fence_ipmilan"`, `template="t"`, 1)},
		{name: "operations that another resource refers to", shared: true,
			resources: bmc(ops(monitor+"/>")) + `<primitive id="other" class="lsb" type="x"><operations id-ref="ops"/></primitive>`},
		{name: "operations of another resource", shared: true,
			resources: bmc(`<operations id-ref="ops"/>`) + `<primitive id="other" class="lsb" type="x">` + ops(monitor+"/>") + `</primitive>`},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := []byte(strings.Replace(cibWith("", remote("n1")+c.resources, "", ""), "</configuration>", c.defaults+"</configuration>", 1))
			in := Input{Cluster: parse(t, text), Services: hosts("n1"), Parameters: credentials}
			plan := New(in)
			stickiness := missingWith(plan, "bmc with resource-stickiness")
			got := strings.TrimSpace(missingWith(plan, "on-fail") + "\n" + stickiness)
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if notes := strings.Join(plan.Notes, "\n"); strings.Contains(notes, "share their operations") != c.shared {
				t.Errorf("notes: %q", notes)
			}
			patch, err := NewPatch(text, plan.Missing())
			if err != nil {
				t.Fatal(err)
			}
			in.Cluster = parse(t, written(patch))
			if left := New(in).Missing(); len(left) > 0 {
				t.Errorf("there is more to do: %v", left)
			}
			undo, err := Undo([]byte(patch.UndoText()), written(patch))
			if err != nil || undo.after.Child("configuration").String() != patch.before.Child("configuration").String() {
				t.Errorf("the undo is not exact: %v", err)
			}
		})
	}
}
