// Package playbook takes those steps of the Ansible playbooks that need a fence device, Keystone or Nova.
//
//	try        asks the inventory's fence devices, and refuses those that could switch the wrong machine, or none
//	configure  writes these devices and their levels into the CIB
//	declare    puts hosts into the aggregates that declare shared disks
//	survey     lists what Nova has beside the cluster
//	grant      gives our user the role for which evacuations are reserved
//	enable     enables a host that a drain has disabled
//
// A step reads a Request as JSON, and writes a Result. They are no public interface: the collection runs the program of
// its own release. The step try needs no installation, and no Pacemaker.
package playbook

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Request is the input of a step. It has passwords.
type Request struct {
	// DryRun is Ansible's check mode: nothing is changed.
	DryRun bool `json:"dry_run"`

	// Devices are the inventory's fence devices, ordered by node and level.
	Devices []Device
	// Machines has the UUID of each machine of the play, by node. Ansible is logged in there, so they are running.
	Machines map[string]string
	// Deviceless are the nodes for which the inventory has no device. The devices of Broken nodes are neither tried nor
	// changed. Those of Confirmed nodes may be corrected without a proof.
	Deviceless, Broken, Confirmed []string
	// CIB is the configuration for the step try. It may be an empty element.
	CIB string
	// SharedPassword is what sharedScript is about to print, if that is new.
	SharedPassword string `json:"shared_password"`
	// InImage is true if the fence agents are those of a container's image.
	InImage bool `json:"in_image"`

	// Login has the parameters with which nova-evac logs in.
	Login map[string]string
	// Nodes are those of the cluster for the step survey, and the drained ones for the step enable.
	Nodes []string
	// SharedDisks has the aggregate of each compute host, or "".
	SharedDisks map[string]string `json:"shared_disks"`
}

// Result is the output of a step, and becomes that of the Ansible task.
type Result struct {
	Changed  bool      `json:"changed"`
	Problems []Problem `json:"problems"`
	Notes    []string  `json:"notes"`
	// Lacks are the fence agents that the step try could not run.
	Lacks string `json:"lacks"`
	// Outside are the compute hosts that are none of Request.Nodes. Controllers are the hosts of Nova's schedulers and
	// conductors.
	Outside     []string `json:"outside"`
	Controllers []string `json:"controllers"`
	HasMasakari bool     `json:"has_masakari"`
}

// Problem is a refusal of the preflight.
type Problem struct {
	// Text is one line, with the machine, the cause and the remedy.
	Text string `json:"text"`
	// IsTolerable is true if a site that already has nova-evac only gets a warning.
	IsTolerable bool `json:"is_tolerable"`
}

func refusal(node, format string, args ...any) Problem {
	return Problem{Text: strings.Join(strings.Fields(node+": "+fmt.Sprintf(format, args...)), " ")}
}

func (p Problem) tolerable() Problem { return Problem{p.Text, true} }

// step is one run of a step.
type step struct {
	Request
	Result
}

func newStep(r Request) *step { // Ansible's filters take no null for a list
	return &step{r, Result{Problems: []Problem{}, Notes: []string{}, Outside: []string{}, Controllers: []string{}}}
}

func (s *step) note(format string, args ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
}

type cloudStep func(*step, context.Context, *nova.Client) error

var cloudSteps = map[string]cloudStep{
	"declare": (*step).declare, "survey": (*step).survey, "grant": (*step).grant, "enable": (*step).enable,
}

// Run takes the step of a name. It writes nothing if it returns an error. userAgent identifies it in nova-api's log.
func Run(ctx context.Context, name, userAgent string, in io.Reader, out io.Writer) (err error) {
	var request Request
	if json.NewDecoder(in).Decode(&request) != nil { // that error may quote a password
		return fmt.Errorf("playbook %s: the input is not that of this release's collection", name)
	}
	s := newStep(request)
	switch {
	case name == "try":
		err = s.try(ctx, network{})
	case name == "configure":
		err = s.configure(ctx)
	case cloudSteps[name] != nil:
		err = s.inCloud(ctx, cloudSteps[name], userAgent)
	default:
		err = fmt.Errorf("playbook: there is no step %q", name)
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(s.Result)
}

func (s *step) inCloud(ctx context.Context, take cloudStep, userAgent string) error {
	cfg, _, err := config.Load(config.Sources{Given: s.Login})
	if err != nil {
		return err
	}
	cfg.Nova.UserAgent = userAgent
	client, err := nova.Connect(cfg.Nova)
	if err != nil {
		return err
	}
	return take(s, ctx, client)
}
