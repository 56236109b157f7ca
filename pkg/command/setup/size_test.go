package setup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// ofHosts makes a CIB of many compute hosts, and Nova's list of them.
func ofHosts(n int) (cib string, in Input) {
	var resources, levels strings.Builder
	var names []string
	for i := range n {
		name := fmt.Sprintf("compute-%d", i)
		names = append(names, name)
		resources.WriteString(connection(name, Operation{"monitor", "60s", "30s"}) +
			device("ipmi-"+name, "fence_ipmilan", Pair{"pcmk_host_list", name}))
		fmt.Fprintf(&levels, `<fencing-level id="f%d" index="1" target="%s" devices="ipmi-%[2]s"/>`, i, name)
	}
	return cibWith("", resources.String(), "", levels.String()), Input{Services: hosts(names...), Parameters: credentials}
}

// TestTheWorkGrowsWithTheHostsAndNotWithTheirSquare counts allocations, since time depends on the machine.
func TestTheWorkGrowsWithTheHostsAndNotWithTheirSquare(t *testing.T) {
	work := func(n int) float64 {
		text, in := ofHosts(n)
		in.Cluster = parse(t, []byte(text))
		return testing.AllocsPerRun(1, func() {
			patch, err := NewPatch([]byte(text), New(in).Missing())
			if err != nil {
				t.Fatal(err)
			}
			undo := patch.UndoText()
			if !strings.Contains(patch.Text(), "compute-7,fence-nova") || !strings.Contains(undo, "compute-7,fence-nova") {
				t.Error("compute-7 has no hook")
			}
			if _, err := Undo([]byte(undo), written(patch)); err != nil {
				t.Error(err)
			}
			Script(Crmsh, New(in).Steps)
		})
	}
	if few, many := work(50), work(400); many > 12*few {
		t.Errorf("8 times the hosts take %.1f times the work", many/few)
	}
}

func TestCloneMax(t *testing.T) {
	clone := func(meta string) string {
		return `<clone id="c"><meta_attributes id="c-meta">` + meta + `</meta_attributes>` +
			agent("s", "nova-evacuate") + `</clone>`
	}
	for _, c := range []struct {
		name        string
		hosts       int
		clone, want string
	}{
		{"small_cluster", 16, "", ""},
		{"small_cluster_with_a_clone", 16, clone(""), ""},
		{"new_clone", 17, "", "2"},
		{"existing_clone", 17, clone(""), "2"},
		{"value_of_an_operator", 17, clone(nvpair("clone-max", "5")), "5"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cibXML, in := ofHosts(c.hosts)
			text := []byte(strings.Replace(cibXML, "</resources>", c.clone+"</resources>", 1))
			in.Cluster = parse(t, text)
			patch, err := NewPatch(text, New(in).Missing())
			if err != nil {
				t.Fatal(err)
			}
			in.Cluster = parse(t, written(patch))
			if got := in.Cluster.Clones[0].Meta["clone-max"]; got != c.want {
				t.Errorf("clone-max=%s, want %q", got, c.want)
			}
			if missing := New(in).Missing(); len(missing) > 0 {
				t.Errorf("still missing: %v", missing)
			}
			undo, err := Undo([]byte(patch.UndoText()), written(patch))
			if err != nil {
				t.Fatal(err)
			}
			before, _ := cib.ParseElement(text)
			if diff := cmp.Diff(before.Child("configuration").String(), undo.after.Child("configuration").String()); diff != "" {
				t.Errorf("-before +undone:\n%s", diff)
			}
		})
	}
}
