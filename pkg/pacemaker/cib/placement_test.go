package cib

import (
	"fmt"
	"testing"
)

func TestWhereASingletonIsAllowed(t *testing.T) {
	const (
		remote    = `<expression attribute="#kind" operation="ne" value="cluster"/>`
		member    = `<expression attribute="#kind" operation="eq" value="cluster"/>`
		compute   = `<expression attribute="role" operation="eq" value="Compute"/>`
		transient = `<expression attribute="ping" operation="ne" value="1"/>`
	)
	rule := func(score, join, expressions string) string {
		return fmt.Sprintf(`<rsc_location rsc="api"><rule score=%q boolean-op=%q>%s</rule></rsc_location>`, score, join, expressions)
	}
	for name, c := range map[string]struct {
		symmetric   bool
		constraints string
		want        bool
	}{
		"no constraint":              {true, "", true},
		"a ban from remote nodes":    {true, rule("-INFINITY", "and", remote), false},
		"a preference":               {true, rule("-100", "and", remote), true},
		"a ban by an attribute":      {true, rule("-INFINITY", "and", compute), false},
		"and an unknown condition":   {true, rule("-INFINITY", "and", remote+transient), true},
		"or an unknown condition":    {true, rule("-INFINITY", "or", transient+remote), false},
		"a ban from this node":       {true, `<rsc_location rsc-pattern="^v" node="n1" score="-INFINITY"/>`, false},
		"a ban from another":         {true, `<rsc_location rsc="vip" node="n2" score="-INFINITY"/>`, true},
		"a ban of one role":          {true, `<rsc_location rsc="vip" node="n1" role="Promoted" score="-INFINITY"/>`, true},
		"opt-in on the controllers":  {false, rule("0", "and", member), false},
		"opt-in on an unknown basis": {false, rule("0", "and", transient), true},
	} {
		config, err := Parse(fmt.Appendf(nil, `<cib><configuration><crm_config><cluster_property_set>
			<nvpair name="symmetric-cluster" value="%t"/></cluster_property_set></crm_config><nodes><node uname="n1" type="remote">
			<instance_attributes><nvpair name="role" value="compute"/></instance_attributes></node></nodes><resources>
			<group id="api"><primitive id="vip" class="ocf" type="IPaddr2"/></group>
			<clone id="all"><primitive id="ping" class="ocf" type="ping"/></clone>
			</resources><constraints>%s</constraints></configuration></cib>`, c.symmetric, c.constraints))
		if got := config.AllowsSingleton("n1"); got != c.want || err != nil {
			t.Errorf("%s: got %t, %v", name, got, err)
		}
	}
}
