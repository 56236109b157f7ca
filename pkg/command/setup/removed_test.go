package setup

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func levelOf(node, index, devices string) string {
	return cib.NewElement("fencing-level",
		"id", "fl-"+node+"-"+index, "target", node, "index", index, "devices", devices).String()
}

// applied returns the configuration after setup, and fails if setup has a problem or would have more to do.
func applied(t *testing.T, text string, in Input) cib.Config {
	t.Helper()
	plan := New(in)
	patch, err := NewPatch([]byte(text), plan.Missing())
	if err != nil || len(plan.Problems) > 0 {
		t.Fatalf("%v; problems: %v", err, plan.Problems)
	}
	after := parse(t, written(patch))
	after.UseAgentsOf(in.Cluster)
	in.Cluster = after
	if again := New(in); len(again.Missing())+len(again.Problems) > 0 {
		t.Errorf("a second run has the steps %v and the problems %v", again.Missing(), again.Problems)
	}
	return after
}

func TestRemovedHost(t *testing.T) {
	resources := remote("n1") + device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1 n2"}) +
		device("hook", hookType, Pair{"pcmk_host_map", "n1:n1;n2:rack2"}, Pair{"pcmk_host_list", "n1,n2"}) +
		device("grace", cib.Patience, Pair{"pcmk_host_list", "n1 n2"})
	own := levelOf("n1", "1", "grace") + levelOf("n1", "2", "bmc,hook")
	all := own + levelOf("n2", "1", "grace") + levelOf("n2", "2", "bmc,hook") + levelOf("n2", "3", "bmc")
	for _, c := range []struct {
		name, levels string
		inNova       []string
		want         []string // the levels and devices that still name n2
	}{
		{"only the operator's level and device remain", all, []string{"n1"}, []string{"fl-n2-3", "bmc"}},
		{"its levels were deleted manually", own, []string{"n1"}, []string{"bmc"}},
		{"nothing is removed while Nova has it", all, []string{"n1", "rack2"},
			[]string{"fl-n2-1", "fl-n2-2", "fl-n2-3", "bmc", "hook", "grace"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := cibWith("", resources, "", c.levels)
			text = strings.Replace(text, "</nodes>", `<node id="n2" uname="n2" type="remote"/></nodes>`, 1)
			after := applied(t, text,
				Input{Cluster: parse(t, []byte(text)), Services: hosts(c.inNova...), Parameters: credentials})
			var got []string
			for _, l := range after.LevelsOf("n2") {
				got = append(got, l.ID)
			}
			for _, p := range after.Primitives {
				if p.HasTarget("n2") {
					got = append(got, p.ID)
				}
				if p.IsFenceDevice() && !p.HasTarget("n1") {
					t.Errorf("%s has lost n1", p.ID)
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
	t.Run("a host list is never emptied", func(t *testing.T) {
		b := builder{removed: cib.NodeSet{"n2": true}}
		if kept := b.withoutRemoved([]string{"n2"}); !slices.Equal(kept, []string{"n2"}) {
			t.Error(kept)
		}
	})
}

func TestUndoSkipsTheResourcesOfARemovedHost(t *testing.T) {
	text := readFile(t, "testdata/crmsh.xml")
	in := Input{Cluster: parse(t, text), Services: hosts("compute-1", "compute-2", "compute-3"), Parameters: credentials}
	patch, err := NewPatch(text, New(in).Missing())
	if err != nil {
		t.Fatal(err)
	}
	resources := regexp.MustCompile(`(?s)<primitive [^>]*id="(ipmi-)?compute-3".*?</primitive>`)
	if n := len(resources.FindAll(written(patch), -1)); n != 2 {
		t.Fatalf("compute-3 has %d resources", n)
	}
	undo, err := Undo([]byte(patch.UndoText()), resources.ReplaceAll(written(patch), nil))
	if err != nil {
		t.Fatal(err)
	}
	original := newTree(patch.before)
	for _, id := range []string{"compute-3", "ipmi-compute-3"} {
		_, parent := original.lookup("/cib/configuration/resources/primitive[@id='" + id + "']")
		original.remove(parent, original.byID[id])
	}
	if rest := (Patch{before: undo.after, after: original.root}); !rest.Empty() {
		t.Errorf("not undone: %q", rest.Summary())
	}
}
