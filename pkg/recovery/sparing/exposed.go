package sparing

import (
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Exposure is why a node loses its power when it falls silent, although it is disarmed. Its value describes such nodes
// to an operator.
type Exposure string

// The exposures.
const (
	// IsMember: Pacemaker recovers nothing until a lost member is fenced.
	IsMember Exposure = "full members of the cluster"
	// NotSpared: no agent of this package precedes the node's power devices.
	NotSpared Exposure = "remote nodes for which sparing is off"
	// HasSingleton is Facts.RunsSingleton, and IsRecovering is Facts.MustStayOff.
	HasSingleton Exposure = "remote nodes that run another resource than a plain clone"
	IsRecovering Exposure = "remote nodes that are still being recovered"
)

// Exposed returns the nodes whose power a window of disarm would not keep on, by their exposure. isDisarmed selects
// them by their names in the cluster and in a record.
func Exposed(c cib.Config, records []record.Stored, isDisarmed func(node, plug string) bool) map[Exposure][]string {
	s, coverage, exposed := state{config: c, records: records}, cluster.CoverageOf(c), map[Exposure][]string{}
	for _, node := range c.NodeNames() {
		cover := coverage.Of(node)
		if why := s.exposureOf(node, cover); why != "" && isDisarmed(node, cover.Plug) {
			exposed[why] = append(exposed[why], node)
		}
	}
	return exposed
}

// exposureOf follows those of remoteRules that cut the power without a request. It returns "" if none applies.
func (s state) exposureOf(node string, cover cluster.Cover) Exposure {
	isGuestNode := cover.Address == ""
	switch {
	case cover.Member:
		return IsMember
	case isGuestNode, cover.Connection.IsParked():
		return ""
	case !cover.SparesSilent:
		return NotSpared
	case len(cluster.StatusOf(s.config, node).Singletons) > 0:
		return HasSingleton
	case s.mustStayOff(node, cover):
		return IsRecovering
	}
	return ""
}
