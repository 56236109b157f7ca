package cluster

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// Membership is this node's partition, as corosync has it.
type Membership struct {
	Quorum bool
	// IDs are the node ids of the members.
	IDs []string
}

// exitNoQuorum is the exit code of corosync-quorumtool in a partition without quorum.
const exitNoQuorum = 2

// Membership asks corosync. Without quorum it lists no members.
func (Pacemaker) Membership(ctx context.Context) (Membership, error) {
	out, code, err := tools.Run(ctx, 0, "corosync-quorumtool", "-s", "-i")
	if code == exitNoQuorum {
		return Membership{}, nil
	}
	if err != nil {
		return Membership{}, err
	}
	return parseMembership(string(out))
}

// parseMembership reads the status that corosync-quorumtool prints. It ends with a table of the members.
func parseMembership(out string) (m Membership, err error) {
	head, table, _ := strings.Cut(out, "Nodeid")
	for line := range strings.Lines(head) {
		if value, found := strings.CutPrefix(line, "Quorate:"); found {
			m.Quorum = strings.TrimSpace(value) == "Yes"
		}
	}
	for line := range strings.Lines(table) {
		first, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if id, err := strconv.ParseUint(first, 10, 32); err == nil && id != 0 { // 0 is a quorum device
			m.IDs = append(m.IDs, first)
		}
	}
	if !strings.Contains(head, "Quorate:") || m.Quorum && len(m.IDs) == 0 {
		return Membership{}, errors.New("the output of corosync-quorumtool lacks the quorum or the members")
	}
	return m, nil
}
