package playbook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// This file is the step try. It changes nothing.

const (
	// sharedScript prints the password of the manual's devices.
	sharedScript = "/etc/nova-evac/ipmi-password"
	// maxConcurrent limits how many devices are asked at a time.
	maxConcurrent = 16
	// answerSeconds limits a request. It is long enough to tell a slow device from a silent one.
	answerSeconds = "60"
)

func (s *step) try(ctx context.Context, p peers) error {
	t, err := s.readSite(ctx, p, []byte(s.CIB))
	if err != nil {
		return err
	}
	t.refuseDuplicates(ctx)
	t.refuseUnfenceable()
	t.tryDevices(ctx)
	return ctx.Err()
}

func (s *site) add(p Problem) { s.Problems = append(s.Problems, p) }

// refuseDuplicates refuses a device that would switch the machine of another node, also of one outside the play.
func (s *site) refuseDuplicates(ctx context.Context) {
	type user struct{ node, device string }
	users, isCorrected := map[string][]user{}, map[string]bool{}
	for _, d := range lists.Filter(s.Devices, s.isWorking) {
		own, _ := s.ownResource(d)
		isCorrected[own.ID] = true
	}
	isNode := s.config.ConfiguredNodes()
	for _, p := range lists.Without(s.resources, func(p cib.Primitive) bool { return isCorrected[p.ID] }) {
		for _, node := range lists.Filter(p.Targets(), func(n string) bool { return isNode.Has(n) || s.isRunning(n) }) {
			for _, key := range s.switches(ctx, deviceOf(p, node)) {
				users[key] = append(users[key], user{node, "the fence device " + p.ID + " of " + node})
			}
		}
	}
	for _, d := range s.Devices {
		var sharers []user
		for _, key := range s.switches(ctx, d) {
			sharers = append(sharers, users[key]...)
			users[key] = append(users[key], user{d.Node, d.String()})
		}
		if twin, hasTwin := first(sharers, func(u user) bool { return !strings.EqualFold(u.node, d.Node) }); hasTwin {
			s.add(refusal(d.Node, "%s is also %s. The failure of one machine would have the other powered off. "+
				"Correct the address or the plug.", d, twin.device))
		}
	}
}

// switches is cib.Primitive.Switches for each address of a device. A false alarm only stops a playbook, so a device
// with an address differs from another one only by the parameters that are known to choose a machine.
func (s *site) switches(ctx context.Context, d Device) (keys []string) {
	if d.Options["ip"] == "" {
		return cib.Primitive{Type: d.Agent, Parameters: d.Options}.Switches(d.Node)
	}
	for _, address := range s.addresses(ctx, strings.ToLower(d.Options["ip"])) {
		chosen := map[string]string{"ip": address}
		for _, name := range append([]string{"switch", "port_as_ip"}, selectors...) { // switch is for chained PDUs
			chosen[name] = d.Options[name]
		}
		if !cib.IsTrue(chosen["port_as_ip"]) { // the node's name would take the place of a missing plug
			chosen["plug"] = cmp.Or(chosen["plug"], "none")
		}
		keys = append(keys, cib.Primitive{Type: d.Agent, Parameters: chosen}.Switches(d.Node)...)
	}
	return keys
}

func (s *site) isRunning(node string) bool {
	_, isInPlay := s.Machines[node]
	return isInPlay
}

func (s *site) refuseUnfenceable() {
	if slices.ContainsFunc(s.resources, func(p cib.Primitive) bool { return s.own[p.ID] == nil }) {
		return // a device of the operator's may find out itself which nodes it fences, so setup judges such a cluster
	}
	for _, node := range s.Deviceless {
		if !slices.ContainsFunc(s.resources, func(p cib.Primitive) bool { return p.HasTarget(node) }) {
			s.add(refusal(node, "no device could fence it. Set its nova_evac_bmc.").tolerable())
		}
	}
}

// usersOfSharedScript returns the devices that would get a new password through sharedScript, and are not in the
// inventory.
func (s *site) usersOfSharedScript() (users []Device) {
	for _, p := range s.resources {
		node, hasNode := first(slices.Sorted(slices.Values(p.Targets())), func(n string) bool {
			return !slices.Contains(s.Broken, n)
		})
		d := deviceOf(p, node)
		isInInventory := slices.ContainsFunc(s.Devices, func(o Device) bool { return o.Node == node && o.isBMC() })
		if s.SharedPassword != "" && hasNode && d.Options["password_script"] == sharedScript && !isInInventory {
			delete(d.Options, "password_script")
			d.Secrets["password"] = s.SharedPassword
			users = append(users, d)
		}
	}
	return users
}

// withAgents returns the devices whose agents are installed, and reports the others. A dry run has installed none.
func (s *site) withAgents(ctx context.Context, devices []Device) []Device {
	nodes := map[string][]string{}
	for _, d := range devices {
		if s.parametersOf(ctx, d.Agent); s.missing[d.Agent] {
			nodes[d.Agent] = append(nodes[d.Agent], d.Node)
		}
	}
	remedy := "install it on the controllers"
	if s.InImage {
		remedy = "run the playbook reconfigure"
	}
	agents := slices.Sorted(maps.Keys(nodes))
	s.Lacks = strings.Join(agents, ", ")
	for _, agent := range agents {
		if s.DryRun {
			s.note("The fence devices of %s were not tried: %s is not installed.", joined(nodes[agent]), agent)
		} else {
			s.add(refusal(joined(nodes[agent]), "the agent %s is missing. Correct its name, or %s.", agent, remedy))
		}
	}
	return lists.Without(devices, func(d Device) bool { return s.missing[d.Agent] })
}

func joined(nodes []string) string { return strings.Join(slices.Compact(nodes), ", ") }

func (s *site) tryDevices(ctx context.Context) {
	devices := s.withAgents(ctx, append(lists.Filter(s.Devices, s.isWorking), s.usersOfSharedScript()...))
	trials, flaws := make([]bmc.Trial, len(devices)), make([]Problem, len(devices))
	parallel.Each(devices, maxConcurrent, func(n int, d Device) { trials[n], flaws[n] = s.tryDevice(ctx, d) })
	var unproven, withLevels []string
	for n, d := range devices {
		isInInventory := d.Position > 0
		if !s.tolerates(flaws[n]) || !isInInventory {
			continue
		}
		isProven, flaw := false, Problem{}
		if d.isBMC() {
			isProven, flaw = s.prove(d, trials[n])
		}
		switch {
		case !d.isBMC():
			withLevels = append(withLevels, d.Node)
		case !isProven && flaw == Problem{}:
			unproven = append(unproven, d.Node)
		}
		if s.tolerates(flaw) {
			s.tolerates(s.disagreement(ctx, d, isProven))
		}
	}
	if len(unproven) > 0 {
		s.note("Nothing proves that the BMCs of %s belong to these machines. Run a failover drill for each.",
			joined(unproven))
	}
	if len(withLevels) > 0 {
		s.note("The further fencing levels of %s answer. Only a drill shows what they switch.", joined(withLevels))
	}
}

// tolerates reports a problem unless it is zero, and returns whether the device is worth further checks.
func (s *site) tolerates(p Problem) bool {
	if p == (Problem{}) {
		return true
	}
	s.add(p)
	return p.IsTolerable
}

// tryDevice returns a device's answers, and what they show about its ability to fence, or a zero Problem.
func (s *site) tryDevice(ctx context.Context, d Device) (bmc.Trial, Problem) {
	existing, _ := s.existing(ctx, d)
	timeout, _ := cib.Duration(cmp.Or(d.Options["pcmk_off_timeout"], existing.Parameters["pcmk_off_timeout"],
		s.config.Property("stonith-timeout")))
	timeout = cmp.Or(timeout, time.Minute) // Pacemaker's default also replaces a malformed value
	p := cib.Primitive{ID: existing.ID, Class: "stonith", Type: d.Agent, Parameters: maps.Clone(d.Options)}
	p.Parameters["pcmk_status_timeout"] = answerSeconds
	for name, secret := range d.Secrets {
		p.Parameters[name] = secret
		if strings.HasPrefix(secret, `"`) { // an agent removes a pair of quotes, but none from what a script prints
			p.Parameters[name] = `"` + secret + `"`
		}
	}
	t := s.peers.try(ctx, s.config, p, d.Node)
	if t.Err == nil && t.IsTooSlow(timeout) { // this controller may be busy
		t = s.peers.try(ctx, s.config, p, d.Node)
		t.Took -= 2 * s.startTime(ctx, d.Agent) // a trial starts the agent for its metadata, and then for the status
	}
	variable, remedy := "nova_evac_fence_levels", "its address or plug, or switch it on"
	if d.isBMC() {
		variable, remedy = "nova_evac_bmc_options", "its address, or reset the BMC"
	}
	switch {
	case errors.Is(t.Err, cluster.ErrNoStatus) && !d.isBMC(): // a further level may have a device that cuts no power
	case t.Err != nil:
		return t, refusal(d.Node, "%s does not answer with the inventory's settings: %s Check its address and password. "+
			"If it needs another parameter, set that in %s. If it is out of order, add %s to nova_evac_broken_bmcs.",
			d, d.explain(t.Err), variable, d.Node)
	case !t.IsOn && s.isRunning(d.Node):
		return t, refusal(d.Node, "%s reports the power as off, but %s is running. Its fencing would succeed without "+
			"cutting any power, and instances could run twice. Correct %s.", d, d.Node, remedy)
	case t.IsTooSlow(timeout):
		return t, refusal(d.Node, "%s takes %.0f s to answer, which is too slow for a fencing in %.0f s. In %s, raise "+
			"pcmk_off_timeout, or for IPMI set cipher (often 3 or 17).", d, t.Took.Seconds(), timeout.Seconds(),
			variable).tolerable()
	}
	return t, Problem{}
}

// explain returns sentences about the failure of a trial, without the device's secrets.
func (d Device) explain(err error) string {
	text := err.Error()
	for _, secret := range append(slices.Collect(maps.Values(d.Secrets)), d.Options["hexadecimal_kg"]) {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "***")
		}
	}
	text += "."
	for _, name := range d.omitted {
		text += fmt.Sprintf(" %s is false, so the agent has run without it.", name)
	}
	return text
}

// prove judges the system that a BMC's agent would switch. A UUID that matches no machine proves nothing: some vendors'
// BMCs have UUIDs of their own.
func (s *site) prove(d Device, t bmc.Trial) (isProven bool, flaw Problem) {
	others := map[string][]bmc.UUID{}
	for node, text := range s.Machines {
		id, _ := bmc.ParseUUID(text) // not every firmware has one
		others[node] = []bmc.UUID{id}
	}
	own := others[d.Node][0]
	delete(others, d.Node)
	system, right := t.Choice(own)
	identity, holders := bmc.Identify(system.UUID, own, others)
	switch {
	case right != "":
		flaw = refusal(d.Node, "%s has several systems, and its agent would switch %s. Set systems_uri to %s in "+
			"nova_evac_bmc_options.", d, system.URI, right)
		flaw.IsTolerable = system.LacksSwitch
	case identity == bmc.OtherNode:
		flaw = refusal(d.Node, "%s belongs to %s, which the failure of %s would have powered off. Correct its address.",
			d, holders[0], d.Node)
	case system.LacksSwitch:
		flaw = refusal(d.Node, "%s offers no way to switch %s, which its agent would choose. Set systems_uri in "+
			"nova_evac_bmc_options, or use another agent.", d, system.URI).tolerable()
	default:
		isProven = identity == bmc.OwnMachine
	}
	return isProven, flaw
}

// disagreement refuses a device for which the cluster has one that switches something else, unless that may be
// corrected.
func (s *site) disagreement(ctx context.Context, d Device, isProven bool) Problem {
	differs := func(p cib.Primitive, remedy string) Problem {
		target, options := p.Type, deviceOf(p, d.Node).Options
		for _, name := range append([]string{"ip"}, selectors...) {
			if options[name] != "" {
				target += " " + name + "=" + options[name]
			}
		}
		return refusal(d.Node, "The fence device %s (%s) is not %s. %s", p.ID, target, d, remedy)
	}
	isSame := func(p cib.Primitive) bool { return s.hasSameTarget(ctx, p, d) }
	alike := lists.Filter(s.foreign(d.Node), func(p cib.Primitive) bool {
		return d.isBMC() && p.Type == d.Agent && len(p.Targets()) == 1 && p.HasTarget(d.Node)
	})
	own, isOwn := s.ownResource(d)
	switch {
	case !isOwn && len(alike) > 0 && !slices.ContainsFunc(alike, isSame):
		return differs(alike[0], "The collection has not created it: correct the device or the inventory.")
	case !isOwn, isSame(own):
	case s.hasRecord(d.Node):
		return differs(own, "That host is being recovered, so run the playbook again afterwards.")
	case !isProven && !slices.Contains(s.Confirmed, d.Node):
		return differs(own, "If the inventory is right, run the playbook again with --extra-vars "+
			"nova_evac_correct_fencing="+d.Node)
	}
	return Problem{}
}
