package cluster

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// resolveDevice returns a device with the parameters that this controller's fencer has for it. secrets are the values
// that cibsecret keeps in secretsDir.
func resolveDevice(ctx context.Context, c cib.Config, device cib.Primitive, secretsDir string) (
	resolved cib.Primitive, secrets []string, err error) {
	parameters, err := localParameters(ctx, c, device)
	if err != nil {
		return resolved, nil, err
	}
	device.Parameters = map[string]string{}
	for name, value := range parameters {
		if value == tools.SecretPlaceholder {
			value, err = tools.ReadVerifiedSecret(secretsDir, device.ID, name)
			if err != nil {
				return resolved, nil, err
			}
			secrets = append(secrets, value)
		}
		device.Parameters[name] = value
	}
	return device, secrets, nil
}

// localParameters returns the parameters that a device has on this controller, before secrets are substituted.
func localParameters(ctx context.Context, c cib.Config, device cib.Primitive) (map[string]string, error) {
	if device.ParameterSets == nil {
		return device.Parameters, nil
	}
	byMember, err := evaluateParameters(ctx, c, device)
	if err != nil {
		return nil, err
	}
	variants := slices.CompactFunc(slices.Collect(maps.Values(byMember)), maps.Equal)
	if len(variants) == 1 && len(byMember) == len(c.Members()) {
		return variants[0], nil
	}
	here, err := Pacemaker{}.NodeName(ctx)
	if err != nil {
		return nil, err
	}
	// The fencer never uses the values of a controller from which the device is banned, so they may be anything.
	if byMember[here] == nil || !mayUse(ctx, c, device, here) {
		return nil, fmt.Errorf("%s has no parameters for %s", device.ID, here)
	}
	return byMember[here], nil
}

// mayUse reports whether a device is known to be allowed on a member.
func mayUse(ctx context.Context, c cib.Config, device cib.Primitive, member string) bool {
	constrainsDevice := func(l cib.Location) bool {
		return slices.ContainsFunc([]string{device.ID, device.Group, device.Clone}, l.AppliesTo)
	}
	if !slices.ContainsFunc(c.Locations, constrainsDevice) {
		return true
	}
	scores, err := Pacemaker{}.Scores(ctx)
	return err == nil && scores.May(device.ID, member)
}

// evaluateParameters has Pacemaker's scheduler determine a device's parameters, and returns them by member. crm_resource
// would evaluate them only for the node on which the device is started.
func evaluateParameters(ctx context.Context, c cib.Config, device cib.Primitive) (
	map[string]map[string]string, error) {
	standIn, err := c.StandIn(device)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "nova-evac-device-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	input, output := filepath.Join(dir, "cib.xml"), filepath.Join(dir, "graph.xml")
	if err := os.WriteFile(input, []byte(standIn.CIB.String()), 0o600); err != nil {
		return nil, err
	}
	// Without --save-output, crm_simulate puts its working copy beside the cluster's CIB.
	_, _, err = run(ctx, 0, "crm_simulate", "--quiet", "--xml-file="+input, "--save-graph="+output,
		"--save-output="+filepath.Join(dir, "copy.xml"))
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(output)
	if err != nil {
		return nil, err
	}
	graph, err := cib.ParseElement(text)
	return standIn.Parameters(graph), err
}
