package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/setup"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
)

const addHostFlag = "add-host"

// unknownUUID is the value of --uuid that does without the proof.
const unknownUUID = "unknown"

func addHostFlags() []cli.Flag {
	const with = "with --" + addHostFlag + ": "
	return []cli.Flag{
		&cli.StringFlag{Name: addHostFlag,
			Usage: "add the compute host `NODE` as a remote node with a fence device, and protect it"},
		&cli.StringFlag{Name: "address", Usage: with + "the host's `ADDRESS`, with a port if that is not 3121"},
		&cli.StringFlag{Name: "uuid", Usage: with + "the `UUID` in the host's /sys/class/dmi/id/product_uuid, which " +
			"its BMC must report; or " + unknownUUID + " (default: ask the host's instance monitor)"},
		&cli.StringFlag{Name: "bmc", Usage: with + "the `ADDRESS` of the host's BMC"},
		&cli.StringFlag{Name: "bmc-username", Usage: with + "the `USER` on that BMC"},
		&cli.StringFlag{Name: "bmc-password-script", Value: "/etc/nova-evac/ipmi-password",
			Usage: with + "the `PROGRAM` on every controller that prints that user's password"},
		&cli.StringFlag{Name: "bmc-agent", Value: "fence_ipmilan", Usage: with + "the fence `AGENT`"},
		&cli.GenericFlag{Name: "bmc-option", Value: new(arguments),
			Usage: with + "another parameter of that agent, as `NAME=VALUE`. May be repeated"},
	}
}

var (
	agentName  = regexp.MustCompile(`^fence_\w+$`)
	optionName = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)
	// secretOption matches the parameters whose values the CIB and the list of processes must not show.
	secretOption = regexp.MustCompile(`pass|secret|token|community|hexadecimal_kg`)
	// reservedOption matches the parameters that other flags give, and those that choose the action or the node.
	reservedOption = regexp.MustCompile(`^(ip|username|action|option|nodename|port_as_ip|pcmk_host_.*)$`)
)

// bmcOptions returns the parameters that --bmc-option gives. No error quotes a value, which may be a secret.
func bmcOptions(c *cli.Context) (map[string]string, error) {
	options := map[string]string{}
	for _, argument := range *c.Generic("bmc-option").(*arguments) {
		name, value, _ := strings.Cut(argument, "=")
		switch name = bmc.PresentName(name); {
		case !optionName.MatchString(name), value == "":
			return nil, misuse("setup: --bmc-option: expected NAME=VALUE")
		case secretOption.MatchString(name):
			return nil, misuse("setup: --bmc-option %s: a secret must come from --bmc-password-script", name)
		case reservedOption.MatchString(name):
			return nil, misuse("setup: --bmc-option %s: that parameter cannot be set in this way", name)
		}
		options[name] = value
	}
	return options, nil
}

// newHost returns the host that the flags describe, and the UUID of its machine if they give that.
func newHost(c *cli.Context) (h setup.NewHost, uuid bmc.UUID, err error) {
	h = setup.NewHost{Node: c.String(addHostFlag), Server: c.String("address"), Agent: c.String("bmc-agent")}
	if h.BMC, err = bmcOptions(c); err != nil {
		return h, uuid, err
	}
	for _, name := range []string{"address", "bmc", "bmc-username"} {
		if c.String(name) == "" {
			return h, uuid, misuse("setup: --%s requires --%s", addHostFlag, name)
		}
	}
	if server, port, err := net.SplitHostPort(h.Server); err == nil {
		h.Server, h.Port = server, port
	}
	script := c.String("bmc-password-script")
	h.BMC["ip"], h.BMC["username"], h.BMC["password_script"] = c.String("bmc"), c.String("bmc-username"), script
	if h.Agent == "fence_ipmilan" {
		h.BMC["lanplus"] = cmp.Or(h.BMC["lanplus"], "1")
	}
	_, portErr := strconv.ParseUint(cmp.Or(h.Port, "0"), 10, 16)
	switch {
	case !setup.IsValidName(h.Node):
		return h, uuid, misuse("setup: --%s %q: expected a host name that begins with a letter", addHostFlag, h.Node)
	case h.Server == "", portErr != nil:
		return h, uuid, misuse("setup: --address %s: expected HOST or HOST:PORT", c.String("address"))
	case !agentName.MatchString(h.Agent):
		return h, uuid, misuse("setup: --bmc-agent %s: expected a fence agent, such as fence_redfish", h.Agent)
	case !filepath.IsAbs(script), strings.ContainsAny(script, " \t"): // an argument could be the password
		return h, uuid, misuse("setup: --bmc-password-script: expected an absolute path, without arguments")
	case !c.IsSet("uuid"), c.String("uuid") == unknownUUID:
		return h, uuid, nil
	}
	if uuid, err = bmc.ParseUUID(c.String("uuid")); err != nil {
		return h, uuid, misuse("setup: --uuid %s: %w, or %s", c.String("uuid"), err, unknownUUID)
	}
	return h, uuid, nil
}

// addHost tries a new host and its BMC, shows the changes, asks for confirmation, and writes them.
func (s *clusterSetup) addHost(assigned config.Assignments) error {
	h, uuid, err := newHost(s.Context)
	if err != nil {
		return err
	}
	if h.BMC, err = setup.CheckedOptions(s.ctx, h.Agent, h.BMC); err != nil {
		return misuse("setup: %w", err)
	}
	state, err := setup.ReadState(s.ctx)
	if err != nil {
		return err
	}
	in, err := s.input(state.CIB, assigned)
	if err != nil {
		return err
	}
	in.NewHost = &h
	plan := setup.New(in)
	s.applier.Writing = true // also a dry run needs the resulting configuration, for the trial
	prepared, err := s.applier.Prepare(s.ctx, state.CIB, in, &plan)
	if err == nil && !plan.Blocked() {
		source := setup.UUIDFromMonitor(h, connections{}.connectMonitors) // a remote node's address needs no Nova
		if s.IsSet("uuid") {
			source = func(context.Context) (bmc.UUID, error) { return uuid, nil }
		}
		prepared.TryNewHost(s.ctx, state, h, source, &plan)
	}
	s.result.addPlan(plan)
	if err != nil || plan.Blocked() {
		return s.refuse(plan, err)
	}
	if len(plan.Missing()) == 0 {
		return cmp.Or(s.print(state.CIB, plan), setup.CheckDevice(s.ctx, h.DeviceID()))
	}
	if err := s.showVerified(prepared, in, plan); err != nil {
		return err
	}
	if err := s.approve(); err != nil {
		return err
	}
	s.result.Changed = true
	if err := s.applier.AddHost(s.ctx, in, prepared); err != nil {
		return err
	}
	if setup.IsLive() {
		if err := cmp.Or(plan.WaitUntilStarted(s.ctx), setup.CheckDevice(s.ctx, h.DeviceID())); err != nil {
			return err
		}
	}
	fmt.Fprintf(s.out, "done: %s is a remote node, and is evacuated if it fails\n", h.Node)
	if service := setup.FindService(in.Cluster, in.Services, in.Domain, h.Node).Service; service.DisabledByOperator() {
		s.note("%s is disabled in Nova. To enable it: openstack compute service set --enable %[1]s nova-compute",
			service.Host)
	}
	if len(plan.Problems) > 0 {
		return refused("fix the problems above, then run 'nova-evac setup --apply'")
	}
	s.next("in five minutes, when the host's gate has announced itself, run 'nova-evac check'")
	return nil
}
