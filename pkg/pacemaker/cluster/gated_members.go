package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

const (
	gatedMembersName = "gated-members"
	gatedMembersID   = cib.RecordsSetID + "-" + gatedMembersName
)

// GatedMembers returns the note in the cluster's configuration of the full members that have a gate. Unlike
// GateVersionAttribute, it outlasts a blackout.
func (Pacemaker) GatedMembers(ctx context.Context) ([]string, error) {
	out, code, err := run(ctx, 0, "cibadmin", "--query", "--xpath",
		"/cib/configuration/crm_config//nvpair[@id='"+gatedMembersID+"']")
	if code == tools.ExitNoSuch {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	pairs, err := elements(out, "nvpair")
	for _, pair := range pairs {
		if pair.Attr("id") == gatedMembersID {
			return strings.Fields(pair.Attr("value")), nil
		}
	}
	return nil, err
}

// NoteGatedMembers replaces the note.
func (Pacemaker) NoteGatedMembers(ctx context.Context, nodes []string) error {
	if len(nodes) == 0 {
		return deleteElement(ctx, gatedMembersID)
	}
	if err := putNote(ctx, gatedMembersName, strings.Join(nodes, " ")); err != nil {
		return fmt.Errorf("write the property %s: %w", gatedMembersName, err)
	}
	return nil
}
