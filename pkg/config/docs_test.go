package config

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/test/golden"
)

func TestTheReferenceHasTheParameters(t *testing.T) {
	golden.Table(t, "../../docs/reference/parameters.md", "parameters", markdown())
}

// markdown gives the rows of the reference: all parameters that an agent offers, or a variable gives.
func markdown() [][]string {
	rows := [][]string{{"parameter", "default", ""}}
	for _, p := range parameters {
		if !offered(p) && p.Env == nil {
			continue
		}
		name := "`" + p.Name + "`"
		if p.Alias != "" {
			name = "`" + p.Alias + "` = " + name
		}
		or := ""
		switch {
		case p.Default != "":
			or = "`" + p.Default + "`"
		case p.Kind == YesNo:
			or = "`no`"
		case p.WhenUnset != "":
			or = p.WhenUnset
		}
		about := whose(p) + p.Long
		if limit := p.Limit(); limit != "" {
			about += " At most `" + limit + "`."
		}
		if p.Reloadable {
			about += " Reloadable: a change needs no restart."
		}
		rows = append(rows, []string{name, or, about})
	}
	return rows
}

// whose names the only agent that has the parameter, or says where else the parameter
// is given. It is empty if both the OCF agent and the fence agent have the parameter.
func whose(p Parameter) string {
	ocf, fence, gate := isOf(OCFAgent, p), isOf(FenceAgent, p), isOf(GateAgent, p)
	switch {
	case ocf && gate:
		return "OCF agent and gate agent. "
	case gate:
		return "gate agent and `gate`. "
	case ocf && !fence:
		return "OCF agent. "
	case fence && !ocf:
		return "fence agent. "
	case !ocf:
		return "Set through `" + p.Env[0] + "` or clouds.yaml. "
	}
	return ""
}

func isOf(agent []string, p Parameter) bool {
	return slices.ContainsFunc(Offered(agent...), func(o Parameter) bool { return o.Name == p.Name })
}

// offered reports whether an agent offers a parameter. No command has a parameter that no agent has.
func offered(p Parameter) bool { return isOf(OCFAgent, p) || isOf(FenceAgent, p) || isOf(GateAgent, p) }
