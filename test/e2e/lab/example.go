package lab

import (
	"fmt"
	"regexp"
	"strings"
)

// Example changes the crmsh example that we ship so that a lab can load it. Power devices, addresses and credentials
// become those of the lab and its cloud. Each remote node after compute-3 gets what the example has for compute-3.
// Everything else stays. Example panics if the shipped example lacks a text that has to change.
func Example(text, cloud string, remotes int) string {
	return example(text, cloud, remotes, [][2]string{
		{`stonith:fence_ipmilan`, `stonith:fence_lab`},
		// fence_lab fails only when a test wants it to, and retries would only make that test wait.
		{`ip=ipmi-\S+ username=fence password_script=\S+ lanplus=1 (pcmk_off_retries=\d+ )?`, ``},
	})
}

// ExampleWithIPMI is [Example] for a lab with [Options.IPMI]: the power devices stay fence_ipmilan.
func ExampleWithIPMI(text, cloud string, remotes int) string {
	return example(text, cloud, remotes, [][2]string{
		{`ip=ipmi-ctl(\d)\.example\.org`, `ip=@NET@.254 ipport=701$1`},
		{`ip=ipmi-compute-(\d)\.example\.org`, `ip=@NET@.254 ipport=710$1`},
		{`password_script=/\S+`, `password_script=/usr/sbin/ipmi-password`},
	})
}

// The parameters that a lab without real guests adds to the example.
const (
	// NoMonitors is for all of them, since an instance monitor needs libvirt.
	NoMonitors = "instance_monitor=no"
	// movesLocalDisks is for the real Nova. Its instances boot from images, and would otherwise wait for their hosts.
	movesLocalDisks = "local_disks=evacuate"
)

// ForGuests takes those parameters out of a result of [Example], so that real guests get the defaults.
func ForGuests(config string) string {
	return strings.NewReplacer(NoMonitors+" ", "", movesLocalDisks+" ", "").Replace(config)
}

var supervisorParameters = regexp.MustCompile(`primitive nova-evacuate .*\n +params `)

// example does the work of [Example]. power has the patterns and replacements for the power devices.
func example(text, cloud string, remotes int, power [][2]string) string {
	// A lab's controllers have no nova.conf. Older examples lack this line.
	text = regexp.MustCompile(` +transport_url_file=\S+ \\\n`).ReplaceAllString(text, "")
	text = supervisorParameters.ReplaceAllString(text, "${0}"+NoMonitors+" ")
	apiTimeout := "10"
	if cloud == Nova {
		// On a busy machine a request lives for close to a minute in Nova's API, for which eventlet has no limit.
		// An instance that is sent again before that is evacuated twice.
		apiTimeout = "30"
		text = supervisorParameters.ReplaceAllString(text, "${0}"+movesLocalDisks+" ")
	}
	for _, r := range append(power, [][2]string{
		{`192\.0\.2\.`, `@NET@.`},
		{`https://keystone\.example\.org:5000/v3`, `@AUTH_URL@`},
		{`username=nova-evac password_file=/etc/nova-evac/password tenant_name=service`,
			`username=admin password=secret tenant_name=admin api_timeout=` + apiTimeout},
		// a hung supervisor is noticed sooner
		{`monitor interval=10s( timeout=20s\n(#.*\n)*clone)`, "monitor interval=5s$1"},
	}...) {
		pattern := regexp.MustCompile(r[0])
		if !pattern.MatchString(text) {
			panic("the example has no " + r[0] + " any more")
		}
		text = pattern.ReplaceAllString(text, r[1])
	}
	for _, of := range []string{
		`(?m)^primitive ipmi-compute-3 (.*\\\n)+.*\n`,
		`;compute-3:compute-3`,
		` \\\n    compute-3: (fence-patience )?ipmi-compute-3,fence-nova`,
		`(?m)^primitive compute-3 (.*\\\n)+.*\n`,
	} {
		pattern := regexp.MustCompile(of)
		if !pattern.MatchString(text) {
			panic("the example has no " + of + " any more")
		}
		text = pattern.ReplaceAllStringFunc(text, func(third string) string {
			all := third
			for n := 4; n <= remotes; n++ {
				all += strings.NewReplacer("compute-3", fmt.Sprintf("compute-%d", n), ".103",
					fmt.Sprintf(".%d", 100+n), "ipport=7103", fmt.Sprintf("ipport=%d", 7100+n)).Replace(third)
			}
			return all
		})
	}
	hosts := `pcmk_host_list="compute-1 compute-2 compute-3` // of fence-patience, which older examples lack
	all := hosts
	for n := 4; n <= remotes; n++ {
		all += fmt.Sprintf(" compute-%d", n)
	}
	return strings.Replace(text, hosts, all, 1)
}
