package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/config"
)

// example is one use of a command, for its help and the manual page.
type example struct{ purpose, line string }

// examples has the examples of each command that operators run, the usual case first.
var examples = map[string][]example{
	"setup": {
		{"Configure a cluster for the first time; it asks before it writes",
			"nova-evac setup --apply --auth-url https://keystone:5000/v3 --username nova-evac \\\n" +
				"    --project-name service --password-file /etc/nova-evac/password"},
		{"Add a compute host on which pacemaker_remote runs",
			"nova-evac setup --add-host compute-4 --address 192.0.2.104 --bmc ipmi-compute-4.example.org \\\n" +
				"    --bmc-username fence"},
		{"Remove a compute host that has no instances", "nova-evac setup --remove-host compute-4"},
		{"Change a parameter", "nova-evac setup --apply --set max_in_flight=8"},
	},
	"check": {{"Check the cluster, the credentials and the spare capacity", "nova-evac check"}},
	"plan": {
		{"Show what would happen if compute-1 failed", "nova-evac plan compute-1"},
		{"Try a rule before you configure it", "nova-evac plan compute-1 --instance-rules 'leave name:test-*'"},
	},
	"rehearse": {
		{"Simulate that two hosts fail together", "nova-evac rehearse compute-1 compute-2"},
		{"Simulate that a controller fails during the evacuation", "nova-evac rehearse compute-1 --owner-dies"},
	},
	"test-alert": {
		{"Page the operator on call, through Prometheus", "nova-evac test-alert"},
	},
	"test-webhook": {
		{"Test the configured webhook", "nova-evac test-webhook"},
		{"Try a receiver before you configure it", "nova-evac test-webhook --webhook https://alerts.example.org/hook"},
	},
	"maintenance": {
		{"Empty a host; power it off only after the command has succeeded",
			"nova-evac maintenance compute-1 --migrate --reason 'new DIMM'"},
		{"Return the host to service after the work", "nova-evac maintenance compute-1 --end"},
		{"The same, and give it its instances back", "nova-evac maintenance compute-1 --end --move-back"},
	},
	"disarm": {
		{"Start no evacuation in the whole cloud for two hours", "nova-evac disarm --until 2h --reason 'Ceph upgrade'"},
	},
	"arm": {
		{"Allow evacuations after you have disarmed the whole cloud", "nova-evac arm"},
		{"Allow the evacuation of a host that you have disarmed by name", "nova-evac arm compute-1"},
	},
	"status": {
		{"Follow all evacuations", "nova-evac status --watch"},
		{"See which instances of a host are still down, and why", "nova-evac status compute-1 --instances"},
	},
	"acknowledge": {
		{"End the warnings of a drill", "nova-evac acknowledge compute-1"},
		{"End the warnings of all failures so far, and of a cold start", "nova-evac acknowledge --all"},
	},
	"resume": {{"Evacuate a host that is held", "nova-evac resume compute-1"}},
	"hold": {
		{"Pause an evacuation; the remaining instances stay down", "nova-evac hold compute-1 --reason 'Ceph is full'"},
	},
	"host":  {{"Have Pacemaker power a host off, and evacuate its instances", "nova-evac host compute-1 --fence"}},
	"admit": {{"Return a repaired host to service, with the instances that remain on it", "nova-evac admit compute-1"}},
	"forget": {
		{"Delete the record of a host that will never be powered on again", "nova-evac forget compute-1"},
		{"Only dismiss the findings about a host's evacuated instances", "nova-evac forget compute-1 --findings"},
	},
	"retry": {
		{"Evacuate one instance again, after you have verified that its rebuild is dead",
			"nova-evac retry compute-1 5b1f0c52-8d3e-4a67-9c40-2e7a61d9f3b8"},
	},
	"report": {
		{"List the past evacuations", "nova-evac report"},
		{"List each instance that was down this week, with its project", "nova-evac report --since 7d --output csv"},
		{"Open an earlier outage of a host", "nova-evac report compute-1 --at 2026-03-01T03:00"},
		{"Save a host's latest evacuation as a web page", "nova-evac report compute-1 --output html >report.html"},
	},
}

// optionGroup is a section of a command's help.
type optionGroup struct {
	title string
	flags []cli.Flag
}

const connectionOptions = "Connection options"

// optionGroups returns a command's own options, then its parameters, and last the options of the connection. A group
// may be empty. The categories of urfave/cli do not serve: it sorts them, and their options, by name.
func optionGroups(c *cli.Command) []optionGroup {
	var own, parameters, unsupervised, connection []cli.Flag
	for _, flag := range c.VisibleFlags() {
		switch f, isParameter := flag.(*parameterFlag); {
		case flag == cli.HelpFlag:
		case !isParameter:
			own = append(own, flag)
		case isForConnection(f.parameter):
			connection = append(connection, flag)
		case f.onlyWithoutSupervisor:
			unsupervised = append(unsupervised, flag)
		default:
			parameters = append(parameters, flag)
		}
	}
	return []optionGroup{
		{"Options", append(own, parameters...)},
		{"Options that apply only if no supervisor runs in the cluster", unsupervised},
		{connectionOptions, connection},
	}
}

// isForConnection reports whether a parameter says how to reach the cloud, the records or the supervisor.
func isForConnection(p config.Parameter) bool {
	return p.Group == config.Login || slices.Contains([]string{"domain", "records", "state_dir"}, p.Name)
}

// usesClusterLogin reports whether operators run a command on a cluster that has its connection's settings already.
func usesClusterLogin(c *cli.Command) bool { return examples[c.Name] != nil && c.Name != "setup" }

// helpHead is the start of a command's help, as in urfave/cli's own template.
const helpHead = `NAME:
   {{template "helpNameTemplate" .}}

USAGE:
   {{template "usageTemplate" .}}{{if .Description}}

DESCRIPTION:
   {{template "descriptionTemplate" .}}{{end}}
`

// helpTemplate returns the template of a command's help, with its examples and its groups of options.
func helpTemplate(c *cli.Command) string {
	var b strings.Builder
	for n, e := range examples[c.Name] {
		if n == 0 {
			b.WriteString("\nEXAMPLES:")
		}
		fmt.Fprintf(&b, "\n   # %s\n   %s\n", sentence(e.purpose), strings.ReplaceAll(e.line, "\n", "\n   "))
	}
	for _, group := range optionGroups(c) {
		if len(group.flags) == 0 {
			continue
		}
		fmt.Fprintf(&b, "\n%s:\n", strings.ToUpper(group.title))
		if group.title == connectionOptions && usesClusterLogin(c) {
			b.WriteString("   None is needed on a controller. 'man nova-evac' lists them.\n")
			continue
		}
		for _, flag := range group.flags {
			fmt.Fprintf(&b, "   %s\n", flag)
		}
	}
	return helpHead + fmt.Sprintf("{{%q}}", b.String()) // quoted, so that braces in a text are no action
}
