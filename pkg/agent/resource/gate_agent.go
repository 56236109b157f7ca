package resource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/agent/gate"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// GateAttribute is the node attribute that GateAgent sets to open or closed. A location rule keeps nova-compute off
// every node where it is not open. A fenced node loses the attribute.
const GateAttribute = "nova-evac-gate"

// GateAgent is the OCF resource agent nova-evac-gate, for clusters that start nova-compute themselves. None of its
// actions waits, because that would delay the transition of the whole cluster. Instead, each monitor action polls once,
// as in ocf:pacemaker:ping.
type GateAgent struct {
	// Check is gate.Gate.Check for the given host.
	Check func(ctx context.Context, host string) (reason string, err error)
	// Parameters are the action's parameters, as ParametersFromEnv returns them.
	Parameters map[string]string
	// Update sets GateAttribute on this node. An empty value deletes it.
	Update func(ctx context.Context, value string) error
	// Attest is the same as gate.Gate.Attest.
	Attest func(ctx context.Context, holds bool) error

	Stdout, Stderr io.Writer
}

// gateActionTimeout bounds one action.
const gateActionTimeout = 15 * time.Second

// Run performs one action and returns its exit code.
func (a *GateAgent) Run(ctx context.Context, args []string) int {
	ctx, cancel := context.WithTimeout(ctx, gateActionTimeout)
	defer cancel()
	action := ""
	if len(args) > 0 {
		action = args[0]
	}
	return exitCode(a.dispatch(ctx, action), a.Stderr)
}

func (a *GateAgent) dispatch(ctx context.Context, action string) error {
	switch action {
	case "meta-data", "metadata":
		fmt.Fprint(a.Stdout, ocf.Gate.Metadata())
		return nil
	case "start":
		if err := safefile.MakeOwned(filepath.Dir(a.stateFile())); err != nil {
			return failed(ErrPerm, "state_dir: %w", err)
		}
		file, err := safefile.OpenAppend(a.stateFile(), 0o600)
		if err != nil {
			return failed(ErrPerm, "%w", err)
		}
		file.Close()
		return a.refresh(ctx, "closed")
	case "monitor", "status":
		if _, err := os.Stat(a.stateFile()); errors.Is(err, os.ErrNotExist) {
			return failed(NotRunning, "") // the normal result of a probe, so there is no exit reason
		}
		return a.refresh(ctx, "")
	case "stop":
		if err := a.Update(ctx, ""); err != nil {
			return err
		}
		if err := os.Remove(a.stateFile()); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	case "validate-all":
		return nil
	}
	return failed(Unimplemented, "unknown action %q: this agent supports start, stop, monitor, "+
		"validate-all and meta-data", action)
}

// refresh sets the attribute to the gate's state. If neither the records nor Nova can be queried, it sets the attribute
// to fallback, or leaves it unchanged if fallback is empty.
func (a *GateAgent) refresh(ctx context.Context, fallback string) error {
	host := a.Parameters["host"]
	if host == "" {
		host, _ = os.Hostname() // nova-compute's default name
	}
	value := "open"
	reason, err := a.Check(ctx, host)
	switch {
	case err != nil:
		fmt.Fprintf(a.Stderr, "WARNING: %v\n", err)
		value = fallback
	case reason != "":
		fmt.Fprintf(a.Stderr, "INFO: closed: %s\n", reason)
		value = "closed"
	}
	if err == nil {
		stamp := gate.NewStamp(filepath.Dir(a.stateFile()), host)
		if err := stamp.Attest(ctx, a.Attest, value == "closed"); err != nil {
			fmt.Fprintf(a.Stderr, "WARNING: %v\n", err)
		}
	}
	if value == "" {
		return nil
	}
	return a.Update(ctx, value)
}

// stateFile returns the path of the file that exists while the resource is started.
func (a *GateAgent) stateFile() string {
	return filepath.Join(cmp.Or(a.Parameters["state_dir"], config.Default("state_dir")), "gate.active")
}

// UpdateGateAttribute sets GateAttribute on this node, or deletes it if value is empty. It uses crm_attribute, which
// informs the cluster when the node is a remote one. attrd_updater does not, and Pacemaker 3.0.0 then fails to write a
// remote node's value.
func UpdateGateAttribute(ctx context.Context, value string) error {
	args := []string{"--lifetime", "reboot", "--name", GateAttribute, "--delete"}
	if value != "" {
		args = []string{"--lifetime", "reboot", "--name", GateAttribute, "--update", value}
	}
	if _, _, err := tools.Run(ctx, 0, "crm_attribute", args...); err != nil {
		return fmt.Errorf("set the node attribute %s: %w", GateAttribute, err)
	}
	return nil
}
