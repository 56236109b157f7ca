package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/test/support/golden"
)

func TestTheReferenceHasTheParameters(t *testing.T) {
	const page = "../../docs/reference/parameters.md"
	groups := map[string][]Parameter{}
	var variables []string
	for _, p := range parameters {
		if offered(p) {
			groups[tableOf(p)] = append(groups[tableOf(p)], p)
		} else if p.Env != nil {
			variables = append(variables, p.Env[0])
		}
	}
	for name, group := range groups {
		golden.Table(t, page, name, markdown(group))
	}
	if err := golden.Block(page, "variables", strings.Join(variables, "\n"), strings.Clone); err != nil {
		t.Error(err)
	}
}

// tableOf returns the name of the reference's table for a parameter that an agent offers.
func tableOf(p Parameter) string {
	ocf, fence := isOf(OCFAgent, p), isOf(FenceAgent, p)
	switch {
	case ocf && fence:
		return "both"
	case ocf:
		return "supervisor"
	case fence:
		return "hook"
	}
	return "gate"
}

// markdown returns the rows of a table of the reference.
func markdown(group []Parameter) [][]string {
	rows := [][]string{{"parameter", "default", ""}}
	for _, p := range group {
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
		about := p.Long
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

func isOf(agent []string, p Parameter) bool {
	return slices.ContainsFunc(Offered(agent...), func(o Parameter) bool { return o.Name == p.Name })
}

// offered reports whether an agent offers a parameter. No command has a parameter that no agent has.
func offered(p Parameter) bool { return isOf(OCFAgent, p) || isOf(FenceAgent, p) || isOf(GateAgent, p) }
