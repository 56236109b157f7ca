package check

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

type specs = map[string]string

// quirk gives the instance vm, on host a, some property.
type quirk func(c *Cloud, vm *nova.Server)

func withFlavor(s specs) quirk { return func(_ *Cloud, vm *nova.Server) { vm.ExtraSpecs = s } }

func withImage(image nova.Image) quirk {
	return func(c *Cloud, vm *nova.Server) {
		vm.FromImage, vm.Image, c.Images.Value = true, "i", map[string]nova.Image{"i": image}
	}
}

// withVolumes gives the instance a data volume and a boot volume.
func withVolumes(data, root nova.VolumeSummary) quirk {
	return func(c *Cloud, vm *nova.Server) {
		data := data
		data.Attachments = append([]nova.VolumeDevice{{Server: vm.ID, Device: "/dev/vdb"}}, data.Attachments...)
		root.Attachments = []nova.VolumeDevice{{Server: vm.ID, Device: "/dev/vda"}}
		vm.Volumes, vm.RootDevice = []string{"data", "root"}, "/dev/vda"
		c.Volumes.Value = map[string]nova.VolumeSummary{"data": data, "root": root}
	}
}

func withData(v nova.VolumeSummary) quirk { return withVolumes(v, nova.VolumeSummary{}) }

// withBackends gives the instance a volume of the first service.
func withBackends(backends ...nova.VolumeBackend) quirk {
	return func(c *Cloud, vm *nova.Server) {
		withData(nova.VolumeSummary{Pool: backends[0].Name + "#pool"})(c, vm)
		c.Backends.Value = backends
	}
}

// withMemory gives the instance 4096 MB, all that its host has, and then changes the host's inventory.
func withMemory(change func(*nova.Inventory)) quirk {
	return func(c *Cloud, vm *nova.Server) {
		c.Placement.Value.Usage["pa"].Allocations[vm.ID]["MEMORY_MB"] = 4096
		c.inventory("a", "MEMORY_MB", change)
	}
}

func withPort(vnic string) quirk {
	return func(c *Cloud, vm *nova.Server) { c.VNICs.Value = map[string][]string{vm.ID: {vnic}} }
}

func withAggregate(metadata specs, hosts ...string) quirk {
	return func(c *Cloud, _ *nova.Server) {
		c.Aggregates.Value = append(c.Aggregates.Value, nova.Aggregate{Hosts: hosts, Metadata: metadata})
	}
}

// predicted is the engine's prediction for an active instance.
func predicted(id string, turn int) evacuate.Prediction {
	return evacuate.Prediction{ID: id, Name: id, Turn: turn}
}

// planOf returns a cloud of the hosts a and b with the instance vm on a, and what the plan for a rests on.
func planOf(quirks ...quirk) (Facts, forecast.Failure) {
	f := cloudOf("a", "b")
	vm := f.Cloud.boot("a", "vm", 1, 1)
	vm.Project, vm.Flavor = "ours", "small"
	for _, give := range quirks {
		give(f.Cloud, vm)
	}
	return *f, forecast.FailureOf(f.ForForecast(), "a", []evacuate.Prediction{predicted("vm", 1)})
}

// The engine skips such an instance, too. The plan still names the obstacle.
func TestUnsupportedHypervisorIsAnObstacleInThePlan(t *testing.T) {
	f, _ := planOf(func(c *Cloud, _ *nova.Server) { c.Placement.Value.Hypervisors[0].Type = "zvm" })
	skipped := predicted("vm", 0)
	skipped.Reason = evacuate.UnsupportedHypervisor
	p := forecast.FailureOf(f.ForForecast(), "a", []evacuate.Prediction{skipped}).Prospects[0]
	if p.Outcome != forecast.Fails || p.Obstacle == nil || p.Obstacle.ID != "hypervisor" {
		t.Errorf("%+v", p)
	}
}

func TestObstacles(t *testing.T) {
	tpm, deleted := specs{"hw_tpm_version": "2.0"}, withImage(nova.Image{Deleted: true})
	var plain nova.VolumeSummary
	inError := func(_ *Cloud, vm *nova.Server) { vm.VMState = "error" }
	twice := []nova.VolumeDevice{{Server: "vm"}}
	backend := func(name, cluster string, up bool) nova.VolumeBackend {
		return nova.VolumeBackend{Name: name, Cluster: cluster, Up: up}
	}
	seen := map[string]bool{}
	for _, test := range []struct {
		name    string
		quirks  []quirk
		id      string
		outcome forecast.Outcome
	}{
		{"a plain instance", nil, "", forecast.Recovered},
		{"vTPM by flavor", []quirk{withFlavor(specs{"hw:tpm_version": "2.0"})}, "vtpm", forecast.Refused},
		{"vTPM by image", []quirk{withImage(nova.Image{Properties: tpm})}, "vtpm", forecast.Refused},
		{"vTPM by boot volume", []quirk{withVolumes(plain, nova.VolumeSummary{ImageProperties: tpm})}, "vtpm", forecast.Refused},
		{"a data volume's metadata is ignored", []quirk{withVolumes(nova.VolumeSummary{ImageProperties: tpm}, plain)}, "", forecast.Recovered},
		{"an image overrides the boot volume",
			[]quirk{withImage(nova.Image{}), withVolumes(plain, nova.VolumeSummary{ImageProperties: tpm})}, "", forecast.Recovered},
		{"a refusal comes before a failure", []quirk{deleted, withFlavor(specs{"hw:tpm_version": "2.0"})}, "vtpm", forecast.Refused},
		{"accelerator port", []quirk{withPort("accelerator-direct")}, "accelerator-port", forecast.Refused},
		{"share", []quirk{func(c *Cloud, _ *nova.Server) { c.Shares.Value = map[string]bool{"vm": true} }}, "share", forecast.Refused},
		{"SEV", []quirk{withFlavor(specs{"hw:mem_encryption": "true"})}, "", forecast.Recovered},
		{"VMware", []quirk{func(c *Cloud, _ *nova.Server) {
			c.Placement.Value.Hypervisors[0].Type = "VMware vCenter Server"
		}}, "hypervisor", forecast.Fails},
		{"volume in error", []quirk{withVolumes(nova.VolumeSummary{Status: "error_extending"}, plain)}, "volume-error", forecast.Fails},
		{"volume in use", []quirk{withData(nova.VolumeSummary{Status: "in-use"})}, "", forecast.Recovered},
		{"volume reserved", []quirk{withData(nova.VolumeSummary{Status: "reserved"})}, "", forecast.Recovered},
		{"volume backing up", []quirk{withData(nova.VolumeSummary{Status: "backing-up"})}, "volume-busy", forecast.Delayed},
		{"a failed rebuild has left a volume attaching", []quirk{withData(nova.VolumeSummary{Status: "attaching"}), inError},
			"volume-half-attached", forecast.Fails},
		{"a shared volume is attaching for another instance",
			[]quirk{withData(nova.VolumeSummary{Status: "attaching", Multiattach: true}), inError}, "volume-busy", forecast.Delayed},
		{"a user is attaching a volume", []quirk{withData(nova.VolumeSummary{Status: "attaching"})}, "volume-busy", forecast.Delayed},
		{"volume detaching", []quirk{withData(nova.VolumeSummary{Status: "detaching"})}, "volume-busy", forecast.Delayed},
		{"volume in maintenance", []quirk{withData(nova.VolumeSummary{Status: "maintenance"})}, "volume-busy", forecast.Delayed},
		{"a failure comes before a delay",
			[]quirk{withData(nova.VolumeSummary{Status: "backing-up", Attachments: twice})}, "volume-attached-twice", forecast.Fails},
		{"second attachment", []quirk{withData(nova.VolumeSummary{Attachments: twice})}, "volume-attached-twice", forecast.Fails},
		{"only another instance's attachment", []quirk{withData(plain), func(c *Cloud, _ *nova.Server) {
			c.Volumes.Value["data"].Attachments[0].Server = "other"
		}}, "volume-attached-twice", forecast.Fails},
		{"second attachment with multiattach", []quirk{withData(nova.VolumeSummary{Attachments: twice, Multiattach: true})}, "", forecast.Recovered},
		{"second attachment during a migration", []quirk{withData(nova.VolumeSummary{Attachments: twice}),
			func(_ *Cloud, vm *nova.Server) { vm.TaskState = "migrating" }}, "volume-migrating", forecast.Unknown},
		{"encrypted volume", []quirk{withData(nova.VolumeSummary{Encrypted: true})}, "volume-encrypted", forecast.Unknown},
		{"unlisted volume", []quirk{withData(plain), func(c *Cloud, _ *nova.Server) { delete(c.Volumes.Value, "data") }},
			"volume-missing", forecast.Unknown},
		{"cinder-volume elsewhere", []quirk{withBackends(backend("ctl@rbd", "", true))}, "", forecast.Recovered},
		{"cinder-volume on the host", []quirk{withBackends(backend("a.example.org@lvm", "", true), backend("b@lvm", "", true))},
			"volume-on-host", forecast.Fails},
		{"cinder-volume has failed with the host", []quirk{withBackends(backend("a@lvm", "", false))}, "volume-on-host", forecast.Fails},
		{"cinder-volume on the host, services unknown", []quirk{withData(nova.VolumeSummary{Pool: "a@lvm#lvm"})}, "volume-on-host", forecast.Fails},
		{"cinder-volume in a cluster", []quirk{withBackends(backend("a@rbd", "ceph", true), backend("b@rbd", "ceph", true))}, "", forecast.Recovered},
		{"the rest of its cluster is down", []quirk{withBackends(backend("a@rbd", "ceph", true), backend("b@rbd", "ceph", false))},
			"volume-on-host", forecast.Fails},
		{"cinder-volume down", []quirk{withBackends(backend("ctl@rbd", "", false), backend("b@rbd", "", true))},
			"volume-service-down", forecast.Delayed},
		{"cinder-volume down in a cluster", []quirk{withBackends(backend("ctl@rbd", "ceph", false), backend("b@rbd", "ceph", true))},
			"", forecast.Recovered},
		{"a full source", []quirk{withMemory(func(*nova.Inventory) {})}, "", forecast.Recovered},
		{"a source over its capacity", []quirk{withMemory(func(i *nova.Inventory) { i.Reserved++ })}, "over-capacity", forecast.NoHost},
		{"a child provider over its capacity", []quirk{func(c *Cloud, _ *nova.Server) {
			c.part("a", "gpu", specs64{"VGPU": 1}, map[string]specs64{"vm": {"VGPU": 1}, "migration": {"VGPU": 1}})
		}}, "over-capacity", forecast.NoHost},
		{"over capacity in a class that it does not use", []quirk{func(c *Cloud, _ *nova.Server) {
			c.part("a", "disk", specs64{"DISK_GB": 1}, map[string]specs64{"other": {"DISK_GB": 2}})
		}}, "", forecast.Recovered},
		{"a Nova whose placement accepts that", []quirk{withMemory(func(i *nova.Inventory) { i.Reserved++ }),
			func(c *Cloud, _ *nova.Server) { c.NewerThanFlamingo = true }}, "", forecast.Recovered},
		{"a one-time-use device", []quirk{withFlavor(specs{"pci_passthrough:alias": "nvme:1"}), func(c *Cloud, _ *nova.Server) {
			c.part("a", "used", specs64{"NVME": 1}, map[string]specs64{"vm": {"NVME": 1}})
			c.part("b", "free", specs64{"NVME": 1}, nil)
			c.traits("used", "HW_PCI_ONE_TIME_USE")
			c.inventory("used", "NVME", func(i *nova.Inventory) { i.Reserved = 1 })
		}}, "pci", forecast.Unknown},
		{"no allocation", []quirk{func(c *Cloud, _ *nova.Server) { clear(c.Placement.Value.Usage["pa"].Allocations) }},
			"no-allocation", forecast.Unknown},
		{"a host without a cell", []quirk{func(c *Cloud, _ *nova.Server) {
			c.Placement.Value.Hypervisors = c.Placement.Value.Hypervisors[1:]
		}}, "no-hypervisor", forecast.Unknown},
		{"an allocation above max_unit", []quirk{withMemory(func(i *nova.Inventory) { i.MaxUnit = 4095 })}, "allocation-size", forecast.NoHost},
		{"deleted image", []quirk{deleted}, "image-deleted", forecast.Fails},
		{"deleted image, shared disks", []quirk{deleted, withAggregate(specs{rules.SharedDisks: "true"}, "a", "b")},
			"image-unknown", forecast.Unknown},
		{"deleted image, disk in a pool of placement", []quirk{deleted, func(c *Cloud, _ *nova.Server) {
			c.part("pool", "pool", specs64{"DISK_GB": 100}, map[string]specs64{"vm": {"DISK_GB": 1}})
		}}, "image-unknown", forecast.Unknown},
		{"deleted image, root on a volume", []quirk{deleted, func(c *Cloud, _ *nova.Server) {
			c.RootOnVolume.Value = map[string]bool{"vm": true}
		}}, "image-unknown", forecast.Unknown},
		{"Glance fails", []quirk{func(c *Cloud, vm *nova.Server) { vm.Image, c.Images.Err = "i", errors.New("503") }},
			"image-unknown", forecast.Unknown},
		{"Cinder fails", []quirk{func(c *Cloud, vm *nova.Server) { vm.Volumes, c.Volumes.Err = []string{"v"}, errors.New("503") }},
			"image-unknown", forecast.Unknown},
		{"huge pages", []quirk{withFlavor(specs{"hw:mem_page_size": "1GB"})}, "huge-pages", forecast.Unknown},
		{"small pages", []quirk{withFlavor(specs{"hw:mem_page_size": "small"})}, "numa", forecast.Unknown},
		{"pinning by image", []quirk{withImage(nova.Image{Properties: specs{"hw_cpu_policy": "dedicated"}})}, "numa", forecast.Unknown},
		{"shared CPUs", []quirk{withFlavor(specs{"hw:cpu_policy": "shared"})}, "", forecast.Recovered},
		{"PCI alias", []quirk{withFlavor(specs{"pci_passthrough:alias": "gpu:1"})}, "pci", forecast.Unknown},
		{"vDPA port", []quirk{withPort("vdpa")}, "pci", forecast.Unknown},
		{"capabilities", []quirk{withFlavor(specs{"capabilities:cpu_info:vendor": "AMD"})}, "capabilities", forecast.Unknown},
	} {
		seen[test.id] = true
		t.Run(test.name, func(t *testing.T) {
			f, plan := planOf(test.quirks...)
			p, id := plan.Prospects[0], ""
			if p.Obstacle != nil {
				id = p.Obstacle.ID
			}
			stays := test.outcome == forecast.Refused || test.outcome == forecast.Fails || test.outcome == forecast.NoHost
			if id != test.id || p.Outcome != test.outcome || stays == p.Moves {
				t.Errorf("obstacle %q: %+v", id, plan)
			}
			notes := Caveats(f.ForForecast(), "a")
			if named := strings.Contains(strings.Join(notes, " "), "(vm) may not"); named != (test.outcome == forecast.Unknown) {
				t.Errorf("notes: %q", notes)
			}
			if late := strings.Contains(strings.Join(notes, " "), "(vm) would be recovered late"); late != (test.outcome == forecast.Delayed) {
				t.Errorf("notes: %q", notes)
			}
			if fits := forecast.NewScheduler(f.ForForecast()).Fits("vm", "b", nil); fits == (test.outcome == forecast.NoHost) {
				t.Errorf("fits in a rehearsal: %v", fits)
			}
			var got []string
			for _, finding := range Findings(f) {
				readable(t, finding)
				got = append(got, brief(finding))
			}
			want := cmp.Or(map[forecast.Outcome]string{forecast.Recovered: "fine n+1 ", forecast.Unknown: "hint instances " + id}[test.outcome],
				"warning instances "+id)
			if !slices.Contains(got, want) || slices.Contains(got, "fine n+1 ") != (test.outcome == forecast.Recovered || test.outcome == forecast.Delayed) {
				t.Errorf("findings %q, want %q", got, want)
			}
		})
	}
	for _, id := range forecast.ObstacleIDs() {
		if !seen[id] {
			t.Errorf("no case has the obstacle %s", id)
		}
	}
}

type specs64 = map[string]int64

func TestObstaclesThatPreventAnEvacuationFreeCapacity(t *testing.T) {
	f := cloudOf("a", "b")
	f.Cloud.boot("a", "windows", 1, 3000).ExtraSpecs = specs{"hw:tpm_version": "2.0"}
	f.Cloud.boot("a", "web", 1, 1000)
	f.Cloud.boot("b", "db", 1, 3000)
	if _, hosts, _ := forecast.LossOf(f.ForForecast(), "a", []string{"web"}); len(hosts["web"]) != 1 {
		t.Errorf("web fits on %v", hosts)
	}
	at := slices.IndexFunc(forecast.Losses(f.ForForecast()), func(l forecast.Loss) bool { return l.Host == "a" })
	if l := forecast.Losses(f.ForForecast())[at]; l.Instances != 2 || l.Blocked != 1 || l.Unplaced != 0 {
		t.Errorf("%+v", l)
	}
}

func TestObstaclesNameTheirEvidenceOnce(t *testing.T) {
	f, plan := planOf(withMemory(func(*nova.Inventory) {}), func(c *Cloud, _ *nova.Server) {
		c.Placement.Value.Providers[0].Name = "a"
		c.boot("a", "web", 1, 1024)
	})
	const fact = "a has 5120 of 4096 MEMORY_MB allocated"
	finding := Findings(f)[0]
	if !strings.HasPrefix(finding.Found, "2 instances (vm, web)") || strings.Count(finding.Found, fact) != 1 {
		t.Errorf("%+v", finding)
	}
	if p := plan.Prospects[0]; !slices.Equal(p.Obstacle.Evidence, []string{fact}) {
		t.Errorf("%+v", p)
	}
}

func TestADelayedInstanceNeedsCapacity(t *testing.T) {
	busy := withData(nova.VolumeSummary{Status: "backing-up"})
	if _, plan := planOf(busy, func(c *Cloud, _ *nova.Server) { c.boot("b", "large", 8, 1) }); plan.Prospects[0].Outcome != forecast.NoHost {
		t.Errorf("in a full cloud: %+v", plan)
	}
	if _, plan := planOf(busy, withFlavor(specs{"hw:cpu_policy": "dedicated"})); plan.Loss.Uncertain != 1 {
		t.Errorf("with pinned CPUs: %+v", plan.Loss)
	}
}

func TestFailedQueriesAreNamed(t *testing.T) {
	err := &nova.Error{Op: "ask", Kind: nova.ErrRefused, Code: 403, Message: "no"}
	for _, test := range []struct {
		fail    func(c *Cloud)
		finding string
		noted   bool
	}{
		{func(c *Cloud) { c.Images.Err = err }, "hint instances images", true},
		{func(c *Cloud) { c.Volumes.Err = err }, "hint instances volumes", true},
		{func(c *Cloud) { c.Backends.Err = err }, "hint instances volume-services", true},
		{func(c *Cloud) { c.VNICs.Err = err }, "hint instances ports", true},
		{func(c *Cloud) { c.Shares.Err = err }, "hint instances shares", true},
		{func(c *Cloud) { c.Aggregates.Err = err }, "hint policy os_compute_api:os-aggregates:index", true},
		{func(c *Cloud) { c.Groups.Err = err }, "hint policy os_compute_api:os-server-groups:index:all_projects", true},
		{func(c *Cloud) { c.Placement.Err = err }, "warning policy placement:resource_providers:list", true},
		{func(c *Cloud) { c.RootOnVolume.Err = err }, "warning policy os_compute_api:os-volumes-attachments:index", false},
		{func(c *Cloud) { c.ActionsErr = err }, "warning policy os_compute_api:os-instance-actions:list", false},
	} {
		f, _ := planOf(func(c *Cloud, _ *nova.Server) { test.fail(c) })
		notes := Caveats(f.ForForecast(), "a")
		if first := Findings(f)[0]; brief(first) != test.finding || test.noted != (len(notes) == 1) {
			t.Errorf("%s: %+v, notes %q", test.finding, first, notes)
		}
	}
}

func TestFailedEvacuationsAreExplained(t *testing.T) {
	const noHost = "No valid host was found. "
	full := func(c *Cloud, _ *nova.Server) { c.boot("b", "large", 8, 1) }
	for _, test := range []struct {
		name, fault string
		quirk       quirk
		leaveError  bool
		want        string
	}{
		{"any fault", "Instance vm could not attach", withFlavor(nil), false, "(vm) failed with this fault: Instance ID could not attach"},
		{"a filter", noHost, withFlavor(nil), false, "(vm) found no valid host"},
		{"capacity", noHost, full, false, "This host is down, and there is no capacity for 1 of its 1 instance (vm). Missing: 1 VCPU"},
		{"capacity, with leave_error", noHost, full, true, "This host is down"},
		{"an obstacle", "Image i could not be found.", withImage(nova.Image{Deleted: true}), false, "deleted from Glance"},
	} {
		t.Run(test.name, func(t *testing.T) {
			f, _ := planOf(test.quirk, func(c *Cloud, vm *nova.Server) {
				vm.VMState, vm.Fault, c.service("a").ForcedDown = "error", test.fault, true
				vm.Exception = nova.ReadException(test.fault, "")
			})
			f.Supervisor.Policy.LeaveError = test.leaveError
			about := slices.DeleteFunc(Findings(f), func(f Finding) bool {
				return f.Severity != Warning || !strings.Contains(f.Found, "(vm)")
			})
			if len(about) != 1 || !strings.Contains(about[0].Found, test.want) {
				t.Fatalf("%+v", about)
			}
			readable(t, about[0])
		})
	}
}
