package site

import (
	"encoding/csv"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/promise"
)

// TestTutorial types the commands of docs/tutorial.md, with Ansible's default settings. Its log has the output and the
// times for that page. That site, in the recommended configuration and with ACLs, then has its ordinary days, and two
// blackouts. Then a host comes and goes, a controller is replaced, and nova-evac is removed, all by docs/installing.md.
func TestTutorial(t *testing.T) {
	runStepsAt(bootImage(t, lab.Options{Deploy: true}), []step{
		{"a cloud without a cluster", func(s *site) {
			startCloud(s)
			s.installNovaAPI()
			for _, host := range computes {
				s.addSharedDisk(host)
			}
			for _, project := range tenants {
				s.addInstances(novasim.Batch{Host: "compute-1", Name: project, Project: project})
			}
		}, nil},
		{"the inventory", describeSite, nil},
		{"the playbooks", withListeners(runFirstPlaybooks), nil},
		{"the monitors came first", expectCalmFirstStart, nil},
		{"a restart of the monitors", restartBesideNewerFile, nil},
		{"the ACLs", expectACLs, nil},
		{"the drill", runFirstDrill, []string{"compute-1"}},
		{"a reboot", rebootUnannounced, nil},
		{"a boot without the mount", bootWithoutMount, nil},
		{"a maintenance", maintainHost, nil},
		{"a health probe fails", failHealthProbe, nil},
		{"a blackout", func(s *site) { promise.Blackout.Measured(s, s.surviveBlackout(computes)) }, nil},
		{"a blackout with a slow host", func(s *site) {
			s.setBootDelay(2*time.Minute, "compute-2")
			s.surviveBlackout(computes)
		}, nil},
		{"adding a host", withListeners(addHost), nil},
		{"removing a host", withListeners(removeHost), nil},
		{"replacing a controller", withListeners(replaceControllerByHand), []string{"ctl3"}},
		{"setup --remove", removeFromCluster, nil},
		{"removal of the packages", func(s *site) {
			s.runOnAll(controllers, "rm -f "+ourPolicy) // the replaced controller has none
			purge(s)
		}, nil},
	})
}

// typeOnDeployer runs commands in a terminal. Their editor writes the site's secrets.
func (s *site) typeOnDeployer(commands string) string {
	s.Helper()
	s.share("typed.sh", commands)
	s.run(deployer, `cd /root; rm -f typed.*; systemd-run --same-dir --setenv HOME --setenv LC_ALL --setenv NO_COLOR=1 \
		--setenv 'EDITOR=cp /mnt/secrets.yml' sh -c '/mnt/terminal.py /mnt/typed.sh >typed.log; echo $? >typed.exit'`)
	began := time.Now()
	s.awaitWithin(20*time.Minute, "the commands to end", func() error {
		_, err := s.try(deployer, "test -s /root/typed.exit")
		return err
	})
	out := s.run(deployer, `cat /root/typed.log; exit "$(cat /root/typed.exit)"`)
	s.Logf("# %s\ntook %v%s", commands, time.Since(began).Round(time.Second), summaryOf(out))
	return out
}

func describeSite(s *site) {
	machines := slices.Concat(controllers, computes)
	for _, node := range machines {
		s.must(s.SetBMC(node, lab.BMCUUID, uuidOf(node)))
	}
	s.showUUIDs(machines...)
	s.startBroker()
	s.makePackages(".")
	s.runLocally(`cp test/site/testdata/terminal.py "$DIR"`, "DIR="+s.Shared())
	s.run(deployer, "ln -s /mnt /root/dist")
	s.typeOnDeployer(s.manual.tutorial.copyExample)
	s.writeInventory(s.run(deployer, "cat /root/inventory.yml"))
	s.run(deployer, "cp inventory.yml /root/")
	s.share("secrets.yml", s.vaultVariables())
	s.typeOnDeployer(s.manual.tutorial.createVault)
}

// withListeners runs a step while the hosts' RPC queues have listeners, for which setup and check look. The simulated
// nova-computes do not use the broker.
func withListeners(step func(*site)) func(*site) {
	return func(s *site) {
		listeners, err := s.ConsumeQueues(s.Context(), append(slices.Clone(computes), newHost)...)
		s.must(err)
		defer listeners.Close()
		step(s)
	}
}

func runFirstPlaybooks(s *site) {
	page := strings.ReplaceAll(readFile(s.T, "docs/tutorial.md"), "\n", " ") // it wraps long lines
	for _, command := range []string{s.manual.tutorial.preflight, s.manual.tutorial.install} {
		out := s.typeOnDeployer(command)
		_, lines, _ := strings.Cut(summaryOf(out), "[\n")
		lines, _, found := strings.Cut(lines, "\n    ]")
		for line := range strings.SplitSeq(lines, "\n") {
			if !found || !strings.Contains(page, strings.Trim(line, ` ",`)) {
				s.Errorf("the tutorial does not show the line %q of:\n%s", line, out)
			}
		}
	}
}

func runFirstDrill(s *site) {
	const host = "compute-1"
	s.expectDisksNotChosen()
	s.follow(s.manual.tutorial.plan)
	s.share("drill.sh", s.manual.tutorial.drill)
	s.run("ctl1", "systemd-run --unit drill --property StandardOutput=file:/root/drill.log sh -e /mnt/drill.sh")
	s.must(s.WaitFenced(s.Context(), host))
	s.awaitInstances()
	s.awaitService(host)
	s.Log(s.run("ctl1", "systemctl is-active drill; systemctl kill --signal INT drill; cat /root/drill.log"))
	s.follow(s.manual.tutorial.report)
	s.expectTrueReport(host, s.follow(s.manual.tutorial.csv))
	s.expectNoBlankDisk()
	if h := s.host(host); len(h.Guests) > 0 {
		s.Errorf("the drill has left instances on the host: %+v", h)
	}
}

// tenants are the projects that have one instance each on the host of the drill, named after them.
var tenants = []string{"shop", "wiki"}

// expectTrueReport compares the CSV of a host's outage with what the simulated cloud knows.
func (s *site) expectTrueReport(host, text string) {
	s.Helper()
	table, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	s.must(err)
	state, err := s.cloud.State(s.Context())
	s.must(err)
	crashed := slices.DeleteFunc(state.Instances, func(i novasim.InstanceState) bool { return i.RanOn[0] != host })
	if len(crashed) <= len(tenants) || len(table) != 1+len(crashed) {
		s.Fatalf("the report has %d rows for %d instances", len(table)-1, len(crashed))
	}
	for _, i := range crashed {
		row := slices.IndexFunc(table, func(row []string) bool { return slices.Contains(row, i.ID) })
		if row < 0 {
			s.Fatalf("the report lacks %s", i.Name)
		}
		cell := func(column string) string { return table[row][slices.Index(table[0], column)] }
		project, _, _ := strings.Cut(i.Name, "-")
		if !slices.Contains(tenants, project) {
			project = novasim.DefaultProject
		}
		if cell("project_name") != project || cell("project_id") != novasim.ProjectID(project) {
			s.Errorf("%s belongs to %s, but its row is %q", i.Name, project, table[row])
		}
		low, err := strconv.ParseFloat(cell("downtime_min_seconds"), 64)
		s.must(err)
		high, err := strconv.ParseFloat(cell("downtime_max_seconds"), 64)
		s.must(err)
		downtime := i.Up.Sub(i.Down).Seconds()
		s.Logf("%s was down for %.1f s; the report says %.0f to %.0f s", i.Name, downtime, low, high)
		if downtime < low || downtime > high {
			s.Errorf("the downtime of %s is outside its interval", i.Name)
		}
	}
}
