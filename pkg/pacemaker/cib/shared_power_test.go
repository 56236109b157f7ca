package cib

import (
	"fmt"
	"strings"
	"testing"
)

// clusterWith returns a cluster of the member a, the remote nodes b and c, the guest node g, and the removed node r. Each
// device is "AGENT NAME=VALUE ...", and gets the ID d1, d2 and so on. A parameter that begins with ? depends on a rule.
// Each level is "NODE:DEVICE,...", or has a pattern in place of NODE.
func clusterWith(t *testing.T, levels string, devices ...string) Config {
	t.Helper()
	var resources, topology string
	for n, device := range devices {
		fields := strings.Fields(device)
		resources += fmt.Sprintf(`<primitive id="d%d" class="stonith" type="%s">`, n+1, fields[0])
		for _, parameter := range fields[1:] {
			name, value, _ := strings.Cut(parameter, "=")
			name, isRuled := strings.CutPrefix(name, "?")
			resources += fmt.Sprintf(`<instance_attributes>%s<nvpair name=%q value=%q/></instance_attributes>`,
				map[bool]string{true: "<rule/>"}[isRuled], name, value)
		}
		resources += `</primitive>`
	}
	for n, level := range strings.Fields(levels) {
		target, ids, _ := strings.Cut(level, ":")
		attribute := map[bool]string{true: "target", false: "target-pattern"}[len(target) == 1]
		topology += fmt.Sprintf(`<fencing-level %s=%q index="%d" devices=%q/>`, attribute, target, n+1, ids)
	}
	return parse(t, `<configuration><nodes><node uname="a"/><node uname="r" type="remote"/></nodes><resources>`+resources+`
		<primitive id="b" class="ocf" provider="pacemaker" type="remote"/>
		<primitive id="c" class="ocf" provider="pacemaker" type="remote"/>
		<primitive id="vm"><meta_attributes><nvpair name="remote-node" value="g"/></meta_attributes></primitive>
		</resources><fencing-topology>`+topology+`</fencing-topology></configuration>`)
}

func TestSharedPowerOfTwoDevices(t *testing.T) {
	for _, c := range []struct {
		first, second string
		isShared      bool
	}{
		{"fence_ipmilan ip=x", "fence_ipmilan ip=x", true},
		{"fence_ipmilan ip=x", "fence_ipmilan ip=y", false},
		{"fence_ipmilan", "fence_ipmilan", false},
		{"fence_ipmilan ip=x", "fence_redfish ip=x", false},
		{"fence_ilo4 ip=x", "fence_idrac ipaddr=x", true},
		{"fence_ilo4_ssh ip=x", "fence_ilo5_ssh ip=x", true},
		{"fence_ipmilan ip=BMC.example.org.", "fence_ipmilan ip=bmc.example.org", true},
		{"fence_ipmilan ip=[2001:db8::0:1]", "fence_ipmilan ip=2001:DB8::1", true},
		{"fence_ipmilan ip=x username=u lanplus=1 cipher=17 delay=5", "fence_ipmilan ip=x", true},
		{"fence_ipmilan ip=x plug=1", "fence_ipmilan ip=x pcmk_host_map=b:2", true},
		{"fence_ipmilan ip=x ipport=623", "fence_ipmilan ip=x", true},
		{"fence_ipmilan ip=x ipport=6230", "fence_ipmilan ip=x ipport=6231", false},
		{"fence_ipmilan ip=x target=0x82", "fence_ipmilan ip=x target=0x84", false},
		{"fence_ipmilan ip=x target=0x82", "fence_ipmilan ip=x target=130", true},
		{"fence_redfish ip=x systems_uri=/1", "fence_redfish ip=x systems_uri=/2", false},
		{"fence_redfish ip=x systems-uri=/1", "fence_redfish ip=x systems-uri=/2", false},
		{"fence_redfish ip=x systems_uri=/1/ ipport=443", "fence_redfish ip=x systems-uri=/1", true},
		{"fence_ipmilan ip=x port_as_ip=1", "fence_ipmilan ip=x port_as_ip=1", false},
		{"fence_ipmilan ip=x", "fence_ipmilan port_as_ip=1 pcmk_host_map=b:x", true},
		{"fence_ipmilan ip=x", "fence_ipmilan pcmk_host_argument=ipaddr pcmk_host_map=B:x", true},
		{"fence_ipmilan ip=lrm://", "fence_ipmilan ip=lrm://", false},
		{"fence_ipmilan ip=x password=lrm://", "fence_ipmilan ip=x ?delay=5", true},
		{"fence_ipmilan ip=x", "fence_ipmilan ip=x ?target=0x82", false},
		{"external/ipmi ipaddr=x hostname=a", "external/ipmi ipaddr=x hostname=B", true},
		{"external/riloe ilo_hostname=x hostlist=a", "external/riloe ilo_hostname=x hostlist=b", true},

		{"fence_apc ip=x plug=1", "fence_apc ip=x plug=2", false},
		{"fence_apc ip=x plug=1", "fence_apc ip=y plug=1", false},
		{"fence_apc ip=x plug=1 username=u ssh=1 ipport=22", "fence_apc ipaddr=x port=1 power_timeout=9", true},
		{"fence_apc ip=x plug=1", "fence_apc ip=x pcmk_host_map=b:1", true},
		{"fence_apc ip=x plug=1,2", "fence_apc ip=x plug=2/3 plug_separator=/", true},
		{"fence_apc ip=x plug=1 switch=1", "fence_apc ip=x plug=1 switch=2", false},
		{"fence_apc ip=x plug=dynamic", "fence_apc ip=x plug=dynamic", false},
		{"fence_lpar ip=x plug=1 managed=m", "fence_lpar ip=x plug=1 managed=n", false},
		{"fence_virsh ip=x plug=vm", "fence_virsh ip=x plug=vm", true},
		{"fence_virsh ip=x plug=vm", "fence_virsh ip=x plug=VM", false},
		{"fence_xvm port=vm", "fence_xvm port=vm", true},
		{"fence_xvm port=vm key_file=/m", "fence_xvm port=vm key_file=/n", false},
		{"fence_own rack=1 plug=1", "fence_own rack=2 plug=1", false},
	} {
		shared := clusterWith(t, "a:d1 b:d2", c.first, c.second).SharedPower()
		want := map[string]SharedPower{}
		if c.isShared {
			want = map[string]SharedPower{"a": {"a", "d1", "b", "d2"}, "b": {"b", "d2", "a", "d1"}}
		}
		if fmt.Sprint(shared) != fmt.Sprint(want) {
			t.Errorf("%s and %s: got %v, want %v", c.first, c.second, shared, want)
		}
	}
}

func TestSharedPowerOfOneDeviceForAllNodes(t *testing.T) {
	for device, isShared := range map[string]bool{
		"fence_ipmilan ip=x":                                   true,
		"fence_ipmilan ip=x pcmk_host_map=a:1;b:2;c:3":         true,
		"fence_ipmilan ip=x pcmk_host_list=a":                  false,
		"fence_ipmilan port_as_ip=1 pcmk_host_map=a:x;b:y;c:z": false,
		"fence_ipmilan pcmk_host_argument=ip":                  false,
		"external/ipmi ipaddr=x hostname=a":                    false,
		"fence_apc_snmp ip=x pcmk_host_map=a:1,2;b:3,4;c:5":    false,
		"fence_apc_snmp ip=x pcmk_host_map=a:1,2;b:3,4;c:4":    true,
		"fence_apc_snmp ip=x plug=1":                           true,
		"fence_bladecenter ip=x pcmk_host_map=a:1;b:2;c:3":     false,
		"fence_openstack cloud=x pcmk_host_argument=uuid":      false,
		"fence_virsh ip=x":                                     false,
		"fence_xvm":                                            false,
		"fence_sbd devices=/dev/x":                             false,
		"fence_lab ip=x pcmk_host_argument=none":               false,
		"apcmastersnmp ipaddr=x port=161":                      false,
		"external/libvirt hypervisor_uri=x hostlist=a,b,c":     false,
		"fence_kdump port=7410":                                false,
		"fence_nova_evac plug=x":                               false,
		"fence_nova_patience":                                  false,
		"fence_nova_rejoin":                                    false,
	} {
		if shared := clusterWith(t, ".*:d1", device).SharedPower(); len(shared) > 0 != isShared {
			t.Errorf("%s: got %v, want shared=%v", device, shared, isShared)
		}
	}
}

func TestSharedPowerOfLevels(t *testing.T) {
	bmcs := []string{"fence_ipmilan ip=x", "fence_ipmilan ip=y", "fence_ipmilan ip=x", "fence_apc ip=p plug=1"}
	for _, c := range []struct {
		name, levels string
		devices      []string
		want         string
	}{
		{"one node has its BMC twice", "a:d1 a:d3 b:d2", bmcs, ""},
		{"a later level", "a:d1 a:d4 b:d2 b:d4", bmcs, "a+b "},
		{"the second device of a level", "a:d1 b:d2,d3", bmcs, "a+b "},
		{"three nodes", "a:d1 b:d3 c:d1", bmcs, "a+b c+a "},
		{"nodes that no device fences", "a:d1 g:d1 r:d1 z:d1", bmcs, ""},
		{"nodes without levels", "",
			[]string{"fence_ipmilan ip=x pcmk_host_list=a", "fence_ipmilan ip=x pcmk_host_list=c"}, "a+c "},
		{"a device that its node's levels omit", "a:d1 b:d2",
			[]string{"fence_ipmilan ip=x", "fence_ipmilan ip=y", "fence_ipmilan ip=x pcmk_host_list=b"}, ""},
	} {
		got := ""
		for _, pair := range clusterWith(t, c.levels, c.devices...).SharedPowerPairs() {
			got += pair.Node + "+" + pair.OtherNode + " "
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
