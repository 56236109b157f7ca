package setup

import (
	"fmt"
	"strings"
	"testing"
)

func TestTimeoutsFitTheMembers(t *testing.T) {
	const (
		start     = `<op id="s" name="start" interval="0s" timeout="%s"/>`
		shortened = "n1 with op start interval=0s timeout=20s\n"
		slowOps   = `<op_defaults><meta_attributes id="d"><nvpair id="dt" name="timeout" value="2min"/></meta_attributes></op_defaults>`
		sharer    = `<primitive id="other" class="lsb" type="x"><operations id-ref="ops"/></primitive>`
	)
	for _, c := range []struct {
		name                                string
		members                             int
		start, expiry, defaults, more, want string
	}{
		{name: "Pacemaker's defaults", members: 3, want: "n1 with failure-timeout=120s"},
		{name: "four members", members: 4, start: "20s", expiry: "2min"},
		{name: "five members and pcs's timeout", members: 5, start: "60s", expiry: "120s",
			want: shortened + "n1 with failure-timeout=150s"},
		{name: "nine members", members: 9, want: "n1 with failure-timeout=270s"},
		{name: "an operator's shorter start", members: 5, start: "10s", expiry: "100s"},
		{name: "an operator's longer expiry", members: 5, start: "1min", expiry: "1h", want: shortened},
		{name: "failures that never expire", members: 9, expiry: "0"},
		{name: "a long default timeout", members: 3, expiry: "120s", defaults: slowOps,
			want: "n1 with op start interval=0 timeout=20s"},
		{name: "shared operations", members: 3, expiry: "120s", defaults: slowOps, more: sharer,
			want: "n1 with failure-timeout=390s"},
	} {
		t.Run(c.name, func(t *testing.T) {
			connection := `<primitive id="n1" class="ocf" provider="pacemaker" type="remote"><operations id="ops">` +
				`<op id="m" name="monitor" interval="3s" timeout="10s"/>`
			if c.start != "" {
				connection += fmt.Sprintf(start, c.start)
			}
			connection += "</operations>"
			connection += `<meta_attributes id="meta">` + nvpair("resource-stickiness", "1")
			if c.expiry != "" {
				connection += nvpair("failure-timeout", c.expiry)
			}
			connection += "</meta_attributes>"
			text := cibWith(nvpair("enable-acl", "false"),
				connection+"</primitive>"+c.more+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"}), "", "")
			for n := len(parse(t, []byte(text)).Members()); n < c.members; n++ {
				text = strings.Replace(text, "</nodes>", fmt.Sprintf(`<node id="1%d" uname="more%[1]d"/></nodes>`, n), 1)
			}
			text = strings.Replace(text, "</configuration>", c.defaults+"</configuration>", 1)
			in := Input{Cluster: parse(t, []byte(text)), Services: hosts("n1"), Parameters: credentials}
			plan := New(in)
			if got, want := missingWith(plan, "n1 with "), strings.TrimSpace(c.want); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			patch, err := NewPatch([]byte(text), plan.Missing())
			if err != nil {
				t.Fatal(err)
			}
			in.Cluster = parse(t, written(patch))
			if left := New(in).Missing(); len(left) > 0 {
				t.Errorf("there is more to do: %v", left)
			}
		})
	}
}

func TestConnectionsBecomeSticky(t *testing.T) {
	const set = "n1 with resource-stickiness=1"
	for _, c := range []struct{ name, own, byDefault, want string }{
		{name: "none", want: set},
		{name: "an operator's", own: "100"},
		{name: "a default", byDefault: "INFINITY"},
		{name: "a default of 0", byDefault: "0", want: set},
		{name: "0 overrides a default", own: "0", byDefault: "100", want: set},
		{name: "negative", own: "-1", want: set},
	} {
		t.Run(c.name, func(t *testing.T) {
			meta := func(id, stickiness string) string {
				if stickiness == "" {
					return ""
				}
				return fmt.Sprintf(`<meta_attributes id=%q><nvpair id="%[1]s-s" name="resource-stickiness" value=%q/>`+
					`</meta_attributes>`, id, stickiness)
			}
			connection := `<primitive id="n1" class="ocf" provider="pacemaker" type="remote">` + meta("own", c.own) +
				"</primitive>"
			text := cibWith("", connection+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"}), "", "")
			text = strings.Replace(text, "</configuration>",
				"<rsc_defaults>"+meta("default", c.byDefault)+"</rsc_defaults></configuration>", 1)
			in := Input{Cluster: parse(t, []byte(text)), Services: hosts("n1"), Parameters: credentials}
			plan := New(in)
			if got := missingWith(plan, "n1 with resource-stickiness"); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			patch, err := NewPatch([]byte(text), plan.Missing())
			if err != nil {
				t.Fatal(err)
			}
			in.Cluster = parse(t, written(patch))
			if left := New(in).Missing(); len(left) > 0 {
				t.Errorf("there is more to do: %v", left)
			}
		})
	}
}

func TestClusterOptionsOfTheOperator(t *testing.T) {
	for _, c := range []struct{ option, value, step, note string }{
		{"start-failure-is-fatal", "true", "", ""},
		{"start-failure-is-fatal", "false", "n1 with migration-threshold=1", ""},
		{"enable-startup-probes", "false", "", "enable-startup-probes=false is left unchanged, but Pacemaker does not"},
		{"batch-limit", "2", "", ""},
	} {
		text := cibWith(nvpair(c.option, c.value), remote("n1")+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"}), "", "")
		plan := New(Input{Cluster: parse(t, []byte(text)), Services: hosts("n1"), Parameters: credentials})
		notes := strings.Join(plan.Notes, "\n")
		if got := missingWith(plan, "n1 with migration"); got != c.step || missingWith(plan, c.option) != "" ||
			!strings.Contains(notes, c.note) || c.note == "" && strings.Contains(notes, c.option) {
			t.Errorf("%s=%s: the step %q, and the notes %q", c.option, c.value, got, notes)
		}
	}
}
