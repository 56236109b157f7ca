package check

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/pkg/util/tlsexpiry"
)

// Severity is how serious a finding is.
type Severity int

// The severities.
const (
	// Fine means that everything is as it should be.
	Fine Severity = iota
	// Hint means that something works but could be improved, or is worth knowing.
	Hint
	// Warning means that some instances would not be recovered, or later than necessary.
	Warning
	// Broken means that a failed host would not be evacuated, or that its evacuation may do harm.
	Broken
)

// String returns the severity's name in lower case.
func (s Severity) String() string {
	return [...]string{"fine", "hint", "warning", "broken"}[s]
}

// MarshalText encodes the severity as its name.
func (s Severity) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Topic is the subject of a finding. It is stable, unlike the wording. docs/reference/checks.md is generated from the
// topics and their comments.
type Topic string

// The topics.
const (
	// Login: a failed login with the credentials of a resource or of the command, with
	// [the step that has failed](api-access.md#when-an-api-is-unusable); a catalogue without a Nova
	// endpoint of this type and region; a password or application credential that expires, as a warning from 30 days
	// before.
	Login Topic = "login"
	// Certificates: a certificate that expires within 30 days or a quarter of its lifetime, whichever is less, if
	// nova-evac verifies or presents it: those of the APIs, of RabbitMQ and of the webhook, their CAs, and client
	// certificates. Of servers that share an address, the check sees one.
	Certificates Topic = "certificates"
	// Alerts: supervisors with neither `metrics` nor `webhook`; a webhook whose key cannot be read, or whose TLS fails.
	// The check sends no event, and cannot see whether Prometheus scrapes the metrics.
	Alerts Topic = "alerts"
	// Password: a password or application credential of the hook or of nova-evacuate in the CIB, where the group
	// haclient can read it.
	Password Topic = "password"
	// Policy: a Nova or placement policy that denies a query or hides fields; a user without the role admin, unless
	// Nova shows that it needs none; a user
	// who cannot fetch, and so cannot evacuate, an instance of another project; a user whom `os_compute_api:os-evacuate`
	// refuses, or allows without the role evacuator. The check [probes that rule](api-access.md#the-probe), which
	// needs an instance.
	Policy Topic = "policy"
	// Catalogue: a catalogue without a placement endpoint of this type and region.
	Catalogue Topic = "catalogue"
	// Version: a Nova below microversion 2.69, which does not report cells that are down.
	Version Topic = "microversion"
	// NovaAPI: failed queries to Nova; cells that are down.
	NovaAPI Topic = "nova"
	// Clock: clock skew between the controllers and Nova. If Nova's responses have no Date header, as under plain
	// uwsgi, the measurement is accurate to ten seconds.
	Clock Topic = "clock"
	// Controllers: no running conductor or scheduler.
	Controllers Topic = "nova-services"
	// Pacemaker: a Pacemaker before 2.1.5, as on Ubuntu 22.04. The check sees only the version of the DC.
	Pacemaker Topic = "pacemaker"
	// Stonith: disabled fencing, maintenance mode, and other [cluster options](cluster.md#cluster-options).
	Stonith Topic = "stonith"
	// Level: a fencing level without the hook, without a device that cuts the power, in the wrong order, or with a
	// device that does not cover the node; no level at all; a level of a removed node.
	Level Topic = "level"
	// Watchdog: a fencing level that relies on the [watchdog of a remote node](cluster.md#sbd-and-watchdogs).
	Watchdog Topic = "watchdog"
	// Hook: a fence_nova_evac that is missing, stopped, failing or disabled by record_only; an unknown parameter.
	Hook Topic = "hook"
	// Power: no compute host that can be fenced; a fence device that is stopped or failing; a fenced compute host that
	// reboots immediately; a fenced controller that stays off; a controller without a fence device; compute hosts that
	// only a BMC can power off; retries that are missing, or that delay a fallback level; devices that are restarted
	// while unreachable, or whose failures expire; a device that fences no cluster node; two nodes whose devices switch
	// the same machine; a device that has failed its hourly proof.
	Power Topic = "power"
	// Patience: hosts that a network failure can get powered off; a fence_nova_patience or fence_nova_rejoin device that
	// does not run, whose limits are too low, whose `silence_timeout` is invalid, or that covers a node without levels;
	// resources that a spared host exposes to split brain.
	Patience Topic = "patience"
	// Reconnect: a Pacemaker before 3.0 with fewer than two supervisors, where a controller's failure
	// can get healthy compute hosts fenced; connections without `resource-stickiness`, with which a reboot can.
	Reconnect Topic = "reconnect"
	// Patching: Pacemaker 2.1.5, where restarting pacemaker_remote gets a compute host fenced. The check sees only the
	// controllers' version, so this is a hint.
	Patching Topic = "patching"
	// Gate: a host on which no gate has announced itself, or whose gate has another version, or waits for a mount;
	// a refence setting that
	// conflicts with the gate.
	Gate Topic = "gate"
	// ACLs: remote nodes without ACLs; with enable-acl=true, compute hosts that cannot read the cluster's state or the
	// records, or that lack a write permission. The check reads a copy of the CIB as those nodes.
	ACLs Topic = "acls"
	// Queues: no transport_url_file; a file that is unusable on this controller; a broker that is unreachable, or
	// refuses the login or a purge; a URL with one address; a node that does not see what others see; a TLS name that
	// is not verified; a healthy host whose RPC queue is missing, unused, or on several brokers. The check purges only
	// queue names that no host has.
	Queues Topic = "queues"
	// Timeout: timeouts that are too short; connection settings with which a failed host is fenced late or never.
	Timeout Topic = "timeout"
	// Quorum: no quorum; cluster options with which a partition fences without it.
	Quorum Topic = "quorum"
	// Clone: supervisors that are stopped, failing or unable to authenticate, with the controller and the reason; a
	// nova-evacuate that is missing, not cloned, not monitored, at risk of a permanent ban by migration-threshold, or
	// running on compute hosts; mixed versions; a NovaEvacuate that is also configured.
	Clone Topic = "clone"
	// CIB: a CIB that is unreachable, or rejects changes. The check tries an update that changes nothing.
	CIB Topic = "cib"
	// Size: more than 100 remote nodes in one cluster; a clone of supervisors without clone-max in a large cluster, or
	// with one below the number of controllers.
	Size Topic = "size"
	// Names: nodes that match no Nova host, or several; Nova hosts that are not cluster nodes; wrong names and removed
	// nodes in the host map.
	Names Topic = "names"
	// Hosts: hosts without a record whose instances may be down, or that Pacemaker does not monitor or cannot
	// fence, as in status.
	Hosts Topic = "hosts"
	// Unstable: hosts that were evacuated three times or more within flapping_time, whatever flapping is set to; three
	// or more hosts that were evacuated within that time, with any instance that was on three of them.
	Unstable Topic = "unstable"
	// Health: a name in health_attributes that no node has, or that no resource sets; a [probe](../health.md) that is
	// paused or failing, or can get its host fenced.
	Health Topic = "health"
	// Monitors: no instance_monitor; with it, a connected host whose instance monitor does not run, cannot be reached,
	// has another key, gets no answer from libvirt, or needs a restart of nova-compute; an old domain of an instance
	// that Nova has on another host; restart_rules or hang_rules without instance_monitor, and how many instances each
	// selects; with hang_rules, a monitor that is too old, and a guest whose balloon has not answered.
	// The check asks each monitor from this machine.
	Monitors Topic = "instance-monitor"
	// Detection: which of the connected hosts would be [recovered early](../detection.md) after a power cut, and which
	// after a kernel panic; a hint for each reason why others would not. It needs
	// instance_monitor. It asks no BMC, and cannot see whether one accepts the kernel's event.
	Detection Topic = "detection"
	// Resources: an address or a service of the controllers that may also run on compute hosts, or that has no
	// `resource-stickiness`, so that it moves while hosts are silent.
	Resources Topic = "resources"
	// Heartbeats: nova-compute services without a recent heartbeat.
	Heartbeats Topic = "silent"
	// Down: hosts that are forced down, or disabled by nova-evac, without a record; notes of past fencings; hosts that
	// are disabled or being evacuated; unreadable records.
	Down Topic = "down"
	// Storm: so many hosts are down that the next failure would be held as [a mass failure](hosts.md#mass-failures).
	Storm Topic = "storm"
	// Instances: instances that would be skipped because of their state, leave_error or instance_rules; those that
	// Nova refuses, that fail to rebuild, that wait for a volume, or whose result is unknown; hosts that are over their
	// capacity in placement; the faults of failed evacuations, and the attachments that they have left in Cinder;
	// Octavia's amphorae; rules that seem mistyped, that an earlier rule shadows, or that name a project, aggregate or
	// zone that does not exist; instances whose guest a live migration may have left on another host, or that have no
	// allocation in placement.
	Instances Topic = "instances"
	// Disks: which hosts share their disks; a host that has lost its storage, or whose monitor cannot look; a
	// declaration that the monitors contradict, or that none confirms; instances that would wait for a disk, or lose
	// it. Running ones are a warning unless somebody has chosen that, and broken if no instance at all would be
	// evacuated.
	Disks Topic = "disks"
	// NPlusOne: whether each host's instances currently fit elsewhere, by capacity, traits, availability zone, server
	// groups and aggregates; what is missing; a fit that needs overcommitted memory, or more than 50 instances on a host;
	// how many hosts can fail in succession, the fullest first; hosts that cannot be judged, as before `discover_hosts`.
	NPlusOne Topic = "n+1"
	// Allocations: allocations in placement that an instance has on another host than its own, usually because that
	// host failed while the instance was being evacuated to it.
	Allocations Topic = "allocations"
	// Masakari: hosts that are in one of Masakari's failover segments, or that it has reported or disabled.
	Masakari Topic = "masakari"
	// Unmanaged: compute hosts that are not disarmed, and whose connection is unmanaged or whose node is in maintenance.
	Unmanaged Topic = "unmanaged"
	// Disarmed: hosts whose evacuation an operator has disabled for maintenance; such a window of a host that
	// was removed.
	Disarmed Topic = "disarmed"
)

// topics lists all topics, in the order in which findings of equal severity are shown.
var topics = []Topic{
	Login, Certificates, Policy, Catalogue, Version, NovaAPI, Controllers,
	Pacemaker, Stonith, Quorum, CIB, Hook, Level, Watchdog, Power, Patience, Gate, ACLs, Queues, Clone, Reconnect,
	Patching, Masakari, Alerts, Disarmed, Unmanaged, Resources, Health, Monitors, Detection,
	Names, Hosts, Unstable, Down, Storm, Heartbeats, Timeout, Size, Clock, Instances, NPlusOne, Allocations, Disks,
	Password,
}

// Finding is one result of the check.
type Finding struct {
	Severity Severity `json:"severity"`
	Topic    Topic    `json:"check"`
	// About names the host, node, resource or user. It is empty for the whole cluster or cloud.
	About string `json:"about,omitempty"`
	// Found describes what was found, and Remedy what to do about it.
	Found  string `json:"found"`
	Remedy string `json:"do,omitempty"`
	// Instances has all names of the instances that Found counts.
	Instances []string `json:"instances,omitempty"`
	// Hosts has all hosts of a finding about who shares a storage, who needs a restart of nova-compute, or who is
	// recovered early.
	Hosts []string `json:"hosts,omitempty"`
	// Cause is set for a finding that a script may have to tell from the others of its topic.
	Cause status.Cause `json:"cause,omitempty"`
	// Step is the step that has failed, in a finding about an API that is unusable.
	Step nova.Step `json:"step,omitempty"`
}

// Facts are the input from which findings are derived.
type Facts struct {
	// Acknowledged says which failures raise no warning.
	Acknowledged status.Acknowledged
	// Now is the current time by this machine's clock.
	Now time.Time
	// Cluster, Cloud and Queues are nil if they were not queried, or did not respond.
	Cluster *Cluster
	Cloud   *Cloud
	Queues  *RPCQueues
	// Monitors is nil unless instance_monitor is set, and the cluster has responded.
	Monitors *InstanceMonitors
	Webhook  Webhook
	// PacemakerErr is set if Pacemaker is too old. Cluster may then be nil without a CIBErr.
	PacemakerErr error
	// CIBErr is why the cluster or the records could not be read, or nil.
	CIBErr  error
	Records []record.Stored
	// StatusHosts are the entries of status, which lists the hosts that are not proven to be protected.
	StatusHosts []status.Host
	// StatusErr is why they are unknown.
	StatusErr error
	// MismatchedBMCs is that of status.Warnings.
	MismatchedBMCs []string
	// Unhealthy are the hosts with a bad health attribute.
	Unhealthy []string
	// Disarmed are the operators' maintenance windows.
	Disarmed   []record.Disarmed
	Supervisor settings.Settings
	// Version is the version of the program that runs the check.
	Version string
}

// Cluster holds the facts from Pacemaker.
type Cluster struct {
	Config    cib.Config
	View      cluster.View
	Resources []cluster.Resource
	// WriteErr is nil if the CIB accepts changes. The check tests that with an update that changes nothing.
	WriteErr error
	// MayRun reports whether Pacemaker would let a resource run on a node. It is nil if the check does not need it.
	MayRun func(id, node string) bool
	// MayRunErr is why MayRun is nil although the cluster has other resources.
	MayRunErr error
	// Clocks holds the skew between each other controller's clock and Nova's, by node.
	Clocks map[string]time.Duration
	// Versions holds the supervisors' versions, by node. Results holds the last result of each resource, by node and
	// then by ID.
	Versions map[string]string
	Results  map[string]map[string]cluster.Result
	// GateVersions holds the versions of the gates that have announced themselves, by node.
	GateVersions map[string]string
	// AwaitedMounts holds the mount points for which gates wait, by node.
	AwaitedMounts map[string]string
	// Attributes holds the values of the attributes in health_attributes, by name and then by node.
	Attributes map[string]map[string]string
	// Access holds what the ACLs show to each remote node, and AccessErr why that is unknown. Both are nil without ACLs.
	Access    map[string]cluster.Access
	AccessErr error
}

// Credentials describes an account with which an agent logs in to the cloud.
type Credentials struct {
	// Resources names the resources that use the account. It is empty for the command's own.
	Resources string
	Roles     []string
	// IsProven is true if Nova's answers show that the account may do its job, whatever its roles are called.
	IsProven bool
	// ExpiryErr is why Expiry may be wrong.
	Expiry    nova.Expiry
	ExpiryErr error
	// Certificates are those on which its requests depend.
	Certificates []tlsexpiry.Use
	// Err is why the account cannot log in, or cannot list Nova's services.
	Err error
	// OtherProjectsErr is the error of fetching a listed instance of another project by its ID. It is nil if that
	// worked, if there is no such instance, or if the account evacuates nothing.
	OtherProjectsErr error
	// IsProbed is true if the account has called nova.Client.MayEvacuate, and EvacuationErr is the result.
	IsProbed      bool
	EvacuationErr error
}

// Cloud holds the facts from Keystone, Nova and placement.
type Cloud struct {
	forecast.Cloud
	// Accounts are all logins. The first one is used for all other queries.
	Accounts []Credentials
	// Reached is false if the first login failed, in which case nothing else is known.
	Reached bool

	Microversion string
	Skew         nova.Skew
	// MissingServices are the kinds of Nova's own services, such as the scheduler, of which none is up.
	MissingServices forecast.Result[[]string]
	// MayChangeErr and MigrationsErr are the errors of testing whether the user may change services, and of listing
	// evacuation records.
	MayChangeErr, MigrationsErr error
	// ActionsErr is the error of reading the action log of one instance.
	ActionsErr error
	// RecentEvacuations are the records of all hosts within flapping_time.
	RecentEvacuations forecast.Result[[]nova.Migration]
	// Dangling are the rules that name what the cloud does not have.
	Dangling []rules.Dangling
	// Masakari is empty if the cloud has none.
	Masakari forecast.Result[[]nova.MasakariHost]
}

// Findings evaluates all facts. It returns the most severe finding first, and those of equal severity in the order of
// the topics.
//
// Each method that it calls checks one area. To add a finding, call add in the method for its area.
func Findings(f Facts) []Finding {
	var ck checker
	h := computeNodes(f)
	ck.checkCloud(f)
	ck.checkCertificates(f)
	ck.checkCluster(f, h)
	ck.checkAlerts(f)
	ck.checkDisarmed(f, h)
	ck.checkNames(f, h)
	ck.checkUnrecordedHosts(f)
	ck.checkUnstableHosts(f)
	ck.checkServices(f)
	ck.checkQueues(f)
	ck.checkMonitors(f)
	ck.checkDetection(f, h)
	ck.checkMasakari(f, h)
	ck.checkRules(f)
	ck.checkInstances(f)
	losses := forecast.Losses(f.ForForecast())
	ck.checkNPlusOne(f, losses)
	if f.Cloud != nil {
		ck.checkFailedEvacuations(f.Cloud, losses)
		ck.checkLeakedAllocations(f.Cloud)
		ck.checkSurplusAttachments(f.Cloud)
	}
	slices.SortStableFunc(ck.findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Severity, a.Severity),
			cmp.Compare(slices.Index(topics, a.Topic), slices.Index(topics, b.Topic)))
	})
	return ck.findings
}

// Worst returns the highest severity among findings, or Fine if there are none.
func Worst(findings []Finding) Severity {
	worst := Fine
	for _, f := range findings {
		worst = max(worst, f.Severity)
	}
	return worst
}

// checker collects findings.
type checker struct{ findings []Finding }

// add adds a finding, with its subject, its description and its remedy.
func (ck *checker) add(s Severity, t Topic, about, found, remedy string) {
	ck.addListing(s, t, about, nil, found, remedy)
}

// addListing adds a finding whose text may name only some of its instances.
func (ck *checker) addListing(s Severity, t Topic, about string, instances []string, found, remedy string) {
	ck.findings = append(ck.findings,
		Finding{Severity: s, Topic: t, About: about, Found: found, Remedy: remedy, Instances: instances})
}

func (ck *checker) checkDisarmed(f Facts, h computeHosts) {
	for _, d := range f.Disarmed {
		about, what, arm := d.Host, "This host is disarmed, and is not evacuated if it fails", "nova-evac arm "+d.Host
		if d.Host == record.AllHosts {
			about, what, arm = "", "Evacuation is disarmed, and no failed host is evacuated", "nova-evac arm"
		}
		if d.Parks {
			arm = "nova-evac maintenance --end " + d.Host
		}
		if isRemoved(f, h, d.Host) {
			ck.add(Warning, Disarmed, about, "Neither the cluster nor Nova has this host, and it is still disarmed. "+
				"A new host of that name would not be evacuated", "if the host was removed: "+arm)
			continue
		}
		if !d.Until.IsZero() {
			what += " before " + d.Until.UTC().Format(time.RFC3339)
		}
		ck.add(Warning, Disarmed, about, what+". The operator's reason: "+d.Reason, "to rearm now: "+arm)
	}
}

// isRemoved reports whether the cluster and Nova have both answered, and neither has the host of a window.
func isRemoved(f Facts, h computeHosts, host string) bool {
	if host == record.AllHosts || f.Cluster == nil || h.directory == nil {
		return false
	}
	return !f.Cluster.Config.ConfiguredNodes().Has(host) && h.directory.Named(host).State == hostname.Unknown
}

// oneLine renders an error on one line. A joined error would otherwise take several.
func oneLine(err error) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(strings.TrimSpace(err.Error()), "\n", "; ")), " ")
}

// abridged lists the first few names, and the number of the others.
func abridged(names []string) string { return hostname.Abridged(names, maxNamed) }

const maxNamed = 4

// abridgedInstances is abridged for the instances of a finding: see addListing.
func abridgedInstances(names []string) string {
	return hostname.AbridgedInstances(names, maxNamed, "nova-evac check --output json")
}

// describeInstances counts instances and names a few: "2 instances (web, db)".
func describeInstances(names []string) string {
	return count(len(names), "instance") + " (" + abridgedInstances(names) + ")"
}

// soleName returns the name if there is only one, and "" otherwise. A list would make the ABOUT column grow with the
// cluster.
func soleName(names []string) string {
	if len(names) == 1 {
		return names[0]
	}
	return ""
}

// count returns n with its noun, in the singular or the plural.
func count(n int, noun string) string { return screen.Plural(n, noun, noun+"s") }
