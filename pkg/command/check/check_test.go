package check

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/status"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// sticky is the stickiness of compute-1 in the recorded CIB. stickyDefault ends a configuration with a default one.
const (
	sticky        = `value="1" id="compute-1-meta_attributes-resource-stickiness"`
	stickyDefault = `<rsc_defaults><meta_attributes id="d"><nvpair id="ds" name="resource-stickiness" ` +
		`value="INFINITY"/></meta_attributes></rsc_defaults></configuration>`
)

// sound puts metrics before the supervisors' lastParameter.
const (
	metrics       = `<nvpair name="metrics" value="127.0.0.1:9817"/>`
	lastParameter = `<nvpair name="tenant_name" value="admin" id="nova-evacuate`
)

// edits are pairs: a text in the CIB, and the text that replaces it.
type edits []string

// sound returns the facts of a cluster and a cloud without faults: three controllers, three compute hosts with
// an instance each, and room for all.
func sound(t *testing.T, change edits) Facts {
	t.Helper()
	text, err := os.ReadFile("../../pacemaker/cib/testdata/lab.xml")
	if err != nil {
		t.Fatal(err)
	}
	xml := strings.ReplaceAll(string(text), `name="password" value="secret"`, `name="password" value="lrm://"`)
	xml = strings.Replace(xml, lastParameter, metrics+lastParameter, 1)
	for at := 0; at+1 < len(change); at += 2 {
		if !strings.Contains(xml, change[at]) {
			t.Fatalf("the CIB has no %s", change[at])
		}
		xml = strings.ReplaceAll(xml, change[at], change[at+1])
	}
	configuration, err := cib.Parse([]byte(xml))
	if err != nil {
		t.Fatal(err)
	}
	view := cluster.View{Quorum: true, Nodes: map[string]cluster.Node{}}
	var resources []cluster.Resource
	for _, name := range []string{"ctl1", "ctl2", "ctl3"} {
		view.Nodes[name] = cluster.Node{Online: true}
		resources = append(resources, cluster.Resource{ID: "nova-evacuate", Active: true, Managed: true,
			Nodes: []string{name}})
	}
	for _, id := range []string{"bmc-ctl", "bmc", "fence-nova"} {
		resources = append(resources, cluster.Resource{ID: id, Active: true, Managed: true, Nodes: []string{"ctl1"}})
	}
	c := &Cloud{Accounts: []Credentials{{Resources: "nova-evacuate, fence-nova", Roles: []string{"admin"}}}, Reached: true,
		Instances: map[string]forecast.Result[[]nova.Server]{},
		Placement: forecast.Result[forecast.Placement]{Value: forecast.Placement{Usage: map[string]nova.ProviderUsage{}}}}
	for n := 1; n <= 3; n++ {
		host := fmt.Sprintf("compute-%d", n)
		view.Nodes[host] = cluster.Node{Online: true, Remote: true}
		c.Services.Value = append(c.Services.Value,
			nova.Service{ID: "s" + host, Host: host, Zone: "nova", Up: true, Enabled: true, Updated: noon})
		c.addHost(host, map[string]int64{"VCPU": 8, "MEMORY_MB": 4096, "DISK_GB": 100})
		c.boot(host, "vm-"+host, 1, 1024)
	}
	versions := map[string]string{"ctl1": "1.0", "ctl2": "1.0", "ctl3": "1.0"}
	return Facts{Now: noon, Cluster: &Cluster{Config: configuration, View: view, Resources: resources,
		GateVersions: map[string]string{"compute-1": "1.0", "compute-2": "1.0", "compute-3": "1.0"},
		Versions:     versions, Results: map[string]map[string]cluster.Result{"ctl1": {}, "ctl2": {}}},
		Cloud: c, Supervisor: settings.Settings{Refence: true, InstanceMonitor: true,
			InstanceMonitorIsSet: true}, Version: "1.0"}
}

// powerDevice is a fence device with the settings that setup gives it.
func powerDevice(id, agent string) string {
	return `<primitive id="` + id + `" class="stonith" type="` + agent + `">` +
		`<instance_attributes><nvpair name="pcmk_off_retries" value="20"/></instance_attributes>` +
		`<operations><op name="start" on-fail="ignore"/></operations>` +
		`<meta_attributes><nvpair name="resource-stickiness" value="1"/></meta_attributes></primitive>`
}

// addHost adds a host to placement.
func (c *Cloud) addHost(host string, total map[string]int64) {
	p := &c.Placement.Value
	room := nova.ProviderUsage{Inventories: map[string]nova.Inventory{}, Allocations: map[string]map[string]int64{}}
	for class, amount := range total {
		room.Inventories[class] = nova.Inventory{Total: amount, Ratio: 1, MinUnit: 1, MaxUnit: amount, Step: 1}
	}
	p.Providers = append(p.Providers, nova.Provider{ID: "p" + host, Name: host, Root: "p" + host})
	p.Hypervisors = append(p.Hypervisors, nova.Hypervisor{ID: "p" + host, Host: host, Type: "QEMU"})
	p.Usage["p"+host] = room
}

// boot adds an instance to a host.
func (c *Cloud) boot(host, name string, cpus, memory int64) *nova.Server {
	c.Placement.Value.Usage["p"+host].Allocations[name] = map[string]int64{"VCPU": cpus, "MEMORY_MB": memory}
	asked := c.Instances[host]
	asked.Value = append(asked.Value, nova.Server{ID: name, Name: name, Host: host, VMState: "active"})
	c.Instances[host] = asked
	return &asked.Value[len(asked.Value)-1]
}

func (c *Cloud) service(host string) *nova.Service {
	at := slices.IndexFunc(c.Services.Value, func(s nova.Service) bool { return s.Host == host })
	return &c.Services.Value[at]
}

// brief is a finding without its words.
func brief(f Finding) string { return fmt.Sprintf("%s %s %s", f.Severity, f.Topic, f.About) }

// readable fails the test for a finding that an operator would have to read twice. A finding is whole sentences of 25
// words at most, and says what to do if something is wrong.
func readable(t *testing.T, f Finding) {
	t.Helper()
	first, _ := utf8.DecodeRuneInString(f.Found)
	if !unicode.IsUpper(first) && !strings.HasPrefix(f.Found, f.About) &&
		!regexp.MustCompile(`^([a-z_-]+=|nova-evac |\d)`).MatchString(f.Found) {
		t.Errorf("%s: this is no sentence: %s", brief(f), f.Found)
	}
	for _, sentence := range regexp.MustCompile(`[.:] `).Split(f.Found, -1) {
		if n := len(strings.Fields(sentence)); n > 25 {
			t.Errorf("%s: %d words in one sentence: %s", brief(f), n, sentence)
		}
	}
	if regexp.MustCompile(`\b(crm|pcs) `).MatchString(f.Remedy) {
		t.Errorf("%s: not every cluster has this tool: %s", brief(f), f.Remedy)
	}
	if f.Severity >= Warning && f.Remedy == "" {
		t.Errorf("%s: nobody learns what to do: %s", brief(f), f.Found)
	}
}

func TestNothingIsFoundWhereAllIsWell(t *testing.T) {
	findings := withoutUsualHints(Findings(sound(t, nil)))
	if len(findings) != 3 || Worst(findings) != Fine || findings[0].Topic != Gate ||
		findings[1].Found != "The supervisors of ctl1, ctl2, ctl3 run, and report no fault (version 1.0)" || findings[2].Topic != NPlusOne {
		t.Errorf("%+v", findings)
	}
}

func TestWindowOfARemovedHostSaysHowToEndIt(t *testing.T) {
	for host, want := range map[string]string{
		"compute-1": "to rearm now: nova-evac maintenance --end compute-1",
		"compute-9": "if the host was removed: nova-evac maintenance --end compute-9",
	} {
		f := sound(t, nil)
		f.Disarmed = []record.Disarmed{{Host: host, Parks: true}}
		if got := Findings(f)[0].Remedy; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestASupervisorThatDoesNotRunIsNamedWithTheReason(t *testing.T) {
	const reason = "password_file /etc/nova-evac/password: no such file"
	for _, c := range []struct {
		name   string
		change func(*Cluster)
		want   string
	}{
		{"it was never started", func(c *Cluster) { c.Resources = c.Resources[1:] },
			"It is not running on ctl1 (" + reason + ")"},
		{"it has failed", func(c *Cluster) { c.Resources[0].Failed = true }, "It failed on ctl1 (" + reason + ")"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := sound(t, nil)
			c.change(f.Cluster)
			f.Cluster.Results["ctl1"]["nova-evacuate"] = cluster.Result{Action: "start", Code: 5, Reason: reason}
			if findings := Findings(f); findings[0].Found != c.want {
				t.Errorf("%+v", findings)
			}
		})
	}
}

func TestFindings(t *testing.T) {
	const amphora = "amphora-0b5e1f7c-3d52-4a0e-9a57-6f0c8a52d1e4"
	found := map[Topic]bool{}
	defer func() {
		for _, topic := range topics {
			if !found[topic] && !t.Failed() {
				t.Errorf("no case finds anything of %s", topic)
			}
		}
	}()
	refusal := func(code int) error { return &nova.Error{Op: "ask", Kind: nova.ErrRefused, Code: code, Message: "no"} }
	hidden := &nova.Error{Op: "ask", Kind: nova.ErrRefused, Policy: "os_compute_api:os-extended-server-attributes",
		Message: "hidden"}
	level := `devices="bmc,fence-nova" id="fencing-2"` // of compute-1
	// sbd gives the cluster watchdogs, and compute-1 a level with these devices.
	sbd := func(devices string) edits {
		return edits{level, `devices="` + devices + `" id="fencing-2"`, `name="have-watchdog" value="false"`,
			`name="have-watchdog" value="true"/><nvpair name="stonith-watchdog-timeout" value="20s"`}
	}
	// member turns compute-1 into a full member.
	member := func(f *Facts) {
		c := &f.Cluster.Config
		c.Primitives = slices.DeleteFunc(c.Primitives, func(p cib.Primitive) bool { return p.ID == "compute-1" })
		c.Nodes = append(c.Nodes, cib.Node{Name: "compute-1"})
		f.Cluster.Resources = append(f.Cluster.Resources,
			cluster.Resource{ID: "nova-evacuate", Active: true, Managed: true, Nodes: []string{"compute-1"}})
		f.Cluster.Versions["compute-1"] = f.Version
		f.Cluster.View.Nodes["compute-1"] = cluster.Node{Online: true}
	}
	gatedMember := func(f *Facts) { member(f); f.Supervisor.Refence = false }
	// onlyOnCompute1 has a watchdog device list that node alone.
	onlyOnCompute1 := edits{`</resources>`, `<primitive id="watchdog" class="stonith" type="fence_watchdog">` +
		`<instance_attributes><nvpair name="pcmk_host_list" value="compute-1"/></instance_attributes></primitive></resources>`}
	// ignored gives a device an ignored failure, and a last monitor with this exit code.
	ignored := func(id string, code int) func(*Facts) {
		return func(f *Facts) {
			at := slices.IndexFunc(f.Cluster.Resources, func(r cluster.Resource) bool { return r.ID == id })
			f.Cluster.Resources[at].FailureIgnored = true
			f.Cluster.Results["ctl1"][id] = cluster.Result{Action: "monitor", Code: code}
		}
	}
	foreign := edits{`</resources>`, `<primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2"/>` +
		`<clone id="haproxy-clone"><primitive id="haproxy" class="systemd" type="haproxy"/></clone>` +
		`<clone id="ping-clone"><primitive id="ping" class="ocf" provider="pacemaker" type="ping"/></clone></resources>`}
	// probe adds the probe of the storage network. watched has it run on compute-1, with this result.
	probe := func(more ...string) edits {
		return append(edits{`</resources>`, `<clone id="net-clone"><primitive id="net" class="ocf" type="ping">` +
			`<instance_attributes><nvpair name="name" value="storage"/><nvpair name="dampen" value="480h"/>` +
			`</instance_attributes><operations><op name="stop" on-fail="ignore"/>` +
			`<op name="monitor" interval="10s" on-fail="ignore"/></operations></primitive></clone></resources>`}, more...)
	}
	watched := func(code int) func(*Facts) {
		return func(f *Facts) {
			f.Supervisor.Health = settings.Health{Attributes: []string{"storage"}, FenceAfter: time.Hour}
			f.Cluster.Attributes = map[string]map[string]string{"storage": {"compute-1": "1"}}
			f.Cluster.Results["compute-1"] = map[string]cluster.Result{"net": {Action: "monitor", Code: code}}
		}
	}
	// asked gives compute-1 a level that asks it before its power is cut, by a device with these parameters.
	asked := func(parameters string, more ...string) edits {
		return append(edits{`<primitive id="bmc" `,
			`<primitive id="patience" class="stonith" type="fence_nova_patience"><instance_attributes id="p">` + parameters +
				`</instance_attributes></primitive><primitive id="bmc" `,
			`index="1" ` + level, `index="2" ` + level +
				`/><fencing-level target="compute-1" index="1" devices="patience" id="fencing-9"`,
			`value="120s" id="compute-1-meta_attributes-failure-timeout"`,
			`value="300s" id="compute-1-meta_attributes-failure-timeout"`}, more...)
	}
	const limits = `<nvpair name="pcmk_host_list" value="compute-1"/><nvpair name="pcmk_action_limit" value="-1"/>` +
		`<nvpair name="pcmk_off_retries" value="1"/><nvpair name="pcmk_off_timeout" value="120s"/>`
	for _, test := range []struct {
		sentence string
		cib      edits
		change   func(f *Facts)
		want     []string
	}{
		{"Pacemaker is too old", edits{`"2.1.6"`, `"2.1.2"`},
			func(f *Facts) { f.PacemakerErr = f.Cluster.Config.CheckPacemakerVersion() }, []string{"broken pacemaker "}},
		{"Pacemaker 2.1.5 fences a host whose pacemaker_remote restarts", edits{`"2.1.6"`, `"2.1.5-a3f44794f94"`},
			nil, []string{"hint patching "}},
		{"the supervisors have no access to RabbitMQ", nil, func(f *Facts) { f.Queues = &RPCQueues{} },
			[]string{"hint queues "}},
		{"an instance monitor does not run", nil, func(f *Facts) {
			f.Monitors = &InstanceMonitors{Errs: map[string]error{"compute-1": instancemonitor.ErrRefused}}
		}, []string{"warning instance-monitor compute-1", "hint detection power-cut"}},

		// The cloud.
		{"a login that fails is the first finding, and says nothing of the cloud", nil, func(f *Facts) {
			f.Cloud = &Cloud{Accounts: []Credentials{{Err: refusal(401)}}}
		}, []string{"broken login you"}},
		{"the hook's own credentials are tried, too", nil, func(f *Facts) {
			f.Cloud.Accounts = append(f.Cloud.Accounts, Credentials{Resources: "fence-nova", Err: refusal(401)})
		}, []string{"broken login fence-nova"}},
		{"a user who may not list services lacks a policy", nil, func(f *Facts) {
			f.Cloud.Accounts = append(f.Cloud.Accounts, Credentials{Resources: "fence-nova", Err: refusal(403)})
		}, []string{"broken policy os_compute_api:os-services:list"}},
		{"a user without the role admin may be refused", nil, func(f *Facts) {
			f.Cloud.Accounts[0].Roles = []string{"member"}
		}, []string{"warning policy nova-evacuate, fence-nova"}},
		{"unless Nova has shown that its role suffices", nil, func(f *Facts) {
			f.Cloud.Accounts[0].Roles, f.Cloud.Accounts[0].IsProven = []string{"operator"}, true
		}, nil},
		{"Keystone does not say when the credentials expire", nil,
			func(f *Facts) { f.Cloud.Accounts[0].ExpiryErr = refusal(403) }, []string{"hint login nova-evacuate, fence-nova"}},
		{"a certificate expires", nil, func(f *Facts) {
			f.Cloud.Accounts[0].Certificates = expiring("api:5000", expiryNotice-time.Second)
		}, []string{"warning certificates api"}},
		{"a certificate has more time", nil,
			func(f *Facts) { f.Cloud.Accounts[0].Certificates = expiring("api:5000", expiryNotice) }, nil},
		{"the broker's and the webhook's certificates expire", nil, func(f *Facts) {
			f.Queues = &RPCQueues{Brokers: []broker.Report{{Certificates: expiring("rabbit:5671", time.Hour)}}}
			f.Webhook.Certificates = expiring("alerts", time.Hour)
		}, []string{"warning certificates rabbitmq", "warning certificates webhook"}},
		{"nobody would be alerted", edits{metrics, ""}, nil, []string{"warning alerts nova-evacuate"}},
		{"a webhook suffices, also as a secret", edits{metrics, `<nvpair name="webhook" value="lrm://"/>`}, nil, nil},
		{"the webhook cannot be used", nil, func(f *Facts) { f.Webhook.Err = errors.New("no such host") },
			[]string{"warning alerts webhook"}},
		{"the hosts' protection is unknown", nil, func(f *Facts) { f.StatusErr = errors.New("no answer") },
			[]string{"warning hosts "}},
		{"the scheduler does not say where resources may run", nil,
			func(f *Facts) { f.Cluster.MayRunErr = errors.New("no answer") }, []string{"hint resources "}},
		{"a host that is mapped to no cell cannot be judged", nil,
			func(f *Facts) { f.Cloud.Placement.Value.Hypervisors = f.Cloud.Placement.Value.Hypervisors[:2] },
			[]string{"warning n+1 compute-3", "hint instances no-hypervisor", "hint n+1 "}},
		{"Neutron does not say which hosts have a network", nil, func(f *Facts) {
			f.Cloud.NetworkAgents.Err = &nova.Error{Kind: nova.ErrAnswered, Code: 500, Message: "no"}
		}, []string{"hint nova ", "hint n+1 "}},
		{"a user who does not find a listed instance of another project cannot evacuate it", nil, func(f *Facts) {
			f.Cloud.Accounts[0].Roles = []string{"evacuator"}
			f.Cloud.Accounts[0].OtherProjectsErr = &nova.Error{Op: "show", Kind: nova.ErrNotFound, Code: 404, Message: "no"}
		}, []string{"broken policy nova-evacuate, fence-nova"}},
		{"a user who may not fetch an instance of another project lacks a policy", nil,
			func(f *Facts) { f.Cloud.Accounts[0].OtherProjectsErr = refusal(403) },
			[]string{"broken policy os_compute_api:servers:show"}},
		{"a failure to fetch an instance of another project is not blamed on the role", nil,
			func(f *Facts) { f.Cloud.Accounts[0].OtherProjectsErr = refusal(500) }, []string{"broken nova "}},
		{"a user who may not force hosts down lacks a policy", nil, func(f *Facts) { f.Cloud.MayChangeErr = refusal(403) },
			[]string{"broken policy os_compute_api:os-services:update"}},
		{"a user who may not read evacuation records lacks a policy", nil,
			func(f *Facts) { f.Cloud.MigrationsErr = refusal(403) },
			[]string{"broken policy os_compute_api:os-migrations:index"}},
		{"a role from which fields are hidden is named once, with the policy", nil, func(f *Facts) {
			for host := range f.Cloud.Instances {
				f.Cloud.Instances[host] = forecast.Result[[]nova.Server]{Err: hidden}
			}
		}, []string{"broken policy os_compute_api:os-extended-server-attributes", "hint n+1 "}},
		{"a question that fails is no policy", nil, func(f *Facts) { f.Cloud.MigrationsErr = refusal(500) },
			[]string{"broken nova "}},
		{"a cloud without a conductor evacuates nothing", nil,
			func(f *Facts) { f.Cloud.MissingServices.Value = []string{"nova-conductor"} },
			[]string{"broken nova-services "}},
		{"an old Nova does not tell of cells", nil, func(f *Facts) { f.Cloud.Microversion = "2.60" },
			[]string{"hint microversion "}},
		{"a catalogue may lack placement", nil,
			func(f *Facts) { f.Cloud.NoPlacement, f.Cloud.Placement = true, forecast.Result[forecast.Placement]{} },
			[]string{"warning catalogue "}},
		{"a clock that only heartbeats show may agree", nil, func(f *Facts) {
			f.Cloud.Skew = nova.Skew{Min: -4 * time.Second, Max: 6 * time.Second, ByHeartbeats: true}
		}, nil},
		{"clocks that are seconds apart are a hint", nil,
			func(f *Facts) { f.Cloud.Skew = nova.Skew{Min: 4 * time.Second, Max: 5 * time.Second} },
			[]string{"hint clock "}},
		{"clocks that are half a second apart agree", nil,
			func(f *Facts) { f.Cloud.Skew = nova.Skew{Min: -time.Second / 2, Max: time.Second / 2} }, nil},
		{"a clock that is far behind Nova's is named", nil,
			func(f *Facts) { f.Cloud.Skew = nova.Skew{Min: -time.Minute, Max: -time.Minute} },
			[]string{"warning clock "}},
		{"Nova's own clocks may be apart", nil,
			func(f *Facts) { f.Cloud.Skew = nova.Skew{Min: -7 * time.Second, Max: 7 * time.Second} },
			[]string{"warning clock "}},

		{"a clock of another controller is named with its node", nil, func(f *Facts) {
			f.Cluster.Clocks = map[string]time.Duration{"ctl2": time.Minute, "ctl3": time.Second}
		}, []string{"warning clock ctl2"}},

		// The cluster.
		{"without stonith nothing is ever evacuated",
			edits{`"stonith-enabled" value="true"`, `"stonith-enabled" value="false"`}, nil,
			[]string{"broken stonith stonith-enabled"}},
		{"stonith is on unless it is off", edits{`name="stonith-enabled"`, `name="other"`}, nil, nil},
		{"in maintenance nothing begins, and all is unmanaged", nil, func(f *Facts) {
			f.Cluster.View.MaintenanceMode = true
			for n := range f.Cluster.Resources {
				f.Cluster.Resources[n].Managed = false
			}
		}, []string{"broken stonith maintenance-mode"}},
		{"a part without quorum does nothing", nil, func(f *Facts) { f.Cluster.View.Quorum = false },
			[]string{"broken quorum "}},
		{"no-quorum-policy=ignore has halves fence each other",
			edits{`name="dc-deadtime" value="20s"`, `name="no-quorum-policy" value="ignore"`}, nil,
			[]string{"warning quorum no-quorum-policy"}},
		{"a stonith-timeout may be too short", edits{`"stonith-timeout" value="60s"`, `"stonith-timeout" value="8s"`}, nil,
			[]string{"warning timeout stonith-timeout", "warning timeout fence-nova"}},
		{"a host is fenced after the other without concurrent-fencing",
			edits{`name="concurrent-fencing"`, `name="other"`}, nil,
			[]string{"hint stonith concurrent-fencing"}},
		{"Pacemaker 3 fences at once by itself",
			edits{`name="concurrent-fencing"`, `name="other"`, `crm_feature_set="3.16.1"`, `crm_feature_set="3.20.0"`}, nil,
			nil},
		{"a node that nobody has seen is not off",
			edits{`name="load-threshold" value="0%"`, `name="startup-fencing" value="false"`}, nil,
			[]string{"broken stonith startup-fencing", "hint stonith load-threshold"}},
		{"a busy cluster throttles itself", edits{`name="load-threshold"`, `name="other"`}, nil,
			[]string{"hint stonith load-threshold"}},
		{"a CIB that takes no change keeps no record", nil, func(f *Facts) { f.Cluster.WriteErr = store.ErrUnavailable },
			[]string{"broken cib "}},

		{"no compute host can be fenced", nil, func(f *Facts) {
			f.StatusHosts = []status.Host{{Host: "*", Phase: status.Unprotected, Cause: status.Unfenceable, WaitingFor: "None."}}
		}, []string{"broken power "}},
		{"two BMCs have failed their proofs", nil, func(f *Facts) {
			f.StatusHosts = []status.Host{{Host: "c1", Phase: status.Unprotected, Cause: status.WrongBMC, WaitingFor: "Off."}}
			f.MismatchedBMCs = []string{"c2"}
		}, []string{"broken power c1", "warning power c2"}},
		{"a controller cannot", nil, func(f *Facts) {
			f.StatusHosts = []status.Host{{Host: "ctl2", Phase: status.Unprotected, Cause: status.Unfenceable, WaitingFor: "One."}}
		}, []string{"warning hosts ctl2"}},
		{"an address and a cloned service may run on compute hosts", foreign,
			func(f *Facts) { f.Cluster.MayRun = func(string, string) bool { return true } },
			[]string{"warning resources vip", "warning resources haproxy-clone"}},
		{"one is confined to the controllers, and one to the compute hosts", foreign, func(f *Facts) {
			f.Cluster.MayRun = func(id, node string) bool { return strings.HasPrefix(node, "ctl") == (id == "vip") }
		}, nil},
		{"the example's probe is fine", probe(), watched(0), nil},
		{"a probe is paused", probe(`<clone id="net-clone">`,
			`<clone id="net-clone"><meta_attributes><nvpair name="maintenance" value="true"/></meta_attributes>`),
			watched(0), []string{"warning health net"}},
		{"a probe hangs on a host", probe(), watched(1), []string{"warning health net"}},
		{"a probe fences its host", probe(`interval="10s" on-fail="ignore"`, `interval="10s" on-fail="fence"`), watched(0),
			[]string{"warning health net"}},
		{"its failed stop does", probe(`<op name="stop" on-fail="ignore"/>`, ``), watched(0), []string{"warning health net"}},
		{"its changes start transitions", probe(`480h`, `5s`), watched(0), []string{"warning health net"}},
		{"no node has a misspelt attribute", probe(), func(f *Facts) {
			f.Supervisor.Health.Attributes, f.Cluster.Attributes = []string{"storag"}, map[string]map[string]string{"storag": {}}
		}, []string{"warning health health_attributes"}},
		{"a script sets an attribute that is meant to fence", nil, watched(0), []string{"warning health health_attributes"}},
		{"a rule names a project by its name", nil, func(f *Facts) {
			f.Cloud.Dangling = []rules.Dangling{{Parameter: "instance_rules", Warning: "It matches nothing"}}
		}, []string{"warning instances instance_rules"}},
		{"hosts that status names", nil, func(f *Facts) {
			f.StatusHosts = []status.Host{
				{Host: "compute-1", Phase: status.Unfenced, Cause: status.Rebooted, WaitingFor: "Both have rebooted."},
				{Host: "compute-2", Phase: status.Unfenced, Cause: status.Rebooted, WaitingFor: "Both have rebooted."},
				{Host: "compute-3", Phase: status.Unprotected, Cause: status.NotMonitored, WaitingFor: "It is not monitored."},
				{Host: "compute-4", Phase: status.Unprotected, Cause: status.NoHook, WaitingFor: "The topic level has this."},
				{Host: "compute-5", Phase: record.Evacuating, WaitingFor: "The topic down has this."},
			}
		}, []string{"warning hosts ", "warning hosts compute-3"}},

		{"ACLs that let a host read, and not park itself", nil, func(f *Facts) { withACLs(f, "compute-1", "compute-2") },
			[]string{"warning acls compute-3"}},
		{"an unmanaged connection", edits{sticky, sticky + `/><nvpair name="is-managed" value="false"`}, nil,
			[]string{"warning unmanaged compute-1"}},
		{"what is disarmed is named", nil, func(f *Facts) {
			f.Disarmed = []record.Disarmed{{Host: record.AllHosts, Reason: "a new switch"},
				{Host: "compute-1", Until: noon, Reason: "a new disk"}}
		}, []string{"warning disarmed ", "warning disarmed compute-1"}},

		// Fencing levels.
		{"a host without a hook in its level is never evacuated", edits{level, `devices="bmc" id="fencing-2"`}, nil,
			[]string{"broken level compute-1"}},
		{"a hook before the power records a host that runs", edits{level, `devices="fence-nova,bmc" id="fencing-2"`}, nil,
			[]string{"broken level compute-1"}},
		{"a hook without power does, too", edits{level, `devices="fence-nova" id="fencing-2"`}, nil,
			[]string{"broken level compute-1"}},
		{"so does one behind fence_kdump, which powers nothing", edits{level, `devices="kdump,fence-nova" id="fencing-2"`,
			`<primitive id="bmc" `, `<primitive id="kdump" class="stonith" type="fence_kdump"/><primitive id="bmc" `}, nil,
			[]string{"broken level compute-1"}},
		{"with the power behind it all is well", edits{level, `devices="kdump,bmc,fence-nova" id="fencing-2"`,
			`<primitive id="bmc" `, `<primitive id="kdump" class="stonith" type="fence_kdump"/><primitive id="bmc" `}, nil, nil},
		{"so does one behind a device that cuts storage, as its metadata says",
			edits{level, `devices="san,fence-nova" id="fencing-2"`,
				`<primitive id="bmc" `, `<primitive id="san" class="stonith" type="fence_newsan"/><primitive id="bmc" `},
			func(f *Facts) {
				f.Cluster.Config.FenceActions = map[string][]string{"fence_newsan": {"on", "off", "status"},
					"fence_lab": {"on", "off", "reboot"}}
			}, []string{"broken level compute-1"}},
		{"a level that cuts no power leaves the instances down", edits{level, `devices="kdump" id="fencing-2"`,
			`<primitive id="bmc" `, `<primitive id="kdump" class="stonith" type="fence_kdump"/><primitive id="bmc" `}, nil,
			[]string{"broken level compute-1"}},
		{"a host may be asked before its power is cut", asked(limits), nil, nil},
		{"a device that asks needs time, and for all hosts at once",
			asked(`<nvpair name="pcmk_host_list" value="compute-1"/>`), nil,
			[]string{"warning patience patience", "warning patience patience", "warning patience patience"}},
		{"failures have to be remembered for longer than hosts are asked",
			asked(limits, `value="300s" id="compute-1`, `value="150s" id="compute-1`), nil,
			[]string{"warning patience patience"}},
		{"what is no clone runs twice when a host is spared",
			asked(limits, `<clone id="nova-evacuate-clone">`,
				`<primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2"/><clone id="nova-evacuate-clone">`),
			func(f *Facts) {
				f.Cluster.MayRun = func(id, node string) bool { return id == "vip" && node == "compute-1" }
			}, []string{"broken patience vip"}},
		{"a device that asks fails a level in which it is not alone",
			asked(limits, `devices="patience"`, `devices="patience,bmc,fence-nova"`), nil, []string{"broken level compute-1"}},
		{"one behind the power asks too late",
			asked(limits, `index="1" devices="patience"`, `index="3" devices="patience"`), nil,
			[]string{"broken level compute-1"}},
		{"with nothing behind it no power is ever cut",
			append(asked(limits), `target="compute-1" index="2" `+level, `target="compute-8" index="2" `+level), nil,
			[]string{"broken level compute-1", "hint level compute-8"}},
		{"a device that asks may be for another host", asked(strings.Replace(limits, "compute-1", "compute-2", 1)), nil,
			[]string{"warning level compute-1"}},
		{"a controller that no device fences stops the others",
			edits{`<fencing-level target="ctl1"`, `<fencing-level target="ctl9"`, `value="ctl1 ctl2 ctl3"`,
				`value="ctl2 ctl3"`}, nil,
			[]string{"warning power ctl1", "hint level ctl9"}},
		{"a hook between two power devices does, too", edits{level, `devices="bmc,fence-nova,bmc-2" id="fencing-2"`,
			`<primitive id="bmc" `, powerDevice("bmc-2", "fence_lab") + `<primitive id="bmc" `},
			func(f *Facts) {
				f.Cluster.Resources = append(f.Cluster.Resources, cluster.Resource{ID: "bmc-2", Active: true})
			}, []string{"broken level compute-1"}},
		{"a second level needs the hook as well",
			edits{`<fencing-level target="compute-1"`,
				`<fencing-level id="two" index="2" target="compute-1" devices="bmc"/><fencing-level target="compute-1"`}, nil,
			[]string{"broken level compute-1"}},
		{"a host without a level may be fenced by the hook alone", edits{`target="compute-1"`, `target="nobody"`}, nil,
			[]string{"broken level compute-1", "hint level nobody"}},
		{"a host without a level that no hook is for is never evacuated",
			edits{`target="compute-1"`, `target="nobody"`, "compute-1:compute-1;", ""}, nil,
			[]string{"broken level compute-1", "hint level nobody"}},
		{"a level may name a device that is not there", edits{level, `devices="ipmi,bmc,fence-nova" id="fencing-2"`}, nil,
			[]string{"broken level compute-1"}},
		{"a remote node's watchdog fences nothing", sbd("watchdog"), nil, []string{"broken watchdog compute-1"}},
		{"not as a second level either",
			append(sbd("bmc,fence-nova"), level, level+`/><fencing-level id="w" index="2" target="compute-1" devices="watchdog"`),
			nil, []string{"broken watchdog compute-1"}},
		{"a watchdog works without sbd on the coordinator",
			slices.Concat(sbd("watchdog"), onlyOnCompute1, edits{`watchdog" value="true"`, `watchdog" value="false"`}),
			gatedMember, nil},
		{"the watchdogs of other nodes fence no controller",
			slices.Concat(sbd("bmc,fence-nova"), onlyOnCompute1, edits{`"ctl1 ctl2 ctl3"`, `"ctl2 ctl3"`,
				`<fencing-level target="ctl1" index="1" devices="bmc-ctl" id="fencing"/>`, ""}),
			nil, []string{"warning power ctl1"}},
		{"a watchdog needs the gate", sbd("watchdog"), member, []string{"broken gate compute-1"}},
		{"a watchdog with refence=no has it", sbd("watchdog"), gatedMember, nil},
		{"a hook behind the watchdog is never called", sbd("watchdog,fence-nova"), gatedMember,
			[]string{"broken level compute-1"}},
		{"a hook before the watchdog comes too early", sbd("fence-nova,watchdog"), gatedMember,
			[]string{"broken level compute-1"}},
		{"a watchdog's host that no hook is for is not recorded", append(sbd("watchdog"), "compute-1:compute-1;", ""), gatedMember,
			[]string{"broken level compute-1"}},
		{"a watchdog on which the cluster does not rely fails", edits{level, `devices="watchdog" id="fencing-2"`}, gatedMember,
			[]string{"broken level compute-1"}},
		{"a hook that is not for a node fails its level", edits{"compute-1:compute-1;", ""}, nil,
			[]string{"broken level compute-1"}},
		{"a power device that is not for a node fails its level",
			edits{`value="compute-1 compute-2 compute-3"`, `value="compute-1 compute-2"`}, nil,
			[]string{"broken level compute-3"}},
		{"the hook of before beside ours tells Nova twice",
			edits{`<primitive id="bmc" `, `<primitive id="old" class="stonith" type="fence_compute"/><primitive id="bmc" `,
				level, `devices="bmc,old,fence-nova" id="fencing-2"`}, nil, []string{"warning level compute-1"}},
		{"a cluster without a hook learns nothing", edits{`type="fence_nova_evac"`, `type="fence_kdump"`}, nil,
			[]string{"broken hook ", "broken level compute-1", "broken level compute-2", "broken level compute-3"}},

		{"Masakari has a host in a segment", nil,
			func(f *Facts) { f.Cloud.Masakari.Value = []nova.MasakariHost{{Name: "compute-1"}} }, []string{"hint masakari "}},

		{"a host keeps failing", nil, func(f *Facts) {
			f.Supervisor.Flapping.Within = time.Hour
			for n := range time.Duration(3) {
				f.Cloud.RecentEvacuations.Value = append(f.Cloud.RecentEvacuations.Value,
					nova.Migration{Source: "compute-1", Status: nova.StatusCompleted, Created: f.Now.Add(-n * time.Minute)})
			}
		}, []string{"warning unstable compute-1"}},

		// Devices.
		{"a hook that is stopped is not used", edits{`<primitive id="fence-nova" class="stonith" type="fence_nova_evac">`,
			`<primitive id="fence-nova" class="stonith" type="fence_nova_evac"><meta_attributes id="m">` +
				`<nvpair name="target-role" value="Stopped"/></meta_attributes>`}, nil,
			[]string{"broken hook fence-nova"}},
		{"a hook that runs for one host at a time", edits{`name="pcmk_action_limit"`, `name="pcmk_monitor_retries"`}, nil,
			[]string{"hint hook fence-nova"}},
		{"a hook that is switched off records nothing",
			edits{`name="pcmk_host_check" value="static-list"`, `name="record_only" value="Disabled"`}, nil,
			[]string{"broken hook fence-nova"}},
		{"a power device whose monitor fails may fail", nil, func(f *Facts) { f.Cluster.Resources[4].Failed = true },
			[]string{"warning power bmc"}},
		{"a hook that runs nowhere may fail", nil, func(f *Facts) { f.Cluster.Resources[5].Active = false },
			[]string{"warning hook fence-nova"}},
		{"a host map may name nodes of the past",
			edits{"compute-1:compute-1;", "compute-1:compute-1;compute-9:compute-9;"}, nil,
			[]string{"warning names fence-nova"}},
		{"a password in the CIB can be read by many",
			edits{`name="password" value="lrm://" id="fence-nova`, `name="password" value="secret" id="fence-nova`}, nil,
			[]string{"hint password fence-nova"}},
		{"and so can the supervisors'",
			edits{`name="password" value="lrm://" id="nova-evacuate`, `name="password" value="secret" id="nova-evacuate`}, nil,
			[]string{"hint password nova-evacuate"}},
		{"also under its older name",
			edits{`name="password" value="lrm://" id="nova-evacuate`, `name="passwd" value="secret" id="nova-evacuate`}, nil,
			[]string{"hint password nova-evacuate"}},
		{"and so can an application credential",
			edits{`name="password" value="lrm://" id="nova-evacuate`, `name="application_credential_secret" value="secret" id="nova-evacuate`}, nil,
			[]string{"hint password nova-evacuate"}},
		{"a hook may wait longer than it is given",
			edits{`name="pcmk_host_check" value="static-list"`, `name="nova_timeout" value="58"`}, nil,
			[]string{"warning timeout fence-nova"}},
		{"its own time limit goes before the cluster's",
			edits{`name="pcmk_host_check" value="static-list"`, `name="pcmk_off_timeout" value="7s"`}, nil,
			[]string{"warning timeout fence-nova"}},
		{"on has a time limit, too", edits{`name="pcmk_host_check" value="static-list"`, `name="on_wait" value="600"`},
			nil, []string{"warning timeout fence-nova"}},

		{"a parameter that does not exist changes nothing",
			edits{`name="pcmk_host_check" value="static-list"`, `name="nova_timeuot" value="9"`}, nil,
			[]string{"warning hook fence-nova"}},
		{"nor does one of the supervisors",
			edits{`name="password" value="lrm://" id="nova-evacuate`, `name="max_inflight" value="4" id="nova-evacuate`},
			nil, []string{"warning clone nova-evacuate"}},

		// The power.
		{"a device is restarted when its monitor fails", edits{`on-fail="ignore" id="bmc-monitor`, `id="bmc-monitor`}, nil,
			[]string{"hint power bmc"}},
		{"or when Pacemaker balances the controllers",
			edits{`name="resource-stickiness" value="1" id="bmc`, `name="x" value="1" id="bmc`}, nil,
			[]string{"hint power "}},
		{"an operator may want restarts", edits{`on-fail="ignore"`, `on-fail="restart"`}, nil, nil},
		{"a failure that Pacemaker ignores is reported", nil, ignored("bmc", 1), []string{"warning power bmc"}},
		{"also of a controller's device", nil, ignored("bmc-ctl", 1), []string{"warning power bmc-ctl"}},
		{"but not after the monitor has recovered", nil, ignored("bmc", 0), nil},
		{"a device without retries fails when it is busy", edits{`name="pcmk_off_retries" value="20"`, `name="x" value="y"`},
			nil, []string{"hint power "}},
		{"a reboot has its own retries",
			edits{`"stonith-action" value="off"`, `"stonith-action" value="reboot"`, `name="pcmk_reboot_retries"`, `name="x"`},
			nil, []string{"warning power stonith-action", "hint power bmc-ctl"}},
		{"an operator may choose fewer", edits{`name="pcmk_off_retries" value="20"`, `name="pcmk_off_retries" value="2"`},
			nil, nil},
		{"retries delay a fallback level",
			edits{level, level + `/><fencing-level id="two" index="2" target="compute-1" devices="pdu,fence-nova"`,
				`<primitive id="bmc" `, powerDevice("pdu", "fence_apc") + `<primitive id="bmc" `}, nil,
			[]string{"hint power bmc"}},
		{"a BMC may die with its host",
			edits{`id="bmc" class="stonith" type="fence_lab"`, `id="bmc" class="stonith" type="fence_ipmilan"`}, nil,
			[]string{"hint power "}},
		{"a PDU in a second level does not",
			edits{`<primitive id="bmc" class="stonith" type="fence_lab"`,
				powerDevice("pdu", "fence_apc") + `<primitive id="bmc" class="stonith" type="fence_ipmilan"`,
				`name="pcmk_off_retries" value="20" id="bmc-i`, `name="x" value="y" id="bmc-i`,
				`<fencing-level target="compute-1"`,
				`<fencing-level id="two" index="2" target="compute-1" devices="pdu,fence-nova"/>` +
					`<fencing-level target="compute-1"`}, func(f *Facts) {
				f.Cluster.Resources = append(f.Cluster.Resources, cluster.Resource{ID: "pdu", Active: true})
			}, []string{"hint power "}},
		{"a host that is on again at once is fenced twice",
			edits{`"stonith-action" value="off"`, `"stonith-action" value="reboot"`}, nil,
			[]string{"warning power stonith-action"}},
		{"also by the name that the option has since Pacemaker 3.0.2",
			edits{`"stonith-action" value="off"`, `"fencing-action" value="reboot"`},
			func(f *Facts) { f.Cluster.Config.FeatureSet = "3.20.5" }, []string{"warning power fencing-action"}},
		{"an older Pacemaker ignores that name", edits{`"stonith-action"`, `"fencing-action"`}, nil,
			[]string{"warning power stonith-action"}},
		{"without refence a gate has to be there", edits{`name="stonith-action"`, `name="other"`},
			func(f *Facts) { f.Supervisor.Refence, f.Cluster.GateVersions = false, nil }, []string{"warning gate "}},
		{"a gate in the cluster is seen, and wants refence=no", edits{`name="stonith-action"`, `name="other"`,
			`<primitive id="bmc" `, `<primitive id="gate" class="ocf" provider="openstack" type="nova-evac-gate"/>` +
				`<primitive id="bmc" `}, nil,
			[]string{"hint gate gate"}},
		{"a compute host's device must not switch it on again",
			edits{`<nvpair name="pcmk_host_list" value="compute-1`,
				`<nvpair name="pcmk_off_action" value="reboot"/><nvpair name="pcmk_host_list" value="compute-1`}, nil,
			[]string{"warning power bmc"}},
		{"a controller whose device is stopped cannot be fenced", edits{`<primitive id="bmc-ctl" class="stonith" type="fence_lab">`,
			`<primitive id="bmc-ctl" class="stonith" type="fence_lab"><meta_attributes id="m">` +
				`<nvpair name="target-role" value="Stopped"/></meta_attributes>`}, nil,
			[]string{"broken power bmc-ctl"}},
		{"a controller that is fenced stays off", edits{`name="pcmk_off_action"`, `name="other"`}, nil,
			[]string{"hint power ctl1", "hint power ctl2", "hint power ctl3"}},

		// Remote nodes.
		{"with reconnect_interval a death is noticed late",
			edits{`<nvpair name="server" value="10.77.0.101"`,
				`<nvpair name="reconnect_interval" value="60"/><nvpair name="server" value="10.77.0.101"`}, nil,
			[]string{"warning timeout compute-1"}},
		{"a slow monitor notices late",
			edits{`interval="3s" timeout="10s" id="compute-1`, `interval="30s" timeout="1min" id="compute-1`}, nil,
			[]string{"hint timeout compute-1"}},
		{"a connection without a monitor notices nothing",
			edits{`<op name="monitor" interval="3s" timeout="10s" id="compute-1-monitor-3s"/>`, ""}, nil,
			[]string{"broken timeout compute-1"}},
		{"a connection needs a failure-timeout",
			edits{`name="failure-timeout" value="120s" id="compute-1`, `name="other" value="120s" id="compute-1`}, nil,
			[]string{"hint timeout compute-1"}},
		{"a failure-timeout that expires before each controller has tried",
			edits{`value="120s" id="compute-1`, `value="80s" id="compute-1`}, nil, []string{"warning timeout compute-1"}},
		{"failures that never expire", edits{`value="120s" id="compute-1`, `value="0" id="compute-1`}, nil, nil},
		{"the start timeout of pcs outlasts the failure-timeout",
			edits{`id="compute-1-monitor-3s"/>`, `id="m"/><op id="s" name="start" interval="0s" timeout="60s"/>`}, nil,
			[]string{"warning timeout compute-1"}},
		{"a connection without stickiness", edits{sticky, `value="" id="s"`}, nil,
			[]string{"warning reconnect compute-1"}},
		{"a connection with the default stickiness",
			edits{sticky, `value="" id="s"`, "</configuration>", stickyDefault},
			nil, nil},
		{"a stickiness of 0 overrides the default",
			edits{sticky, `value="0" id="s"`, "</configuration>", stickyDefault},
			nil, []string{"warning reconnect compute-1"}},
		{"a long start timeout delays the fencing",
			edits{`id="compute-1-monitor-3s"/>`, `id="m"/><op id="s" name="start" interval="0s" timeout="30s"/>`}, nil,
			[]string{"hint timeout compute-1"}},

		// The supervisors.
		{"without the resource nobody evacuates", edits{`type="nova-evacuate"`, `type="Dummy"`}, nil,
			[]string{"broken clone "}},
		{"a resource that is stopped evacuates nothing",
			edits{`name="interleave" value="true"`, `name="target-role" value="Stopped"`}, func(f *Facts) {
				f.Cluster.Resources = f.Cluster.Resources[3:]
			}, []string{"broken clone nova-evacuate"}},
		{"one that runs nowhere does not, either", nil, func(f *Facts) { f.Cluster.Resources = f.Cluster.Resources[3:] },
			[]string{"broken clone nova-evacuate"}},
		{"every controller should have a supervisor", nil,
			func(f *Facts) { f.Cluster.Resources = f.Cluster.Resources[1:] }, []string{"warning clone nova-evacuate"}},
		{"one that failed is named", nil, func(f *Facts) { f.Cluster.Resources[0].Failed = true },
			[]string{"warning clone nova-evacuate"}},
		{"one that is unmanaged is named", nil, func(f *Facts) { f.Cluster.Resources[0].Managed = false },
			[]string{"warning clone nova-evacuate"}},
		{"a primitive is enough, and a clone is better", edits{"<clone id=", "<group id=", "</clone>", "</group>"}, nil,
			[]string{"warning clone nova-evacuate"}},
		{"a supervisor has no business on a compute host", nil, func(f *Facts) {
			f.Cluster.Resources = append(f.Cluster.Resources,
				cluster.Resource{ID: "nova-evacuate", Active: true, Managed: true, Nodes: []string{"compute-1"}})
		}, []string{"warning clone nova-evacuate"}},
		{"a controller that is away is named, and not its supervisor", nil, func(f *Facts) {
			f.Cluster.View.Nodes["ctl1"] = cluster.Node{}
			f.Cluster.Resources = f.Cluster.Resources[1:]
		}, []string{"warning clone ctl1"}},
		{"a supervisor of before evacuates the same hosts",
			edits{`<primitive id="bmc" `, `<primitive id="old" class="ocf" provider="openstack" type="NovaEvacuate"/>` +
				`<primitive id="bmc" `}, nil,
			[]string{"broken clone old"}},
		{"a supervisor on another controller may have a wrong password", nil, func(f *Facts) {
			f.Cluster.Results["ctl2"]["nova-evacuate"] = cluster.Result{Action: "monitor", Code: 190,
				Reason: "logins at Keystone have been refused"}
		}, []string{"warning clone ctl2"}},
		{"one may not have published its version", nil,
			func(f *Facts) { delete(f.Cluster.Versions, "ctl3") }, []string{"warning clone ctl3"}},
		{"one may be of another version", nil, func(f *Facts) { f.Cluster.Versions["ctl3"] = "1.1" },
			[]string{"warning clone ctl3"}},
		{"the version of one that does not run is no matter", nil, func(f *Facts) {
			f.Cluster.Versions["ctl1"], f.Cluster.Resources = "0.9", f.Cluster.Resources[1:]
		}, []string{"warning clone nova-evacuate"}},
		{"a failure may end a supervisor for good",
			edits{`name="interleave" value="true"`, `name="migration-threshold" value="1"`}, nil,
			[]string{"warning clone nova-evacuate"}},
		{"also by the cluster's defaults",
			edits{"</resources>", `</resources><rsc_defaults><meta_attributes id="d">` +
				`<nvpair id="d-m" name="migration-threshold" value="3"/></meta_attributes></rsc_defaults>`}, nil,
			[]string{"warning clone nova-evacuate"}},
		{"one that comes back by itself is fine",
			edits{`name="interleave" value="true"`,
				`name="migration-threshold" value="1"/><nvpair id="f" name="failure-timeout" value="60s"`}, nil, nil},
		{"clone-max leaves a controller without a supervisor",
			edits{`name="interleave" value="true"`, `name="clone-max" value="2"`}, nil,
			[]string{"hint size nova-evacuate-clone"}},
		{"a monitor may be missing", edits{`<op name="monitor" interval="10s" timeout="20s" ` +
			`id="nova-evacuate-monitor-10s"/>`, ""}, nil, []string{"warning clone nova-evacuate"}},
		{"a time limit may be too short",
			edits{`name="start" interval="0" timeout="20s"`, `name="start" interval="0" timeout="2s"`}, nil,
			[]string{"warning timeout nova-evacuate"}},
		{"a monitor may be rare", edits{`interval="10s" timeout="20s" id="nova-evacuate`,
			`interval="5min" timeout="20s" id="nova-evacuate`}, nil, []string{"hint timeout nova-evacuate"}},

		// Names.
		{"a node that Nova does not know would wait for an operator", edits{"compute-1:compute-1;", "compute-1:web-1;"}, nil,
			[]string{"broken names compute-1", "warning names compute-1"}},
		{"Nova may have the full name", nil, func(f *Facts) {
			f.Cloud.service("compute-1").Host = "compute-1.example.org"
			f.Cloud.Placement.Value.Hypervisors[0].Host = "compute-1.example.org"
			f.Cloud.Instances["compute-1.example.org"] = f.Cloud.Instances["compute-1"]
			f.Cloud.Instances["compute-1"].Value[0].Host = "compute-1.example.org"
		}, nil},
		{"a name that fits two hosts is ambiguous", edits{"compute-1:compute-1;", "compute-1:compute-9;"}, func(f *Facts) {
			for _, name := range []string{"compute-9.a.org", "compute-9.b.org"} {
				f.Cloud.Services.Value = append(f.Cloud.Services.Value,
					nova.Service{Host: name, Zone: "nova", Up: true, Enabled: true, Updated: noon})
			}
		}, []string{"broken names compute-1", "warning names compute-1"}},
		{"a name that fits the service of before and that of now is stale", nil, func(f *Facts) {
			s := f.Cloud.service("compute-1")
			s.Up, s.Updated = false, noon.Add(-48*time.Hour)
			f.Cloud.Services.Value = append(f.Cloud.Services.Value,
				nova.Service{Host: "compute-1.example.org", Zone: "nova", Up: true, Enabled: true, Updated: noon})
		}, []string{"broken names compute-1", "warning silent compute-1"}},
		{"two nodes cannot be one host", edits{"compute-1:compute-1;", "compute-1:compute-2;"}, nil,
			[]string{"broken names compute-2", "warning names compute-1"}},
		{"a host of Nova's that is no node is never fenced", nil, func(f *Facts) {
			f.Cloud.Services.Value = append(f.Cloud.Services.Value,
				nova.Service{Host: "compute-4", Zone: "nova", Up: true, Enabled: true, Updated: noon})
		}, []string{"warning names compute-4"}},
		{"a host that is not in use may be no node", nil, func(f *Facts) {
			f.Cloud.Services.Value = append(f.Cloud.Services.Value,
				nova.Service{Host: "compute-4", Zone: "nova", Up: true, Updated: noon})
		}, []string{"hint names compute-4", "hint down compute-4"}},
		{"a controller that runs the nova-compute of ironic is no compute host", nil, func(f *Facts) {
			f.Cloud.Services.Value = append(f.Cloud.Services.Value,
				nova.Service{Host: "ctl1", Zone: "nova", Up: true, Enabled: true, Updated: noon})
			f.Cloud.addHost("ctl1", nil)
			f.Cloud.Placement.Value.Hypervisors[3].Type = "ironic"
		}, nil},
		{"a controller that runs another one is", nil, func(f *Facts) {
			f.Cloud.Services.Value = append(f.Cloud.Services.Value,
				nova.Service{Host: "ctl1", Zone: "nova", Up: true, Enabled: true, Updated: noon})
			f.Cloud.addHost("ctl1", nil)
		}, []string{"broken level ctl1", "warning power bmc-ctl", "warning gate ctl1"}},
		{"a host map may have other capitals than the cluster", edits{"compute-1:compute-1;", "COMPUTE-1:compute-1;"},
			nil, nil},
		{"a remote node may be something else",
			edits{"<clone id=", `<primitive id="database" class="ocf" provider="pacemaker" type="remote"/><clone id=`}, nil,
			[]string{"hint names database"}},

		// Services.
		{"a Nova without hosts is another cloud", nil, func(f *Facts) { f.Cloud.Services.Value = nil },
			[]string{"broken names "}},
		{"a service that is silent may be of the past", nil, func(f *Facts) {
			s := f.Cloud.service("compute-1")
			s.Up, s.Updated = false, noon.Add(-48*time.Hour)
		}, []string{"warning silent compute-1"}},
		{"a service that is silent may be dead", nil, func(f *Facts) {
			s := f.Cloud.service("compute-1")
			s.Up, s.Updated = false, noon.Add(-2*time.Minute)
		}, []string{"warning silent compute-1"}},
		{"one failure is too many for the guard", nil, func(f *Facts) { f.Supervisor.Guard.Share = 30 }, []string{"warning storm "}},
		{"a host that is forced down without a record is nobody's", nil, func(f *Facts) {
			s := f.Cloud.service("compute-1")
			s.Up, s.ForcedDown = false, true
		}, []string{"warning down compute-1"}},
		{"a host that is forced down with a record is being evacuated", nil, func(f *Facts) {
			s := f.Cloud.service("compute-1")
			s.Up, s.ForcedDown = false, true
			f.Records = []record.Stored{{Host: "compute-1", Phase: record.Evacuating, Since: noon}}
		}, []string{"hint down compute-1"}},
		{"a host that we have disabled without a record is nobody's", nil, func(f *Facts) {
			s := f.Cloud.service("compute-1")
			s.Enabled, s.DisabledReason = false, record.ReasonPrefix+" gen=1"
		}, []string{"warning down compute-1"}},
		{"a host that an operator has disabled takes nothing", nil, func(f *Facts) {
			s := f.Cloud.service("compute-1")
			s.Enabled, s.DisabledReason = false, "new disks"
		}, []string{"hint down compute-1"}},
		{"a host may lack its network agent", nil, func(f *Facts) {
			f.Cloud.NetworkAgents.Value = nova.NetworkAgents{{Host: "compute-1"}, {Host: "compute-2", Alive: true}}
		}, []string{"warning down compute-1"}},
		{"a host takes nothing that has lost libvirt", nil, func(f *Facts) {
			s := f.Cloud.service("compute-1")
			s.Enabled, s.DisabledReason = false, "AUTO: Connection to libvirt lost: 1 [nova-evac gen=1]"
		}, []string{"hint down compute-1"}},
		{"the note of a past fencing is a hazard", nil, func(f *Facts) {
			s := f.Cloud.service("compute-1")
			s.Enabled, s.DisabledReason = false, "new disks [nova-evac gen=1]"
		}, []string{"warning down compute-1"}},
		{"a host that stands by is disabled on purpose", nil, func(f *Facts) {
			s := f.Cloud.service("compute-1")
			s.Enabled, s.DisabledReason, f.Supervisor.Reserve = false, nova.ReserveReason, "reserve"
			f.Cloud.Aggregates.Value = []nova.Aggregate{{Name: "reserve", Hosts: []string{"compute-1"}}}
		}, nil},
		{"nobody may stand by", nil, func(f *Facts) { f.Supervisor.Reserve = "reserve" }, []string{"warning down reserve"}},
		{"a cell may not answer", nil, func(f *Facts) {
			*f.Cloud.service("compute-1") = nova.Service{Host: "compute-1", Partial: true}
		}, []string{"warning nova compute-1", "hint n+1 "}},
		{"a record may be malformed", nil, func(f *Facts) {
			f.Records = []record.Stored{{Host: "compute-9", Err: errors.New("no phase")}}
		}, []string{"warning down compute-9"}},

		// Instances.
		{"an instance that is paused is left", nil,
			func(f *Facts) { f.Cloud.boot("compute-1", "p", 1, 1).VMState = "paused" }, []string{"warning instances paused"}},
		{"unless paused ones are reset", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "p", 1, 1).VMState = "paused"
			f.Supervisor.Policy.ResetStates = []string{"paused"}
		}, nil},
		{"a resize that waits is to be confirmed", nil,
			func(f *Facts) { f.Cloud.boot("compute-1", "r", 1, 1).VMState = "resized" },
			[]string{"warning instances resized"}},
		{"unless nova-evac may do that", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "r", 1, 1).VMState = "resized"
			f.Supervisor.Policy.ResetStates = []string{"resized"}
		}, []string{"hint instances resize-confirmed"}},
		{"which it does not for a disk that the site would give up", nil, func(f *Facts) {
			r := f.Cloud.boot("compute-1", "r", 1, 1)
			r.VMState, r.Ephemeral = "resized", true
			f.Supervisor.Policy.ResetStates, f.Supervisor.Policy.Rules.LocalDisks = []string{"resized"}, "evacuate"
		}, []string{"warning instances resized"}},
		{"one that is built is left", nil, func(f *Facts) { f.Cloud.boot("compute-1", "r", 1, 1).VMState = "building" },
			[]string{"hint instances building"}},
		{"one in error comes back", nil, func(f *Facts) { f.Cloud.boot("compute-1", "e", 1, 1).VMState = "error" }, nil},
		{"unless those are left", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "e", 1, 1).VMState = "error"
			f.Supervisor.Policy.LeaveError = true
		}, []string{"hint instances error"}},
		{"one that is to come back stopped does", nil, func(f *Facts) {
			f.Supervisor.Policy.Rules.Instances,
				f.Cloud.StopsEvacuated = rules.List{{Action: rules.Stopped, What: rules.All}}, true
		}, nil},
		{"but where Nova would start it", nil, func(f *Facts) {
			f.Supervisor.Policy.Rules.Instances = rules.List{{Action: rules.Stopped, What: rules.All}}
		}, []string{"warning instances stopped"}},
		{"one of Octavia's stays", nil, func(f *Facts) { f.Cloud.boot("compute-1", amphora, 1, 1) },
			[]string{"hint instances amphorae"}},
		{"unless a rule evacuates it", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", amphora, 1, 1)
			f.Supervisor.Policy.Rules.Instances = rules.List{{Action: rules.Evacuate, What: rules.All}}
		}, []string{"warning instances octavia"}},
		{"or leaves it", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", amphora, 1, 1)
			f.Supervisor.Policy.Rules.Instances = rules.List{{Action: rules.Leave, What: "name", Name: "amphora-*"}}
		}, []string{"hint instances rules"}},
		{"one that is being deleted is no loss", nil,
			func(f *Facts) { f.Cloud.boot("compute-1", "d", 1, 1).TaskState = "deleting" }, nil},
		{"of a cell that is down nothing is known", nil,
			func(f *Facts) { f.Cloud.boot("compute-1", "h", 1, 1).Partial = true }, []string{"warning instances ", "hint n+1 "}},
		{"nobody has chosen for a disk on the host", nil, func(f *Facts) { f.Cloud.boot("compute-1", "i", 1, 1).FromImage = true },
			[]string{"warning disks not-chosen"}},
		{"nor for any other", nil, func(f *Facts) {
			for _, instances := range f.Cloud.Instances {
				instances.Value[0].FromImage = true
			}
		}, []string{"broken disks not-chosen"}},
		{"its flavor has chosen", nil, func(f *Facts) {
			i := f.Cloud.boot("compute-1", "i", 1, 1)
			i.FromImage, i.ExtraSpecs = true, map[string]string{rules.LocalDisks: rules.Leave}
		}, []string{"hint disks left"}},
		{"a disk on the host is made anew", nil, func(f *Facts) {
			f.Supervisor.Policy.Rules.LocalDisks = rules.Evacuate
			f.Cloud.boot("compute-1", "i", 1, 1).FromImage = true
			f.Cloud.Placement.Value.Usage["pcompute-1"].Allocations["i"]["DISK_GB"] = 10
		}, []string{"hint disks "}},
		{"unless its instance waits for the host", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "i", 1, 1).FromImage = true
			f.Supervisor.Policy.Rules.LocalDisks = rules.Leave
		}, []string{"hint disks left"}},
		{"without monitors, only some hosts are declared", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "i", 1, 1).FromImage = true
			f.Cloud.Placement.Value.Usage["pcompute-1"].Allocations["i"]["DISK_GB"] = 10
			f.Supervisor.Policy.Rules.LocalDisks = rules.Leave
			f.Cloud.Aggregates.Value = []nova.Aggregate{{Hosts: []string{"compute-1", "compute-2"},
				Metadata: map[string]string{rules.SharedDisks: "true"}}}
		}, []string{"warning n+1 compute-1", "warning disks unreachable", "hint n+1 "}},
		{"all hosts are declared to share their disks", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "i", 1, 1).FromImage = true
			f.Cloud.Aggregates.Value = []nova.Aggregate{{Hosts: []string{"compute-1", "compute-2", "compute-3"},
				Metadata: map[string]string{rules.SharedDisks: "true"}}}
		}, []string{"hint disks ceph"}},
		{"the hosts are declared in two aggregates", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "i", 1, 1).FromImage = true
			shared := map[string]string{rules.SharedDisks: "true"}
			f.Cloud.Aggregates.Value = []nova.Aggregate{{Hosts: []string{"compute-1", "compute-2"}, Metadata: shared},
				{Hosts: []string{"compute-3"}, Metadata: shared}}
		}, []string{"warning n+1 compute-1", "warning disks unreachable", "hint n+1 "}},
		{"only a host that does not share its disk has room for an instance", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "i", 1, 1).FromImage = true
			f.Cloud.Aggregates.Value = []nova.Aggregate{{Hosts: []string{"compute-1"},
				Metadata: map[string]string{rules.SharedDisks: "true"}}}
		}, []string{"warning n+1 compute-1", "warning disks unreachable", "hint n+1 "}},
		{"an ephemeral disk beside a volume is at risk", nil, func(f *Facts) {
			f.Supervisor.Policy.Rules.LocalDisks = rules.Evacuate
			f.Cloud.boot("compute-1", "i", 1, 1).Ephemeral = true
			f.Cloud.Placement.Value.Usage["pcompute-1"].Allocations["i"]["DISK_GB"] = 10
		}, []string{"hint disks "}},
		{"without the aggregates an instance with a local disk waits", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "i", 1, 1).FromImage = true
			f.Cloud.Aggregates.Err = &nova.Error{Kind: nova.ErrRefused, Code: 403}
		}, []string{"broken policy os_compute_api:os-aggregates:index", "hint policy os_compute_api:os-aggregates:index",
			"hint n+1 "}},
		{"without the aggregates an instance waits for a rule about them", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "i", 1, 1)
			f.Supervisor.Policy.Rules.Instances = rules.List{{Action: rules.Leave, What: "aggregate", Name: "pets"}}
			f.Cloud.Aggregates.Err = &nova.Error{Kind: nova.ErrRefused, Code: 403}
		}, []string{"broken policy os_compute_api:os-aggregates:index", "hint policy os_compute_api:os-aggregates:index",
			"hint n+1 "}},
		{"a disk in a pool that hosts share is there", nil, func(f *Facts) {
			f.Supervisor.Policy.Rules.LocalDisks = rules.Evacuate
			f.Cloud.boot("compute-1", "i", 1, 1).FromImage = true
			f.Cloud.Placement.Value.Usage["pool"] = nova.ProviderUsage{Allocations: map[string]map[string]int64{"i": {"DISK_GB": 10}}}
		}, nil},
		{"a host whose instances find no room is named", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "big", 1, 3072)
			f.Cloud.boot("compute-2", "small", 1, 1)
			f.Cloud.boot("compute-3", "tiny", 1, 1)
		}, []string{"warning n+1 compute-1", "hint n+1 "}},
		{"an allocation on another host is a hint", nil, func(f *Facts) {
			f.Cloud.Placement.Value.Usage["pcompute-2"].Allocations["vm-compute-1"] = map[string]int64{"VCPU": 1}
		}, []string{"hint allocations compute-2"}},
		{"a host that stands by has room", nil, func(f *Facts) {
			f.Cloud.boot("compute-1", "big", 1, 2048)
			f.Cloud.boot("compute-2", "big2", 1, 2048)
			s := f.Cloud.service("compute-3")
			s.Enabled, s.DisabledReason, f.Supervisor.Reserve = false, nova.ReserveReason, "reserve"
			f.Cloud.Aggregates.Value = []nova.Aggregate{{Name: "reserve", Hosts: []string{"compute-3"}}}
		}, nil},
		{"server groups may be hidden", nil,
			func(f *Facts) { f.Cloud.Groups.Err = &nova.Error{Kind: nova.ErrAnswered, Code: 500, Message: "no"} },
			[]string{"hint nova ", "hint n+1 "}},
		{"placement may not answer", nil, func(f *Facts) { f.Cloud.Placement.Err = refusal(403) },
			[]string{"warning policy placement:resource_providers:list"}},
	} {
		t.Run(test.sentence, func(t *testing.T) {
			f := sound(t, test.cib)
			if test.change != nil {
				test.change(&f)
			}
			findings := withoutUsualHints(Findings(f))
			var got []string
			for _, finding := range findings {
				found[finding.Topic] = true
				if !slices.Contains(topics, finding.Topic) {
					t.Errorf("%s has no place in the order", finding.Topic)
				}
				if finding.Severity != Fine {
					got = append(got, brief(finding))
					readable(t, finding)
				}
				if strings.HasSuffix(finding.Found, " ") || finding.Found == "" {
					t.Errorf("%q", finding.Found)
				}
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("it finds %q and not %q: %+v", got, test.want, findings)
			}
		})
	}
}
