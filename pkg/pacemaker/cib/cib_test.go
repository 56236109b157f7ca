package cib

import (
	"errors"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"
)

func read(t *testing.T, file string) Config {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// lab.xml is what cibadmin --query prints on a cluster of three controllers and three remote
// nodes, Pacemaker 2.1.5.
func TestItReadsTheConfigurationOfARealCluster(t *testing.T) {
	c := read(t, "testdata/lab.xml")
	if got := c.Members(); !slices.Equal(got, []string{"ctl1", "ctl2", "ctl3"}) {
		t.Errorf("members: %v", got)
	}
	want := []Remote{{Name: "compute-1", Resource: "compute-1"}}
	if got := c.Remotes(); len(got) != 3 || got[0] != want[0] {
		t.Errorf("remotes: %v", got)
	}
	if c.FeatureSet != "3.16.1" || !c.IDs["compute-1-monitor-3s"] {
		t.Errorf("feature set %s, ids %v", c.FeatureSet, c.IDs)
	}
	for name, value := range map[string]string{"stonith-enabled": "true", "stonith-action": "off",
		"no-quorum-policy": "stop"} {
		if got := c.Property(name); got != value {
			t.Errorf("%s is %s", name, got)
		}
	}
	hook, ok := c.Primitive("fence-nova")
	if !ok || !hook.IsFenceDevice() || hook.Agent() != "stonith:fence_nova_evac" || hook.Plug("compute-2") != "compute-2" {
		t.Errorf("the hook: %+v", hook)
	}
	if got := hook.Targets(); !slices.Equal(got, []string{"compute-1", "compute-2", "compute-3"}) {
		t.Errorf("the hook's targets: %v", got)
	}
	agent, _ := c.Primitive("nova-evacuate")
	monitor, ok := agent.Operation("monitor")
	if agent.Clone != "nova-evacuate-clone" || agent.Agent() != "ocf:openstack:nova-evacuate" || !ok ||
		monitor.Interval != "10s" || monitor.Timeout != "20s" {
		t.Errorf("the agent: %+v", agent)
	}
	if clone, ok := c.Clone("nova-evacuate-clone"); !ok || clone.Meta["interleave"] != "true" {
		t.Errorf("the clone: %+v", clone)
	}
	if got := c.LevelsOf("compute-1"); len(got) != 1 || got[0].Index != 1 ||
		!slices.Equal(got[0].Devices, []string{"bmc", "fence-nova"}) {
		t.Errorf("levels: %+v", got)
	}
	rules := []ConstraintRule{{Score: "-INFINITY", Expressions: []Expression{{"#kind", "eq", "remote"}}}}
	if got := c.Locations; len(got) != 1 || !got[0].AppliesTo("nova-evacuate-clone") || !reflect.DeepEqual(got[0].Rules, rules) {
		t.Errorf("locations: %+v", got)
	}
}

func TestTheConfigurationAloneReadsTheSame(t *testing.T) {
	c := parse(t, `<configuration><nodes><node id="1" uname="a"/></nodes></configuration>`)
	if !slices.Equal(c.Members(), []string{"a"}) {
		t.Errorf("%+v", c)
	}
}

func parse(t *testing.T, text string) Config {
	t.Helper()
	c, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestItRefusesWhatHasNoConfiguration(t *testing.T) {
	for _, text := range []string{"<cib/>", "<primitive/>"} {
		if _, err := Parse([]byte(text)); !errors.Is(err, ErrNoConfiguration) {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := Parse([]byte("cibadmin: no")); err == nil {
		t.Error("what is no XML passes")
	}
}

func resourcesOf(t *testing.T, text string) Config {
	t.Helper()
	return parse(t, `<cib><configuration><resources>`+text+`</resources></configuration></cib>`)
}

func TestResources(t *testing.T) {
	c := resourcesOf(t, `
		<template id="ipmi" class="stonith" type="fence_ipmilan">
		  <instance_attributes id="t"><nvpair name="lanplus" value="1"/><nvpair name="ip" value="none"/></instance_attributes>
		  <operations><op id="tm" name="monitor" interval="60s" timeout="20s"/></operations></template>
		<primitive id="one" template="ipmi"><instance_attributes id="oi"><nvpair name="ip" value="192.0.2.1"/>
		</instance_attributes></primitive>
		<primitive id="two" class="stonith" type="fence_x"><instance_attributes id-ref="oi"/>
		  <instance_attributes id="r" score="INFINITY"><rule id="rr"/><nvpair name="ip" value="ruled"/></instance_attributes>
		  <instance_attributes id="s" score="10"><nvpair name="ip" value="first"/></instance_attributes>
		  <operations id="ops"><op id="o" name="monitor" interval="10s"><meta_attributes id="om">
		  <nvpair name="timeout" value="7s"/></meta_attributes></op></operations></primitive>
		<clone id="c"><group id="g"><primitive id="three" class="ocf" provider="heartbeat" type="Dummy">
		<operations id-ref="ops"/></primitive></group></clone>
		<bundle id="b"><primitive id="four" class="ocf" provider="heartbeat" type="Dummy"/></bundle>
		<primitive id="vm" class="ocf" provider="heartbeat" type="VirtualDomain"><meta_attributes id="vmm">
		<nvpair name="remote-node" value="guest"/></meta_attributes></primitive>`)
	primitive := func(id string) Primitive {
		p, ok := c.Primitive(id)
		if !ok {
			t.Errorf("no %s", id)
		}
		return p
	}
	for sentence, holds := range map[string]bool{
		"a template gives the agent":                   primitive("one").Agent() == "stonith:fence_ipmilan",
		"a template gives what is not said":            primitive("one").Parameters["lanplus"] == "1",
		"a primitive's own goes before its template's": primitive("one").Parameters["ip"] == "192.0.2.1",
		"a template gives operations":                  len(primitive("one").Operations) == 1,
		"a higher score goes first, and a rule never":  primitive("two").Parameters["ip"] == "first",
		"an operation's meta attributes count":         primitive("two").Operations[0].Timeout == "7s",
		"operations can be another's":                  len(primitive("three").Operations) == 1,
		"a resource in a group of a clone is in both": primitive("three").Clone == "c" &&
			primitive("three").Group == "g",
		"a bundle's resource is there": primitive("four").Type == "Dummy",
		"a guest node is a remote node": len(c.Remotes()) == 1 &&
			c.Remotes()[0] == Remote{"guest", "vm", true},
		"all devices of a type are found, also by template": len(c.OfType("fence_ipmilan")) == 1,
	} {
		if !holds {
			t.Errorf("it is not so that %s", sentence)
		}
	}
}

func TestLevels(t *testing.T) {
	c := parse(t, `<cib><configuration>
		<nodes><node id="1" uname="rack"><instance_attributes id="a"><nvpair name="rack" value="7"/></instance_attributes>
		</node></nodes>
		<fencing-topology>
		  <fencing-level id="1" index="2" target="a" devices="second"/>
		  <fencing-level id="2" index="1" target="a" devices="first,hook"/>
		  <fencing-level id="3" index="1" target-pattern="^c[0-9]+$" devices="pattern"/>
		  <fencing-level id="4" index="1" target-pattern="a" devices="not-mixed"/>
		  <fencing-level id="5" index="1" target-attribute="rack" target-value="7" devices="attribute"/>
		</fencing-topology></configuration></cib>`)
	for _, test := range []struct {
		sentence, node string
		devices        [][]string
	}{
		{"levels come by their index", "a", [][]string{{"first", "hook"}, {"second"}}},
		{"a node's name is one in capitals, too", "A", [][]string{{"first", "hook"}, {"second"}}},
		{"a pattern finds a name", "c12", [][]string{{"pattern"}}},
		{"an attribute finds a node", "rack", [][]string{{"not-mixed"}, {"attribute"}}},
		{"others have none", "x", nil},
	} {
		var got [][]string
		for _, l := range c.LevelsOf(test.node) {
			got = append(got, l.Devices)
		}
		if !reflect.DeepEqual(got, test.devices) {
			t.Errorf("%s: %v", test.sentence, got)
		}
	}
}

func TestProperties(t *testing.T) {
	c := parse(t, `<cib><configuration><crm_config>
		<cluster_property_set id="other" score="INFINITY"><nvpair name="a" value="other"/><nvpair name="b" value="other"/>
		</cluster_property_set>
		<cluster_property_set id="cib-bootstrap-options"><nvpair name="a" value="first"/></cluster_property_set>
		<cluster_property_set id="nova-evac"><nvpair name="host-x" value="phase=fenced"/></cluster_property_set>
		</crm_config></configuration></cib>`)
	if want := map[string]string{"a": "first", "b": "other"}; !reflect.DeepEqual(c.Properties, want) {
		t.Errorf("%v", c.Properties)
	}
	for _, test := range []struct{ sentence, set, options, name, value string }{
		{"an option that is not there", "3.20.0", ``, "stonith-action", "reboot"},
		{"one that is not there, where Pacemaker has another name for it", "3.20.5", ``, "fencing-action", "reboot"},
		{"its name of before", "3.21.0", `<nvpair name="stonith-action" value="off"/>`, "stonith-action", "off"},
		{"its name of today", "3.20.5", `<nvpair name="fencing-action" value="off"/>`, "fencing-action", "off"},
		{"an older Pacemaker ignores the new name", "3.20.1", `<nvpair name="fencing-action" value="off"/>`, "stonith-action", "reboot"},
		{"of both the one of today counts", "3.20.5",
			`<nvpair name="fencing-action" value="off"/><nvpair name="stonith-action" value="on"/>`, "fencing-action", "off"},
	} {
		c := parse(t,
			`<cib crm_feature_set="`+test.set+`"><configuration><crm_config>`+
				`<cluster_property_set id="cib-bootstrap-options">`+test.options+`</cluster_property_set></crm_config>`+
				`</configuration></cib>`)
		if name, value := c.OptionName("stonith-action"), c.Property("stonith-action"); name != test.name ||
			value != test.value {
			t.Errorf("%s: %s=%s", test.sentence, name, value)
		}
	}
}

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"20": 20 * time.Second, "20s": 20 * time.Second, " 1min ": time.Minute, "500ms": 500 * time.Millisecond,
		"2h":   2 * time.Hour,
		"PT1M": time.Minute, "P1DT1H": 25 * time.Hour, "PT30S": 30 * time.Second, "0": 0,
	} {
		if got, ok := Duration(text); !ok || got != want {
			t.Errorf("%q is %v, %v", text, got, ok)
		}
	}
	for _, text := range []string{"", "s", "20 apples", "-1", "PT", "PTM", "PT5"} {
		if got, ok := Duration(text); ok {
			t.Errorf("%q is %v", text, got)
		}
	}
}

// deviceWithMap returns a fence device with a host map, on a cluster with a feature set.
func deviceWithMap(t *testing.T, featureSet, hostMap string) Primitive {
	c, err := Parse([]byte(`<cib crm_feature_set="` + featureSet + `"><configuration><resources>
		<primitive id="pdu" class="stonith" type="fence_apc"><instance_attributes id="a">
		<nvpair id="m" name="pcmk_host_map" value="` + hostMap + `"/>
		</instance_attributes></primitive></resources></configuration></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return c.OfType("fence_apc")[0]
}

func TestHostMapHasNoEscapesFromPacemaker302(t *testing.T) {
	for text, want := range map[string]map[string]string{
		"a:fd00::21;c=d e:1,2;": {"a": "fd00::21", "c": "d", "e": "1,2"},
		`a:b\:1`:                {"a": `b\:1`},
		`a:b\;c:d`:              {"a": `b\`, "c": "d"},
		"a;b:;:c:d":             {},
	} {
		device := deviceWithMap(t, "3.20.5", text)
		if got, _ := device.HostMap(); !reflect.DeepEqual(got, want) || len(device.Targets()) != len(want) {
			t.Errorf("%q: got %v and the targets %v, want %v", text, got, device.Targets(), want)
		}
	}
}

func TestHostMapEntryIsReadBack(t *testing.T) {
	const plug = `fd00::21=a\b`
	for _, featureSet := range []string{"3.16.1", "3.20.1", "3.20.5"} {
		entry := Config{FeatureSet: featureSet}.HostMapEntry("a", plug)
		if got := deviceWithMap(t, featureSet, entry).Plug("a"); got != plug {
			t.Errorf("%s: %q gives the plug %q, want %q", featureSet, entry, got, plug)
		}
	}
}

func TestHostMap(t *testing.T) {
	for text, want := range map[string]map[string]string{
		"a:b;c:d":     {"a": "b", "c": "d"},
		"a=b c:d;":    {"a": "b", "c": "d"},
		"a:1,2":       {"a": "1,2"},
		`a:b\:1`:      {"a": "b:1"},
		`a:b\\;c:d`:   {"a": `b\`, "c": "d"},
		"a:b:c":       {"b": "c"},
		"a":           {},
		"a:":          {},
		"":            {},
		" ;a:b;\tc:d": {"a": "b", "c": "d"},
	} {
		if got, _ := deviceWithMap(t, "3.20.1", text).HostMap(); !reflect.DeepEqual(got, want) {
			t.Errorf("%q is %v", text, got)
		}
	}
	p := Primitive{Parameters: map[string]string{"pcmk_host_map": "b:B;a:A", "pcmk_host_list": "a, c"}}
	if got := p.Targets(); !slices.Equal(got, []string{"b", "a", "c"}) {
		t.Errorf("targets %v", got)
	}
	if p.Plug("a") != "A" || p.Plug("c") != "c" {
		t.Errorf("plugs %s, %s", p.Plug("a"), p.Plug("c"))
	}
}

func TestHostCheck(t *testing.T) {
	for _, test := range []struct {
		sentence string
		params   map[string]string
		want     HostCheck
	}{
		{"a list is one", map[string]string{"pcmk_host_list": "a"}, CheckStatic},
		{"a map is one", map[string]string{"pcmk_host_map": "a:b"}, CheckStatic},
		{"what is said goes first", map[string]string{"pcmk_host_list": "a", "pcmk_host_check": "none"}, CheckNone},
		{"an agent is asked", map[string]string{"pcmk_host_check": "dynamic-list"}, CheckDynamic},
		{"nothing may be said", nil, CheckUnset},
	} {
		if got := (Primitive{Parameters: test.params}).HostCheck(); got != test.want {
			t.Errorf("%s: %v", test.sentence, got)
		}
	}
}
