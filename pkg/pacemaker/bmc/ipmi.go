package bmc

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// defaultLanplus has the names under which fence_ipmilan is installed, each with its default for lanplus.
var defaultLanplus = map[string]string{
	"fence_ipmilan": "0", "fence_idrac": "0", "fence_imm": "0",
	"fence_ipmilanplus": "1", "fence_ilo3": "1", "fence_ilo4": "1", "fence_ilo5": "1",
}

// ipmitoolOptions pairs the agent's parameters with the options that it passes to ipmitool for them.
var ipmitoolOptions = [][2]string{
	{"ip", "-H"}, {"ipport", "-p"}, {"username", "-U"}, {"auth", "-A"}, {"cipher", "-C"}, {"privlvl", "-L"},
	{"target", "-t"},
}

func (a access) isIPMI() bool { return defaultLanplus[a.agent] != "" }

// key returns the BMC's key Kg, without the zeros that pad it. A malformed key fails the login, as the agent's does.
func (a access) key() string {
	key, _ := hex.DecodeString(a.options["hexadecimal_kg"])
	return strings.TrimRight(string(key), "\x00")
}

// keyFitsNoEnvironment reports whether the key has a zero byte, at which a variable would end.
func (a access) keyFitsNoEnvironment() bool { return strings.Contains(a.key(), "\x00") }

// environ returns the environment of ipmitool, which has the key.
func (a access) environ() []string {
	if a.keyFitsNoEnvironment() {
		return tools.Environ()
	}
	return append(tools.Environ(), "IPMI_KGKEY="+a.key())
}

// loginOptions returns the options with which ipmitool logs in. It reads the password from a file, and needs environ.
func (a access) loginOptions(passwordFile string) []string {
	args := []string{"-I", "lan", "-f", passwordFile}
	if cib.IsTrue(cmp.Or(a.options["lanplus"], defaultLanplus[a.agent])) {
		args[1] = "lanplus"
	}
	if a.key() != "" {
		args = append(args, "-K")
	}
	for _, option := range ipmitoolOptions {
		if value := a.options[option[0]]; value != "" {
			args = append(args, option[1], value)
		}
	}
	return args
}

// ipmitool sends a request, and returns the answer. The password is on the program's standard input.
func (a access) ipmitool(ctx context.Context, request ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, a.requestTime())
	defer cancel()
	command := exec.CommandContext(ctx, "ipmitool", append(a.loginOptions("/dev/stdin"), request...)...)
	command.Env, command.Stdin, command.WaitDelay = a.environ(), strings.NewReader(a.password+"\n"), time.Second
	out, err := command.Output()
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	switch {
	case err == nil:
		return string(out), nil
	case ctx.Err() != nil:
		return "", fmt.Errorf("ipmitool: no answer within %v", a.requestTime())
	case hasExited:
		said := strings.Join(strings.Fields(string(exit.Stderr)), " ")
		return "", fmt.Errorf("ipmitool: %s", cmp.Or(said, exit.Error()))
	}
	return "", err
}

func (a access) ipmiPower(ctx context.Context) (cluster.PowerStatus, error) {
	out, err := a.ipmitool(ctx, "chassis", "power", "status")
	switch {
	case err != nil:
		return cluster.PowerSilent, err
	case strings.Contains(out, "Power is on"):
		return cluster.ReportedOn, nil
	case strings.Contains(out, "Power is off"):
		return cluster.ReportedOff, nil
	}
	return cluster.PowerSilent, errors.New("ipmitool has reported no status")
}

// ipmiSystems sends Get System GUID.
func (a access) ipmiSystems(ctx context.Context) []System {
	out, _ := a.ipmitool(ctx, "raw", "0x06", "0x37") // a BMC need not know that request
	id, err := ParseUUID(strings.Join(strings.Fields(out), ""))
	if err != nil {
		return nil
	}
	return []System{{UUID: id}}
}
