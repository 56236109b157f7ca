package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/check"
	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker"
	"github.com/nova-evac/nova-evac/pkg/safefile"
	"github.com/nova-evac/nova-evac/pkg/setup"
)

// undoDir is where the patches that undo a setup are kept.
const undoDir = "/var/lib/nova-evac"

// forPatch is the value of --for that prints a patch of the CIB instead of commands.
const forPatch = "patch"

func setupCommand() *cli.Command {
	return &cli.Command{
		Name:  "setup",
		Usage: "configure this cluster for nova-evac, or print what it needs",
		Description: "" +
			"Reads the cluster's configuration and Nova's hosts, and prints what the cluster needs, and why: commands of\n" +
			"crmsh or pcs, or a patch of the CIB. It changes nothing without --apply, and names what you have to decide.\n" +
			"Exit codes: 0 done, or nothing to do; 1 you have something to do; 2 misuse; 3 with --diff, something is\n" +
			"missing; 4 Nova does not answer; 5 the CIB does not answer, or somebody changed it meanwhile.",
		Flags: append(parameterFlags(config.Login, "domain"),
			&cli.StringFlag{
				Name:  "for",
				Usage: "write for this `TOOL`: crmsh, pcs or patch (default: the one that is installed)",
			},
			&cli.BoolFlag{Name: "diff", Usage: "print only what is missing", DisableDefaultText: true},
			&cli.BoolFlag{Name: "apply", Usage: "configure the cluster: check, show, ask, write", DisableDefaultText: true},
			&cli.StringFlag{Name: "undo", Usage: "undo what --apply has done; it has named this `FILE`"},
			&cli.StringFlag{
				Name:  "save",
				Usage: "the `FILE` in which --apply saves how to undo it (default: one in " + undoDir + ")",
			},
			&cli.BoolFlag{
				Name: "patience",
				Usage: "have hosts that fall silent together asked for 90 s before their power is cut, " +
					"as a switch may be rebooting",
				DisableDefaultText: true,
			},
			&cli.StringSliceFlag{
				Name:  "host-map",
				Usage: "`NODE=HOST`: Nova's name of a node; NODE= where it is no compute host",
			},
			yesFlag),
		Action: func(c *cli.Context) error {
			if err := checkSetup(c); err != nil {
				return err
			}
			dir, err := os.MkdirTemp("", "nova-evac-setup-") // 0700: a CIB may hold passwords
			if err != nil {
				return err
			}
			defer os.RemoveAll(dir)
			s := clusterSetup{c, c.Context, dir}
			if c.IsSet("undo") {
				return s.undo(c.String("undo"))
			}
			text, err := readCIB(c.Context)
			if err != nil {
				return err
			}
			in, err := s.input(text)
			if err != nil {
				return err
			}
			plan := setup.New(in)
			made, err := s.prepare(text, in, &plan)
			for _, text := range plan.Notes {
				s.note("%s", text)
			}
			for _, p := range plan.Problems {
				fmt.Fprintf(c.App.ErrWriter, "nova-evac: you have to do this: %s\n", p.Text)
			}
			if err != nil {
				return err
			}
			if plan.Blocked() {
				return refused("nothing was set up: solve the problems above first")
			}
			switch missing := plan.Missing(); {
			case len(missing) == 0 && (c.Bool("apply") || c.Bool("diff")):
				if len(plan.Problems) == 0 {
					fmt.Fprintln(c.App.Writer, "nothing to do")
				}
			case c.Bool("apply"):
				err = s.apply(made, in, plan)
			case c.Bool("diff"):
				if err = s.print(text, missing); err == nil && len(plan.Problems) == 0 {
					return &exit{code: exitNotYet}
				}
			default:
				err = s.print(text, plan.Steps)
			}
			if err == nil && len(plan.Problems) > 0 {
				err = refused("something is left for you to do, as named above; then run this again")
			}
			return err
		},
	}
}

// checkSetup refuses options that do not go together.
func checkSetup(c *cli.Context) error {
	tool := c.String("for")
	switch {
	case c.Args().Present():
		return misuse("setup: %q: it takes options only; it is for all compute hosts of the cluster", c.Args().First())
	case c.IsSet("for") && !slices.Contains([]string{string(setup.Crmsh), string(setup.Pcs), forPatch}, tool):
		return misuse("setup: --for %s: it can be crmsh, pcs or patch", tool)
	case c.Bool("apply") && (c.IsSet("for") || c.Bool("diff")):
		return misuse("setup: --apply writes to the cluster and prints nothing for a tool: leave out --for and --diff")
	case c.IsSet("undo") && (c.Bool("apply") || c.Bool("diff") || c.IsSet("for")):
		return misuse("setup: --undo stands alone: leave out --apply, --diff and --for")
	case c.IsSet("save") && !c.Bool("apply"):
		return misuse("setup: --save is for --apply")
	}
	return nil
}

// readCIB returns the whole CIB. Do not print it: it may hold passwords.
func readCIB(ctx context.Context) ([]byte, error) {
	out, _, err := pacemaker.Run(ctx, 0, "cibadmin", "--query")
	if err != nil {
		return nil, fmt.Errorf("%w: read its configuration: %w", cluster.ErrUnavailable, err)
	}
	return out, nil
}

// clusterConfig parses a CIB, and asks its fence agents which actions they offer.
func clusterConfig(ctx context.Context, text []byte) (cibconfig.Config, error) {
	c, err := cibconfig.Parse(text)
	if err != nil {
		return c, err
	}
	var types []string
	for _, p := range c.Primitives {
		if p.Fences() {
			types = append(types, p.Type)
		}
	}
	c.FenceActions = cluster.Pacemaker{}.FenceActions(ctx, types)
	return c, nil
}

// clusterSetup is one run of setup. dir is for the files that Pacemaker's tools read.
type clusterSetup struct {
	*cli.Context
	ctx context.Context
	dir string
}

// file writes a file for a tool, and gives its path.
func (s clusterSetup) file(name, text string) (string, error) {
	path := filepath.Join(s.dir, name)
	return path, os.WriteFile(path, []byte(text), 0o600)
}

// input gathers the facts for a plan.
func (s clusterSetup) input(text []byte) (setup.Input, error) {
	in := setup.Input{Patience: s.Bool("patience")}
	var err error
	if in.Cluster, err = clusterConfig(s.ctx, text); err != nil {
		return in, err
	}
	if in.HostMap, err = hostMapFlag(s.StringSlice("host-map")); err != nil {
		return in, err
	}
	cfg, err := load(s.Context)
	if err != nil {
		return in, err
	}
	client, err := connect(cfg, "shell")
	if err != nil {
		return in, err
	}
	if in.Services, err = client.Services(s.ctx); err != nil {
		return in, fmt.Errorf("%w -> %s", err, check.Advice(err))
	}
	hypervisors, err := client.Hypervisors(s.ctx)
	if err != nil {
		s.note("Nova did not say which hosts are for Ironic, whose machines are not evacuated (%v). "+
			"Name them with --host-map NODE=", err)
	}
	in.Services = nova.WithoutIronic(in.Services, hypervisors)
	in.Domain = cfg.Supervisor.Domain
	var named []config.Named
	named, in.Lacking = config.ForAgents(sources(s.Context))
	if in.Lacking == nil && cfg.Cloud != "" {
		if _, _, err := config.Load(config.Sources{Given: map[string]string{"cloud": cfg.Cloud}}); err != nil {
			in.Lacking = fmt.Errorf("the agents read credentials from /etc/openstack only: "+
				"copy clouds.yaml there on every controller: %w", err)
		}
	}
	for _, p := range named {
		in.Parameters = append(in.Parameters, setup.Pair(p))
	}
	return in, nil
}

func hostMapFlag(values []string) (map[string]string, error) {
	hosts := map[string]string{}
	for _, value := range values {
		node, host, ok := strings.Cut(value, "=")
		if _, twice := hosts[node]; !ok || node == "" || twice {
			return nil, misuse("setup: --host-map %s: give NODE=HOST, each node once", value)
		}
		hosts[node] = host
	}
	return hosts, nil
}

func (s clusterSetup) note(format string, args ...any) {
	fmt.Fprintf(s.App.ErrWriter, "nova-evac: note: "+format+"\n", args...)
}

func (s clusterSetup) print(text []byte, steps []setup.Step) error {
	tool := cmp.Or(s.String("for"), installedTool())
	if tool != forPatch {
		_, err := io.WriteString(s.App.Writer, setup.Script(setup.Tool(tool), steps))
		return err
	}
	patch, err := setup.NewPatch(text, setup.Proposal{Steps: steps}.Missing())
	if err != nil {
		return err
	}
	_, err = io.WriteString(s.App.Writer, patch.Text())
	return err
}

// installedTool returns the value of --for that fits this machine: crmsh or pcs if it is installed, else a patch.
func installedTool() string {
	if _, err := exec.LookPath("crm"); err == nil {
		return string(setup.Crmsh)
	}
	if _, err := exec.LookPath("pcs"); err == nil {
		return string(setup.Pcs)
	}
	return forPatch
}

// prepared is the patch that makes the missing steps, and the cluster's configuration after it.
type prepared struct {
	patch   setup.Patch
	cluster cibconfig.Config
}

// prepare makes the patch of the missing steps, and has Pacemaker simulate the death of hosts with it. That may add
// problems to the plan. If Pacemaker cannot check the configuration, --apply writes nothing.
func (s clusterSetup) prepare(text []byte, in setup.Input, plan *setup.Proposal) (made prepared, err error) {
	if plan.Blocked() {
		return made, nil
	}
	made, text, err = s.patched(text, in, plan.Missing())
	var fault *exit
	switch {
	case err == nil:
		err = s.simulate(text, made.cluster, plan)
	case errors.As(err, &fault), s.Bool("apply") && len(plan.Missing()) > 0:
		return made, fmt.Errorf("nothing was written: %w", err)
	}
	if err != nil && s.ctx.Err() == nil {
		plan.Notes = append(plan.Notes, fmt.Sprintf("Pacemaker has not tested what it would do with a dead host: %v", err))
		err = nil
	}
	return made, err
}

// patched makes the patch of steps, and returns the CIB after it.
func (s clusterSetup) patched(
	text []byte, in setup.Input, steps []setup.Step,
) (made prepared, after []byte, err error) {
	if made.patch, err = setup.NewPatch(text, steps); err != nil {
		return made, nil, err
	}
	if !made.patch.Empty() {
		if text, err = s.try(text, made.patch); err != nil {
			return made, nil, err
		}
	}
	made.cluster, err = cibconfig.Parse(text)
	made.cluster.FenceActions = in.Cluster.FenceActions
	return made, text, err
}

// simulate has Pacemaker show what it would do with a CIB when a host dies.
func (s clusterSetup) simulate(text []byte, config cibconfig.Config, plan *setup.Proposal) error {
	var remotes []string
	for _, r := range config.Remotes() {
		remotes = append(remotes, r.Name)
	}
	text, err := setup.ForSimulation(text, remotes)
	if err != nil {
		return err
	}
	cib, err := s.file("cib.xml", string(text))
	if err != nil {
		return err
	}
	up, then := filepath.Join(s.dir, "up.xml"), filepath.Join(s.dir, "then.xml")
	return plan.Try(config, func(events ...string) (cluster.Simulation, error) {
		if len(events) > 0 {
			return cluster.Pacemaker{}.Simulate(s.ctx, up, then, events...)
		}
		for _, name := range config.Members() {
			events = append(events, "--node-up="+name)
		}
		return cluster.Pacemaker{}.Simulate(s.ctx, cib, up, events...)
	})
}

// apply checks the missing steps, shows them, asks, and writes them.
func (s clusterSetup) apply(made prepared, in setup.Input, plan setup.Proposal) error {
	missing := plan.Missing()
	if err := s.findAgents(missing); err != nil {
		return err
	}
	in.Cluster = made.cluster
	if left := setup.New(in).Missing(); len(left) > 0 {
		return fmt.Errorf("nothing was written: with its own patch the cluster would still lack %s; "+
			"'nova-evac setup --diff' prints what to do by hand", left[0].Change.What())
	}
	fmt.Fprint(s.App.Writer, setup.Changes(missing))
	if err := confirm(s.Context); err != nil {
		return err
	}
	file := s.String("save")
	if file == "" {
		if err := os.MkdirAll(undoDir, 0o700); err != nil {
			return fmt.Errorf("make a directory for the file that undoes the setup: %w; name another file with --save", err)
		}
		file = filepath.Join(undoDir, "undo-setup-"+time.Now().UTC().Format("20060102T150405Z")+".xml")
	}
	if err := safefile.WriteNew(file, []byte(made.patch.UndoText())); err != nil {
		return fmt.Errorf("nothing was written: save how to undo the setup: %w", err)
	}
	if err := s.write(made.patch); errors.Is(err, cib.ErrConflict) {
		_ = os.Remove(file) // there is nothing to undo
		return err
	} else if err != nil {
		return fmt.Errorf("%w; if it was written all the same, 'nova-evac setup --undo %s' undoes it", err, file)
	}
	err := s.settle(plan)
	fmt.Fprintf(s.App.Writer, "done; 'nova-evac setup --undo %s' undoes it\n", file)
	return err
}

// settleTime is how long Pacemaker may take to start what was set up.
const settleTime = time.Minute

// settle waits until Pacemaker has started what was set up.
func (s clusterSetup) settle(plan setup.Proposal) error {
	if os.Getenv("CIB_file") != "" {
		return nil // nothing runs in a file
	}
	fmt.Fprintln(s.App.Writer, "written; waiting for the resources to start")
	// An error does not prove that a resource failed: something else may keep the cluster busy.
	_, _, _ = pacemaker.Run(s.ctx, settleTime+pacemaker.Timeout,
		"crm_resource", "--wait", fmt.Sprintf("--timeout=%.0fs", settleTime.Seconds()))
	view, resources, err := cluster.Pacemaker{}.Snapshot(s.ctx)
	if err != nil {
		return err
	}
	if lacking := plan.NotRunning(view, resources); len(lacking) > 0 {
		return refused("not started by Pacemaker: %s. 'crm_mon -1rf' shows why. "+
			"Correct that, then run 'crm_resource --cleanup'", strings.Join(lacking, ", "))
	}
	return nil
}

// findAgents fails if Pacemaker does not find an agent of a new resource on this controller. If the hook was missing,
// its fencing levels would fail, and no host would be fenced any more.
func (s clusterSetup) findAgents(steps []setup.Step) error {
	for _, agent := range setup.NewAgents(steps) {
		if _, _, err := pacemaker.Run(s.ctx, 0, "crm_resource", "--show-metadata", agent); err != nil {
			return fmt.Errorf("nothing was written: Pacemaker does not find the agent %s here: "+
				"install it on every controller, as README.md has it, then run this again: %w", agent, err)
		}
	}
	return nil
}

func (s clusterSetup) undo(file string) error {
	undo, err := safefile.ReadOurs(file)
	if err != nil {
		return misuse("setup: --undo %s: %w", file, err)
	}
	text, err := readCIB(s.ctx)
	if err != nil {
		return err
	}
	records, err := cib.Pacemaker{}.Query(s.ctx)
	if err != nil {
		return err
	}
	if len(records) > 0 {
		return refused("host %s is still being evacuated, and without nova-evac it would never be "+
			"finished. Wait until 'nova-evac status' lists no host, or run 'nova-evac admit' or 'nova-evac forget'",
			records[0].Host)
	}
	patch, err := setup.Undo(undo, text)
	if errors.Is(err, setup.ErrChanged) {
		return refused("%s: %w. If a later setup has done that, undo that one first. "+
			"Else restore what was there, or remove that change from the file", file, err)
	}
	if err != nil {
		return misuse("setup: --undo %s: %w", file, err)
	}
	if _, err := s.try(text, patch); err != nil {
		return fmt.Errorf("nothing was written: %w", err)
	}
	for _, line := range patch.What() {
		fmt.Fprintln(s.App.Writer, line)
	}
	if err := confirm(s.Context); err != nil {
		return err
	}
	if err := s.write(patch); err != nil {
		return err
	}
	fmt.Fprintln(s.App.Writer, "undone")
	return nil
}

// try applies a patch to a copy of the CIB, has Pacemaker check that copy, and returns it.
func (s clusterSetup) try(text []byte, patch setup.Patch) ([]byte, error) {
	before, err := s.file("before.xml", string(text))
	if err != nil {
		return nil, err
	}
	diff, err := s.file("patch.xml", patch.Text())
	if err != nil {
		return nil, err
	}
	patched, _, err := pacemaker.Run(s.ctx, 0, "crm_diff", "--original", before, "--patch", diff)
	if err == nil && len(bytes.TrimSpace(patched)) == 0 {
		err = errors.New("crm_diff printed nothing")
	}
	if err != nil {
		return nil, fmt.Errorf("try the patch: %w", err)
	}
	was, err := s.verify(text)
	if err != nil {
		return nil, err
	}
	is, err := s.verify(patched)
	if err != nil {
		return nil, err
	}
	for _, finding := range is {
		if !slices.Contains(was, finding) {
			return nil, refused("the configuration would be wrong, as Pacemaker says: %s", finding)
		}
	}
	if len(was) > 0 && (s.Bool("apply") || s.IsSet("undo")) {
		s.note("Pacemaker already reports a fault in today's configuration (crm_verify -VV --live-check): %s", was[0])
	}
	return patched, nil
}

// verify returns the faults that Pacemaker finds in a CIB's configuration.
func (s clusterSetup) verify(text []byte) ([]string, error) {
	text, err := setup.ForVerification(text)
	if err != nil {
		return nil, err
	}
	file, err := s.file("verify.xml", string(text))
	if err != nil {
		return nil, err
	}
	findings, err := pacemaker.Verify(s.ctx, file)
	if err != nil {
		return nil, fmt.Errorf("check the configuration: %w", err)
	}
	return findings, nil
}

// writeTries bounds how often write makes the patch anew because the cluster's status has changed since the last
// read. Each try takes a tenth of a second.
const writeTries = 20

// write applies a patch to the cluster. It refuses if somebody has changed the
// configuration since the patch was made.
func (s clusterSetup) write(patch setup.Patch) error {
	for range writeTries {
		text, err := readCIB(s.ctx)
		if err != nil {
			return err
		}
		if patch, err = patch.For(text); errors.Is(err, setup.ErrChanged) {
			return fmt.Errorf("%w: somebody changed the cluster's configuration meanwhile, and nothing was written: "+
				"run this again", cib.ErrConflict)
		} else if err != nil {
			return err
		}
		file, err := s.file("patch.xml", patch.Text())
		if err != nil {
			return err
		}
		_, code, err := pacemaker.Run(s.ctx, 0, "cibadmin", "--patch", "--xml-file", file)
		switch {
		case err == nil:
			return nil
		case code != pacemaker.ExitOld:
			return fmt.Errorf("%w: write its configuration: %w", cluster.ErrUnavailable, err)
		}
	}
	return fmt.Errorf("%w: the cluster's status changes all the time, and nothing was written: "+
		"run this again when it is calm", cib.ErrConflict)
}
