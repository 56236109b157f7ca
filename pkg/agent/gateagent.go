package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker"
	"github.com/nova-evac/nova-evac/pkg/safefile"
)

// Attribute is the node attribute that the agent sets to open or closed. A location rule keeps
// nova-compute off every node on which it is not open. A node that was fenced does not have it.
const Attribute = "nova-evac-gate"

// GateAgent is the OCF resource agent nova-evac-gate, for clusters that start nova-compute
// themselves. None of its actions waits: that would hold up the transition of the whole
// cluster. Instead each monitor looks, as ocf:pacemaker:ping does.
type GateAgent struct {
	// Look is Gate.Look.
	Look func(ctx context.Context, host string) (held string, err error)
	// Given are the parameters of the call: see Given.
	Given map[string]string
	// Update sets the node attribute of this node; an empty value deletes it.
	Update func(ctx context.Context, value string) error
	// Attest is as in Gate.
	Attest func(ctx context.Context, holds bool) error

	Stdout, Stderr io.Writer
}

// actionTime bounds one action.
const actionTime = 15 * time.Second

func (a *GateAgent) Run(ctx context.Context, args []string) int {
	ctx, cancel := context.WithTimeout(ctx, actionTime)
	defer cancel()
	action := ""
	if len(args) > 0 {
		action = args[0]
	}
	return exitCode(a.do(ctx, action), a.Stderr)
}

func (a *GateAgent) do(ctx context.Context, action string) error {
	switch action {
	case "meta-data", "metadata":
		fmt.Fprint(a.Stdout, agents.Gate.Metadata())
		return nil
	case "start":
		if err := safefile.MakeOwned(filepath.Dir(a.mark())); err != nil {
			return failed(ErrPerm, "state_dir: %w", err)
		}
		mark, err := safefile.OpenAppend(a.mark(), 0o600)
		if err != nil {
			return failed(ErrPerm, "%w", err)
		}
		mark.Close()
		return a.look(ctx, "closed")
	case "monitor", "status":
		if _, err := os.Stat(a.mark()); errors.Is(err, os.ErrNotExist) {
			return failed(NotRunning, "") // this is how a probe finds it, and nothing is wrong
		}
		return a.look(ctx, "")
	case "stop":
		if err := a.Update(ctx, ""); err != nil {
			return err
		}
		if err := os.Remove(a.mark()); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	case "validate-all":
		return nil
	}
	return failed(Unimplemented, "unknown action %q: this agent supports start, stop, monitor, "+
		"validate-all and meta-data", action)
}

// look sets the attribute. If neither the records nor Nova can be asked,
// look sets it to unknown, or leaves it as it is if unknown is empty.
func (a *GateAgent) look(ctx context.Context, unknown string) error {
	host := a.Given["host"]
	if host == "" {
		host, _ = os.Hostname() // nova-compute calls itself so by default
	}
	value := "open"
	held, err := a.Look(ctx, host)
	switch {
	case err != nil:
		fmt.Fprintf(a.Stderr, "WARNING: %v\n", err)
		value = unknown
	case held != "":
		fmt.Fprintf(a.Stderr, "INFO: closed: %s\n", held)
		value = "closed"
	}
	if err == nil {
		if err := a.Attest(ctx, value == "closed"); err != nil {
			fmt.Fprintf(a.Stderr, "WARNING: %v\n", err)
		}
	}
	if value == "" {
		return nil
	}
	return a.Update(ctx, value)
}

func (a *GateAgent) mark() string {
	return filepath.Join(cmp.Or(a.Given["state_dir"], config.Default("state_dir")), "gate.active")
}

// UpdateAttribute sets or deletes the attribute of this node through Pacemaker. It uses
// crm_attribute, which tells the cluster if the node is a remote one. attrd_updater
// does not, and on Pacemaker 3.0.0 a remote node's value is then not written.
func UpdateAttribute(ctx context.Context, value string) error {
	args := []string{"--lifetime", "reboot", "--name", Attribute, "--delete"}
	if value != "" {
		args = []string{"--lifetime", "reboot", "--name", Attribute, "--update", value}
	}
	if _, _, err := pacemaker.Run(ctx, 0, "crm_attribute", args...); err != nil {
		return fmt.Errorf("set the node attribute %s: %w", Attribute, err)
	}
	return nil
}
