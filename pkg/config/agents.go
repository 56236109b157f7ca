package config

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
)

// Named is a parameter with its text.
type Named struct{ Name, Value string }

// ForAgents gives the parameters that the agents need to reach the cloud of the sources, for the cluster's
// configuration. It gives no secret: the error says how to keep that in a file.
func ForAgents(from Sources) ([]Named, error) {
	layers, _, err := from.layers()
	if err != nil {
		return nil, err
	}
	values := merge(layers)
	var named []Named
	var onlyInFile []string // the agents can have these from clouds.yaml only
	for _, p := range parameters {
		value := values[p.Name]
		switch {
		case value == "":
		case p.Group == Login || p.Name == "domain":
			if p.Kind == File && !filepath.IsAbs(value) {
				return nil, fmt.Errorf("%s %s: expected an absolute path, "+
					"since the agents run in another directory", p.Name, value)
			}
			if value != p.Default {
				named = append(named, Named{cmp.Or(p.Equal, p.Name), value})
			}
		case p.Env != nil:
			onlyInFile = append(onlyInFile, p.Name)
		}
	}
	switch {
	case values["cloud"] != "":
		return named, nil
	case values["auth_url"] == "":
		return nil, errors.New("the agents have no cloud credentials: use --cloud NAME for an entry of " +
			"/etc/openstack/clouds.yaml on every controller, or --auth-url, --username, --project-name and " +
			"--password-file")
	case len(onlyInFile) > 0:
		return nil, fmt.Errorf("%s: cannot be stored in the cluster's configuration: put the credentials in "+
			"/etc/openstack/clouds.yaml on every controller, and select the entry with --cloud; or put the password "+
			"in a file on every controller, and pass it with --password-file",
			strings.Join(onlyInFile, ", "))
	case values["password_file"] == "":
		return nil, errors.New("the agents have no password: put it in a file on every controller, " +
			"and pass it with --password-file")
	}
	return named, nil
}
