package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/plan"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// failingHost is the host that fails in TestPlanComesTrue and in an outage.
const failingHost = "compute-1"

// instanceKind is an instance of some kind, with the outcome that plan has to predict.
type instanceKind struct {
	name string
	want forecast.Outcome
	// specs are the extra specs of a flavor of its own. image has the properties of an image of its own, and volume the
	// image metadata of a boot volume.
	specs, image, volume object
	// group is the policy of a server group of its own.
	group        string
	otherProject bool
	// after is called with the ids of the instance and its image, once it runs.
	after func(id, image string)
}

type object = map[string]any

// TestPlanComesTrue boots one instance of each awkward kind on the real Nova, and compares what plan and rehearse predict
// with what the evacuation then does.
//
// The fake hypervisors have no PCI devices, pinned CPUs or Ceph, the stub of Neutron has no ports, and this Nova has no
// shares. That a rebuild needs the image is the fake driver's imitation of libvirt's.
func TestPlanComesTrue(t *testing.T) {
	c := startLabWith(t, lab.Options{Cloud: lab.Nova, CloudOnly: true})
	cloud := newPlanCloud(c)
	kinds := cloud.kinds()
	ids := cloud.populate(kinds)
	cloud.reserveHosts(kinds)

	program, err := filepath.Abs("../../bin/nova-evac")
	c.must(err)
	records := filepath.Join(t.TempDir(), "records")
	run := func(ctx context.Context, command string, args ...string) (string, error) {
		return c.BesideNova(ctx, append([]string{program, command, "--records", records}, args...)...)
	}
	predict := func(command string, into any) {
		out, err := run(c.Context(), command, "--output", "json", failingHost)
		c.must(err)
		c.must(json.Unmarshal([]byte(out), into))
	}
	var planned struct{ Instances []plan.Instance }
	predict("plan", &planned)
	type arrival struct{ ID, On string }
	var rehearsed []struct{ Instances []arrival }
	predict("rehearse", &rehearsed)
	text, err := run(c.Context(), "plan", failingHost)
	c.must(err)
	t.Log("\n" + text)

	c.must(c.ComputeKill(failingHost))
	ctx, stop := context.WithCancel(c.Context())
	ended := make(chan struct{})
	go func() { // it keeps retrying, and does not end
		defer close(ended)
		_, err := run(ctx, "host", "--i-have-powered-it-off", "--state-dir", filepath.Dir(records), failingHost)
		if t.Failed() {
			t.Log(err) // it has the output
		}
	}()
	defer func() { stop(); <-ended }()
	// nova-evac spends no attempt on a volume in error, so the test shows that one would fail.
	untried := ids["volume-error"]
	cloud.awaitOutcomes(slices.DeleteFunc(slices.Clone(planned.Instances), func(p plan.Instance) bool { return p.ID == untried }))
	c.expectEqual("requests for the instance whose volume is in error", c.Actions(untried), 0)
	cloud.post(cloud.novaAPI, "/servers/"+untried+"/action", object{"evacuate": object{}})
	happened := cloud.awaitOutcomes(planned.Instances)

	c.expectEqual("instances in the plan", len(planned.Instances), len(kinds))
	for _, kind := range kinds {
		id := ids[kind.name]
		p := planned.Instances[slices.IndexFunc(planned.Instances, func(p plan.Instance) bool { return p.ID == id })]
		want := kind.want
		if want == forecast.Unknown {
			want = forecast.NoHost // placement has capacity for it, yet only its own host has huge pages
		}
		if p.Outcome != kind.want || happened[id] != want {
			t.Errorf("%s: the plan has %q, and the result is %q; expected %q and %q", kind.name, p.Outcome, happened[id],
				kind.want, want)
		}
		host := cloud.server(c, id).Host
		if p.Outcome == forecast.Recovered && !slices.Equal(p.Hosts, []string{host}) {
			t.Errorf("%s is on %s, and the plan has %v", kind.name, host, p.Hosts)
		}
		moved := slices.ContainsFunc(rehearsed[0].Instances, func(i arrival) bool {
			return i.ID == id && i.On != "" && i.On != failingHost
		})
		if p.Outcome != forecast.Unknown && moved != (host != failingHost) {
			t.Errorf("%s is on %s; moved in the rehearsal: %v", kind.name, host, moved)
		}
	}

	// Now status sends the operator to check, which has to give the reasons. Nova hides an instance's fault during each
	// retry, so one run of check may miss it.
	var findings string
	c.must(lab.Wait(c.Context(), time.Minute, "check to give all reasons", func(ctx context.Context) error {
		findings, _ = run(ctx, "check") // it fails, since it has warnings
		for _, reason := range []string{"with a vTPM", "deleted from Glance", "Cinder refuses", "This host is down",
			"(huge-pages) found no valid host", "AggregateMultiTenancyIsolation", "AggregateTypeAffinityFilter"} {
			if !strings.Contains(findings, reason) {
				return fmt.Errorf("it does not say %q:\n%s", reason, findings)
			}
		}
		return nil
	}))
	t.Log("\n" + findings)
}

// planCloud creates the instances of TestPlanComesTrue, and observes them.
type planCloud struct {
	novaAPI
	c                        *cluster
	keystone, glance, cinder novaAPI
}

func newPlanCloud(c *cluster) planCloud {
	c.must(c.Control(c.Context(), "strict"))
	for _, host := range computes {
		c.must(c.SetKnob(host, "fetch_image", "yes"))
	}
	// Nova 31 also requires the trait of the TPM's model.
	c.must(c.SetKnob(failingHost, "traits", "COMPUTE_SECURITY_TPM_2_0 COMPUTE_SECURITY_TPM_TIS HW_CPU_X86_AVX512F"))
	c.must(c.SetKnob(failingHost, "huge_pages", "1024"))
	c.must(c.ComputeStop(failingHost))
	c.must(c.ComputeStart(failingHost))
	return planCloudOf(c)
}

func planCloudOf(c *cluster) planCloud {
	api := c.nova()
	at := func(port string) novaAPI { return novaAPI{strings.Replace(c.CloudURL(), ":15000", port, 1), api.token} }
	return planCloud{api, c, at(":15000/v3"), at(":19292/v2"), at(":18776/v3")}
}

func (a planCloud) kinds() []instanceKind {
	c, tpm := a.c, object{"hw_tpm_version": "2.0"}
	act := func(action, status string) func(id, _ string) {
		return func(id, _ string) {
			a.post(a.novaAPI, "/servers/"+id+"/action", object{action: nil})
			a.awaitStatus(id, status)
		}
	}
	return []instanceKind{
		{name: "plain", want: forecast.Recovered},
		{name: "on-volume", want: forecast.Recovered, volume: object{}},
		{name: "stopped", want: forecast.Recovered, volume: object{}, after: act("os-stop", "SHUTOFF")},
		{name: "ubuntu", want: forecast.Recovered, image: object{"os_distro": "ubuntu"}},
		{name: "old-enough", want: forecast.Recovered, specs: object{"aggregate_instance_extra_specs:generation": ">= 4"}},
		{name: "paused", want: forecast.Skipped, after: act("pause", "PAUSED")},
		{name: "vtpm-flavor", want: forecast.Refused, specs: object{"hw:tpm_version": "2.0"}},
		{name: "vtpm-image", want: forecast.Refused, image: tpm},
		{name: "vtpm-volume", want: forecast.Refused, volume: tpm},
		{name: "image-deleted", want: forecast.Fails, image: object{}, after: func(_, image string) {
			c.expectEqual("delete the image", a.glance.do(c, http.MethodDelete, "/images/"+image, ""), http.StatusNoContent)
		}},
		{name: "volume-error", want: forecast.Fails, volume: object{}, after: func(id, _ string) { c.must(c.SetVolumeStatus(id, "error")) }},
		{name: "other-project", want: forecast.NoHost, otherProject: true},
		{name: "other-flavor", want: forecast.NoHost, specs: object{}},
		{name: "fedora", want: forecast.NoHost, image: object{"os_distro": "fedora"}},
		{name: "too-new", want: forecast.NoHost, specs: object{"aggregate_instance_extra_specs:generation": ">= 5"}},
		{name: "unscoped", want: forecast.NoHost, specs: object{"generation": "5"}},
		{name: "volume-trait", want: forecast.NoHost, volume: object{"trait:HW_CPU_X86_AVX512F": "required"}},
		{name: "affinity", want: forecast.NoHost, group: "affinity"},
		{name: "huge-pages", want: forecast.Unknown, specs: object{"hw:mem_page_size": "2MB"}},
	}
}

// reserveHosts restricts the other hosts, so that only compute-2 accepts instances, and only some.
func (a planCloud) reserveHosts(kinds []instanceKind) {
	flavors := []string{"m1.tiny"}
	for _, kind := range kinds {
		if len(kind.specs) > 0 {
			flavors = append(flavors, kind.name)
		}
	}
	a.c.createAggregate("others", a.encode(object{"generation": "4", "os_distro": "ubuntu", "filter_tenant_id": a.id("projects", lab.Project),
		"instance_type": strings.Join(flavors, ",")}), "compute-2", "compute-3", "compute-4")
	a.c.createAggregate("full", `{"max_instances_per_host": "0"}`, "compute-3")
	a.c.createAggregate("isolated", `{"trait:CUSTOM_LICENSED": "required"}`, "compute-4")
}

// populate boots the instances on the doomed host, and returns their ids by name.
func (a planCloud) populate(kinds []instanceKind) map[string]string {
	a.c.createAggregate("new", `{"generation": "5"}`, failingHost)
	ids, images := map[string]string{}, map[string]string{}
	for _, kind := range kinds {
		api, hints := a.novaAPI, object{}
		server := object{"name": kind.name, "networks": "none", "host": failingHost, "flavorRef": "1"}
		if kind.specs != nil {
			server["flavorRef"] = a.post(api, "/flavors", object{"flavor": object{"name": kind.name, "vcpus": 1, "ram": 512, "disk": 1}})
			a.post(api, fmt.Sprintf("/flavors/%s/os-extra_specs", server["flavorRef"]), object{"extra_specs": kind.specs})
		}
		if kind.volume != nil {
			volume := a.post(a.cinder, "/volumes", object{"volume": object{"size": 1}})
			a.post(a.cinder, "/volumes/"+volume+"/action", object{"os-set_image_metadata": object{"metadata": kind.volume}})
			server["block_device_mapping_v2"] = []object{
				{"boot_index": 0, "uuid": volume, "source_type": "volume", "destination_type": "volume"}}
		} else {
			properties := kind.image
			if properties == nil {
				properties = object{}
			}
			images[kind.name] = a.post(a.glance, "/images", properties)
			server["imageRef"] = images[kind.name]
		}
		if kind.group != "" {
			hints["group"] = a.post(api, "/os-server-groups", object{"server_group": object{"name": kind.name, "policy": kind.group}})
		}
		if kind.otherProject {
			api = a.inNewProject(kind.name)
		}
		ids[kind.name] = a.post(api, "/servers", object{"server": server, "os:scheduler_hints": hints})
	}
	for _, kind := range kinds {
		a.awaitStatus(ids[kind.name], "ACTIVE")
		if kind.after != nil {
			kind.after(ids[kind.name], images[kind.name])
		}
	}
	return ids
}

// inNewProject creates a project, and returns Nova's API for the administrator in that project.
func (a planCloud) inNewProject(name string) novaAPI {
	project := a.post(a.keystone, "/projects", object{"project": object{"name": name, "domain_id": "default"}})
	grant := fmt.Sprintf("/projects/%s/users/%s/roles/%s", project, a.id("users", lab.User), a.id("roles", "admin"))
	a.c.expectEqual("grant the role", a.keystone.do(a.c, http.MethodPut, grant, ""), http.StatusNoContent)
	return a.c.novaIn(name)
}

// awaitOutcomes waits until the evacuation has tried each instance, and returns what happened, by id.
func (a planCloud) awaitOutcomes(planned []plan.Instance) map[string]forecast.Outcome {
	c, happened := a.c, map[string]forecast.Outcome{}
	c.must(lab.Wait(c.Context(), 3*time.Minute, "a result for each instance that Nova accepts", func(context.Context) (open error) {
		for _, p := range planned {
			var shown struct { // Nova's list may lack the fault
				Server struct {
					novaServer
					ID    string
					Fault struct{ Message string }
				}
			}
			a.get(c, "/servers/"+p.ID, &shown)
			switch s := shown.Server; {
			case s.Task != nil:
			case s.Host != failingHost:
				happened[s.ID] = forecast.Recovered
			case strings.HasPrefix(s.Fault.Message, "No valid host") && !a.wasScheduled(s.ID):
				happened[s.ID] = forecast.NoHost
			case s.Status == "ERROR" && s.Fault.Message != "":
				happened[s.ID] = forecast.Fails
			}
			if happened[p.ID] == "" && p.Outcome != forecast.Refused && p.Outcome != forecast.Skipped {
				open = fmt.Errorf("%s has none", p.Name)
			}
		}
		return open
	}))
	// A refusal leaves no trace in Nova, so the test asks for itself. Nova answers 409 for a state that nova-evac skips.
	for _, p := range planned {
		if happened[p.ID] != "" {
			continue
		}
		code, answer := a.send(c, http.MethodPost, "/servers/"+p.ID+"/action", `{"evacuate": {}}`)
		c.Logf("evacuate %s: %d %s", p.Name, code, answer)
		if strings.Contains(string(answer), "vm_state") {
			happened[p.ID] = forecast.Skipped
		} else if code >= http.StatusBadRequest {
			happened[p.ID] = forecast.Refused
		}
	}
	return happened
}

// wasScheduled reports whether an evacuation of the instance has got a destination. After a failed rebuild nova-evac
// asks for the other hosts, whose rejections then replace the instance's fault.
func (a planCloud) wasScheduled(id string) bool {
	type migration struct {
		Dest string `json:"dest_compute"`
	}
	var listed struct{ Migrations []migration }
	a.get(a.c, "/os-migrations?instance_uuid="+id, &listed)
	return slices.ContainsFunc(listed.Migrations, func(m migration) bool { return m.Dest != "" })
}

func (a planCloud) awaitStatus(id, status string) {
	a.c.Helper()
	a.c.must(lab.Wait(a.c.Context(), 3*time.Minute, id+" to be "+status, func(context.Context) error {
		switch s := a.server(a.c, id); {
		case s.Status == "ERROR":
			_, shown := a.send(a.c, http.MethodGet, "/servers/"+id, "")
			return fmt.Errorf("%w: %s", lab.ErrNever, shown)
		case s.Status != status || s.Task != nil:
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
}

// id returns the id of one of Keystone's projects, users or roles.
func (a planCloud) id(kind, name string) string {
	var answer map[string]json.RawMessage
	a.keystone.get(a.c, "/"+kind+"?name="+name, &answer)
	var found []struct{ ID string }
	a.c.must(json.Unmarshal(answer[kind], &found))
	return found[0].ID
}

// post sends a request that has to succeed, and returns the id of what it has created, if anything.
func (a planCloud) post(api novaAPI, path string, body object) (id string) {
	a.c.Helper()
	code, data := api.send(a.c, http.MethodPost, path, a.encode(body))
	if code >= http.StatusMultipleChoices {
		a.c.Fatalf("POST %s: %d: %s", path, code, data)
	}
	var answer object
	_ = json.Unmarshal(data, &answer) // an action has no body
	id, _ = answer["id"].(string)     // only Glance does not wrap its answer
	for _, value := range answer {
		wrapped, _ := value.(object)
		inner, _ := wrapped["id"].(string)
		id = cmp.Or(id, inner)
	}
	return id
}

func (a planCloud) encode(body object) string {
	data, err := json.Marshal(body)
	a.c.must(err)
	return string(data)
}
