// Package check says whether the instances of a host that dies would come back: what is wrong with the
// cluster and the cloud, and what to do about it.
//
// The package is pure: findings follow from facts that the caller has gathered.
package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// Severity is how bad a finding is.
type Severity int

// The severities.
const (
	// Fine: it is as it should be.
	Fine Severity = iota
	// Hint: it works, but could be better, or is good to know.
	Hint
	// Warning: some instances do not come back, or later than they could.
	Warning
	// Broken: a host that dies is not evacuated, or its evacuation may do harm.
	Broken
)

func (s Severity) String() string {
	return [...]string{"fine", "hint", "warning", "broken"}[s]
}

func (s Severity) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Topic is what a finding is about. It stays the same when the words change.
// docs/reference/checks.md is made of the topics and their comments.
type Topic string

// The topics.
const (
	// Login: credentials that Keystone or Nova refuses, of a resource or of the command; a catalogue
	// without Nova of this type and region.
	Login Topic = "login"
	// Password: a password in the CIB, where the group haclient reads it.
	Password Topic = "password"
	// Policy: a policy of Nova or placement that refuses a question or hides fields; a user without the
	// role admin; a user who cannot fetch, and so cannot evacuate, an instance of another project.
	Policy Topic = "policy"
	// Catalogue: a catalogue without placement of this type and region.
	Catalogue Topic = "catalogue"
	// Version: a Nova below microversion 2.69, which does not tell of cells that are down.
	Version Topic = "microversion"
	// NovaAnswers: questions that Nova did not answer; cells that are down.
	NovaAnswers Topic = "nova"
	// Clock: clocks of controllers and of Nova that differ. If Nova's answers show no clock, as under
	// uwsgi alone, it is known to ten seconds.
	Clock Topic = "clock"
	// Controllers: no conductor or no scheduler that is up.
	Controllers Topic = "nova-services"
	// Stonith: fencing that is off, startup-fencing=false, maintenance mode, concurrent-fencing,
	// load-threshold.
	Stonith Topic = "stonith"
	// Level: a fencing level without the hook, without a power device, in the wrong order, or with a
	// device that is not for this node; no level at all.
	Level Topic = "level"
	// Hook: no fence_nova_evac, or one that is stopped, fails or is switched off by record_only; a
	// parameter that does not exist.
	Hook Topic = "hook"
	// Power: a power device that is stopped or fails; a fenced compute host that is on again at once; a
	// fenced controller that stays off; a controller that no device fences; compute hosts whose power a BMC
	// alone can cut; retries that are missing, or that delay a fallback level; devices that are restarted while
	// they are unreachable.
	Power Topic = "power"
	// Patience: limits of Pacemaker's that are too short for fence_nova_patience, which asks silent hosts
	// before their power is cut; resources that might run twice where it is used.
	Patience Topic = "patience"
	// Reconnect: a Pacemaker before 3.0 with fewer than two supervisors of this version, where the death of a
	// controller can have healthy compute hosts fenced.
	Reconnect Topic = "reconnect"
	// Gate: no gate where one is needed. A drop-in of systemd cannot be seen from here.
	Gate Topic = "gate"
	// Timeout: time limits that are too short; monitors and reconnect_interval that notice a dead host
	// late.
	Timeout Topic = "timeout"
	// Quorum: no quorum; no-quorum-policy=ignore.
	Quorum Topic = "quorum"
	// Clone: supervisors that do not run, fail or cannot log in, with the controller and the reason; a
	// nova-evacuate that is missing, is no clone, has no monitor, ends for good by migration-threshold, or
	// runs on compute hosts; other versions; a NovaEvacuate beside it.
	Clone Topic = "clone"
	// CIB: a CIB that takes no change. One that changes nothing is tried.
	CIB Topic = "cib"
	// Size: more than 100 remote nodes in one cluster; a clone of supervisors without clone-max in a large cluster, or
	// with one below the number of controllers.
	Size Topic = "size"
	// Names: nodes that are no host of Nova's, or several; hosts of Nova's that are no node; wrong names
	// in the host map.
	Names Topic = "names"
	// Silent: nova-computes that do not report.
	Silent Topic = "silent"
	// Down: hosts that are forced down, or disabled by nova-evac, without a record; hosts that are
	// disabled or being evacuated; records that cannot be read.
	Down Topic = "down"
	// Instances: instances that would stay: by their state, by leave_error and reset_states, or by
	// instance_rules; Octavia's amphorae that would not.
	Instances Topic = "instances"
	// Disks: instances with a root or ephemeral disk that is no volume, on hosts that no aggregate declares to share
	// their disks; aggregates that cannot be read.
	Disks Topic = "disks"
	// NPlusOne: of each host, whether its instances fit elsewhere today: by room and traits, availability
	// zone, server groups and aggregates. What is short; how many hosts may die one after another, the
	// fullest first.
	NPlusOne Topic = "n+1"
	// Masakari: hosts that are in one of its failover segments, or that it has reported or disabled.
	Masakari Topic = "masakari"
	// Disarmed: hosts, or all, that are in maintenance.
	Disarmed Topic = "disarmed"
)

// topics are all topics, in the order in which findings of one severity are shown.
var topics = []Topic{
	Login, Policy, Catalogue, Version, NovaAnswers, Controllers,
	Stonith, Quorum, CIB, Hook, Level, Power, Patience, Gate, Clone, Reconnect, Masakari, Disarmed, Names, Down, Silent,
	Timeout, Size, Clock, Instances, NPlusOne, Disks, Password,
}

// Finding is one thing that was found.
type Finding struct {
	Severity Severity `json:"severity"`
	Topic    Topic    `json:"check"`
	// About names the host, node, resource or user. It is empty for the whole cluster or cloud.
	About string `json:"about,omitempty"`
	// Found says what was found, Do what to do about it.
	Found string `json:"found"`
	Do    string `json:"do,omitempty"`
}

// Facts are what findings follow from.
type Facts struct {
	// Now is the moment by this machine's clock.
	Now time.Time
	// Cluster and Cloud are nil if they were not asked, or did not answer.
	Cluster *Cluster
	Cloud   *Cloud
	Records []cib.Stored
	// Disarmed is what operators have disarmed.
	Disarmed   []record.Disarmed
	Supervisor supervisor.Settings
	// Version is that of the program that asks.
	Version string
}

// Cluster is what Pacemaker says.
type Cluster struct {
	Config    cibconfig.Config
	View      cluster.View
	Resources []cluster.Resource
	// Unwritable is the error of writing to the CIB, nil if the CIB takes changes. The
	// check tries one that changes nothing.
	Unwritable error
	// May reports whether Pacemaker would let a resource run on a node. It is nil if the check had no need to ask.
	May func(id, node string) bool
	// Clocks is how far the clocks of the other controllers are from Nova's, by node.
	Clocks map[string]time.Duration
	// Versions are the versions of the supervisors, by node. Old supervisors do not tell theirs. Results are the last
	// results of all resources, by node and then by id.
	Versions map[string]string
	Results  map[string]map[string]cluster.Result
}

// Credentials are those with which an agent logs in to the cloud.
type Credentials struct {
	// Of names the resources that have the credentials. It is empty for the user of the command.
	Of    string
	Roles []string
	// Err says why the account cannot log in, or cannot ask Nova for its services.
	Err error
	// OtherProjects is the error of fetching a listed instance of another project by its id. It is nil if that
	// worked, if there is no such instance, or if the account evacuates nothing.
	OtherProjects error
}

// Asked is an answer, or the reason for which there is none.
type Asked[T any] struct {
	Answer T
	Err    error
}

// Cloud is what Keystone, Nova and placement say.
type Cloud struct {
	// Accounts are all logins. The check asks everything else with the first one.
	Accounts []Credentials
	// Reached is false if the first login failed. Then nothing else is known.
	Reached bool

	Microversion string
	// StopsEvacuated is true if Nova can leave an instance stopped after its evacuation.
	StopsEvacuated bool
	Skew           nova.Skew
	Services       Asked[[]nova.Service]
	// Missing are the kinds of Nova's own services, such as the scheduler, of which none is up.
	Missing Asked[[]string]
	// MayChange and Migrations are the errors of asking whether the user may change services, and of
	// asking for evacuation records.
	MayChange, Migrations error
	// Instances are by the name of their host in Nova.
	Instances   map[string]Asked[[]nova.Server]
	NoPlacement bool
	Placement   Asked[Placement]
	// Images are the images of the instances, by id. Err is set only if instance_rules need images.
	Images Asked[map[string]nova.Image]
	// RootOnVolume is as in rules.HostFacts. An instance about which Nova did not answer counts as having a local disk.
	RootOnVolume map[string]bool
	// Aggregates and server Groups also say where instances fit.
	Aggregates Asked[[]nova.Aggregate]
	Groups     Asked[[]nova.Group]
	// Masakari is empty if the cloud has none.
	Masakari Asked[[]nova.MasakariHost]
}

// Findings looks at all facts. It gives the worst finding first, and those of one severity in the order of
// the topics. Each method that it calls looks at one part. To add a finding, call add in the method for its
// part.
func Findings(f Facts) []Finding {
	var ck checker
	h := computeNodes(f)
	ck.cloud(f)
	ck.cluster(f, h)
	ck.disarmed(f)
	ck.names(f, h)
	ck.services(f)
	ck.masakari(f, h)
	ck.instances(f)
	ck.nPlusOne(f)
	slices.SortStableFunc(ck.findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Severity, a.Severity),
			cmp.Compare(slices.Index(topics, a.Topic), slices.Index(topics, b.Topic)))
	})
	return ck.findings
}

func Worst(findings []Finding) Severity {
	worst := Fine
	for _, f := range findings {
		worst = max(worst, f.Severity)
	}
	return worst
}

// checker collects findings.
type checker struct{ findings []Finding }

// add adds a finding: what it is about, what was found, and what to do about it.
func (ck *checker) add(s Severity, t Topic, about, found, do string) {
	ck.findings = append(ck.findings, Finding{s, t, about, found, do})
}

func (ck *checker) disarmed(f Facts) {
	for _, d := range f.Disarmed {
		about, what, arm := d.Host, "It is not evacuated if it dies", "nova-evac arm "+d.Host
		if d.Host == record.AllHosts {
			about, what, arm = "", "No host that dies is evacuated", "nova-evac arm"
		}
		if !d.Until.IsZero() {
			what += " before " + d.Until.UTC().Format(time.RFC3339)
		}
		ck.add(Warning, Disarmed, about, what+". An operator has said so: "+d.Reason, "to end this now: "+arm)
	}
}

// oneLine writes an error in one line; a joined error has a line for each.
func oneLine(err error) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(strings.TrimSpace(err.Error()), "\n", "; ")), " ")
}

// some names a few, and says how many more there are.
func some(names []string) string { return hostname.Abridged(names, 4) }

// sole returns the name if there is only one. A list would make the column ABOUT as wide as the cluster is large.
func sole(names []string) string {
	if len(names) == 1 {
		return names[0]
	}
	return ""
}

// number is a count with its noun.
func number(n int, noun string) string { return plural(n, noun, noun+"s") }

func plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
