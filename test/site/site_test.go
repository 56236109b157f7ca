// Package site follows the manual as a new user would. Its machines boot Debian 13 with systemd, and get Pacemaker 3
// and nova-evac from their packages. fence_ipmilan switches their power; the BMCs and the cloud are simulated.
package site

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestSite takes a site from bare machines to the removal of nova-evac. Each step builds on those before it.
func TestSite(t *testing.T) {
	runStepsAt(bootImage(t, lab.Options{Deploy: true}), []step{ // that image has libvirt
		{"a cloud without a cluster", startCloud, nil},
		{"no cluster yet", buildCluster, nil},
		{"installation", install, nil},
		{"setup", setUp, nil},
		{"drill", drill, []string{"compute-1"}},
		{"the gate is installed on running hosts", installGate, nil},
		{"power cut", powerCut, []string{"compute-2"}},
		{"the gate blocks a fenced host that boots early", earlyBoot, []string{"compute-3"}},
		{"the gate does not hang dpkg", reinstallBehindGate, nil},
		{"a destination dies", deadDestination, computes},
		{"admit names all hosts of a storm", admit("compute-1 compute-2 compute-3"), computes},
		{"admit --all", admit("--all"), computes},
		{"adding a host", addHost, nil},
		{"the gate says how to get past it", bootOutsideCluster, nil},
		{"removing a host", removeHost, nil},
		{"reinstallation", reinstall, nil},
		{"removal is refused while the resource runs", removeTooEarly, nil},
		{"setup --remove", removeFromCluster, nil},
		{"another setup is undone", undo, nil},
		{"removal of the packages", purge, nil},
	})
}

// step is a part of a test. The cluster must power off no machine but those that may be fenced.
type step struct {
	name        string
	run         func(*site)
	mayBeFenced []string
}

// runSteps boots a site, and runs the steps on it until one fails.
func runSteps(t *testing.T, steps []step) { runStepsOn(t, "", steps) }

// runStepsOn is runSteps for another release of Debian.
func runStepsOn(t *testing.T, suite string, steps []step) {
	runStepsAt(boot(t, suite), steps)
}

func runStepsAt(booted *site, steps []step) {
	for _, step := range steps {
		passed := booted.Run(step.name, func(t *testing.T) {
			s := *booted
			s.T = t
			s.cutsBefore = s.powerCuts()
			step.run(&s)
			for node, cuts := range s.powerCuts() {
				if cuts > s.cutsBefore[node] && !slices.Contains(step.mayBeFenced, node) {
					t.Errorf("%s was healthy, and has been powered off", node)
				}
			}
		})
		if !passed {
			return
		}
	}
}
