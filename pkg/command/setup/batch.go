package setup

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// DefaultBatchSize is how many existing resources one write changes. Pacemaker restarts a fence device whose
// parameters change, and reschedules each changed monitor. Every such operation updates the CIB: 290 of them in 35 s
// made pacemaker-based unresponsive until it was killed (2.1.5, 120 remote nodes, two shared CPUs).
const DefaultBatchSize = 16

// batches splits a patch into patches that change at most size existing resources each, to be written in order. A
// size of 0 means no limit.
//
// All other changes stay together in one patch: Pacemaker would fence a host with the hook alone if that existed
// without the host's fencing level. That patch comes last, so that nova-evac starts in a cluster that is ready for
// it. In an undo it comes first.
func (p Patch) batches(size int) []Patch {
	before, after := newTree(p.before), newTree(p.after)
	var ids []string
	p.after.Child("configuration").Walk(func(e *cib.Element) {
		id := e.Attr("id")
		if after.isBatched(id) && before.isBatched(id) && len(p.compare("", before.byID[id], e)) > 0 {
			ids = append(ids, id)
		}
	})
	if size <= 0 || len(ids) <= size {
		return []Patch{p}
	}
	var states []*cib.Element
	if p.isUndo {
		for done := 0; done < len(ids); done += size {
			states = append(states, after.with(before, ids[done:]))
		}
	} else {
		for done := 0; done < len(ids); done += size {
			states = append(states, before.with(after, ids[:min(done+size, len(ids))]))
		}
	}
	states = append(states, after.with(before, nil))

	var batches []Patch
	from := p.before
	epoch, _ := strconv.Atoi(from.Attr("epoch"))
	for _, to := range states {
		if batch := (Patch{before: from, after: to}); !batch.Empty() {
			batches, from = append(batches, batch), to
			to.Set("epoch", strconv.Itoa(epoch+len(batches)))
		}
	}
	return batches
}

// isBatched reports whether id is a resource whose changes depend on no other change: any but nova-evac's own.
func (t *tree) isBatched(id string) bool {
	e := t.byID[id]
	agent := cmp.Or(e.Attr("type"), t.byID[e.Attr("template")].Attr("type"))
	own := []string{
		hookType, cib.Patience, cib.Rejoin, agentType, ocf.FenceCompute.Name, ocf.NovaEvacuate.Name,
	}
	return e.Name() == "primitive" && !slices.Contains(own, agent)
}

// with returns a copy of the CIB without its status, in which the resources ids are as in other.
func (t *tree) with(other *tree, ids []string) *cib.Element {
	root := &cib.Element{XMLName: t.root.XMLName, Attrs: slices.Clone(t.root.Attrs)}
	mixed := newTree(root.Add(t.root.Child("configuration").Clone()))
	for _, id := range ids {
		*mixed.byID[id] = *other.byID[id].Clone()
	}
	return root
}

// primitiveInPath finds the resource in the path of a change.
var primitiveInPath = regexp.MustCompile(`/primitive\[@id='([^']+)'\]`)

// pending returns the changes of an undo file that remain to be made. An interrupted setup or undo has written some
// batches and not others. Each write is atomic, so the changes of one resource are skipped only together, and so are
// all other changes. Any other partial state is somebody else's work, and undo reports it.
func (t *tree) pending(changes []*cib.Element) []*cib.Element {
	unit := func(change *cib.Element) string {
		if found := primitiveInPath.FindStringSubmatch(change.Attr("path")); found != nil && t.isBatched(found[1]) {
			return found[1]
		}
		return ""
	}
	changes = lists.Without(changes, t.isInDeletedResource)
	isPending := map[string]bool{}
	for _, change := range changes {
		if !t.isApplied(change) {
			isPending[unit(change)] = true
		}
	}
	return slices.DeleteFunc(changes, func(c *cib.Element) bool { return !isPending[unit(c)] })
}

// isInDeletedResource reports whether a change restores a setting of a resource that has since been deleted, such as
// the remote node or the fence device of a removed host.
func (t *tree) isInDeletedResource(change *cib.Element) bool {
	path := change.Attr("path")
	found := primitiveInPath.FindStringSubmatch(path)
	if found == nil || t.byID[found[1]] != nil {
		return false
	}
	deletesResource := change.Attr("operation") == "delete" && strings.HasSuffix(path, found[0])
	return !deletesResource
}

// isApplied reports whether the CIB already reflects a change of an undo file.
func (t *tree) isApplied(change *cib.Element) bool {
	if len(change.Children) == 0 {
		return false
	}
	path := change.Attr("path")
	existing, _ := t.lookup(path)
	switch change.Attr("operation") {
	case "create":
		created := change.Children[0]
		existing, _ = t.lookup(path + "/" + pathSegment(created))
		return existing != nil && len(Patch{}.compare(path, existing, created)) == 0
	case "delete":
		return existing == nil
	case "modify":
		return existing != nil && !slices.ContainsFunc(change.Find("change-list", "change-attr"),
			func(a *cib.Element) bool { return existing.Attr(a.Attr("name")) != a.Attr("value") })
	}
	return false
}
