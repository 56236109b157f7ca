package e2e

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestKolla runs nova-evac without crmsh, pcs and systemd, on a cluster that is configured as kolla-ansible's hacluster
// role leaves it. test/site has the containers.
func TestKolla(t *testing.T) {
	k := newKolla(startLabWith(t, lab.Options{Cloud: lab.Novasim, IPMI: true}))
	k.runRole()
	k.must(k.WaitOnline(k.Context()))

	k.createFenceDevices()
	k.in("ctl1", "crm_resource --wait --timeout 240s")
	if out := k.run("crm_mon -1r"); strings.Count(out, "Started") != len(k.addresses)+len(kollaComputes) {
		t.Fatalf("not every fence device and remote node is started:\n%s", out)
	}
	k.run("nova-evac setup --apply --auth-url " + k.CloudURL() + "/v3 --cacert /root/nova-evac/ca.crt --username " +
		lab.User + " --project-name " + lab.Project + " --password-file /root/nova-evac/password")
	k.run("nova-evac setup --apply --set log_file=" + kollaLog)
	k.reset(map[string]int{"compute-1": 5})
	k.run("nova-evac check || [ $? = 6 ]") // a warning: Nova's compute-4 is not a node
	for _, f := range k.findings() {
		if f.Severity == "broken" || f.Severity == "warning" && f.About != "compute-4" {
			t.Errorf("check reports %+v", f)
		}
	}

	k.must(k.Kill(k.Context(), "compute-1", "power"))
	k.awaitEvacuated("compute-1")
	k.awaitReturn("compute-1")
	k.requireNoViolations(5, "compute-1")
	k.requireOneEvacuationEach(5)
	k.mustRun("grep", "-q", "compute-1", kollaLog)
	k.must(k.WaitOnline(k.Context()))

	// A reconfigure that the operator has not prepared for. The advice of check and status has to work here.
	k.runRole()
	k.run(k.adviceOfCheck("stonith-enabled"))
	k.expectFencing("true")
	k.runRole()
	k.run(k.adviceOfStatus())
	k.expectRestored()

	// A reconfigure with fencing off, which restarts containers.
	k.run("crm_attribute --name stonith-enabled --update false")
	k.expectFencing("false")
	k.in("compute-2", "pkill -KILL -x pacemaker-remot; while pgrep -x pacemaker-remot; do sleep 0.1; done; node-svc start")
	for _, action := range []string{"stop", "start"} {
		for _, node := range lab.Controllers {
			k.in(node, "node-svc "+action+" pacemaker")
		}
	}
	k.must(k.WaitOnline(k.Context(), lab.Controllers...))
	k.runRole()
	k.must(lab.Wait(k.Context(), 3*time.Minute, "the cluster to reconnect to compute-2", func(ctx context.Context) error {
		_, err := k.Exec(ctx, "compute-2", "timeout", "10", "crm_node", "--name")
		return err
	}))
	k.must(k.WaitOnline(k.Context()))
	k.run("nova-evac setup --apply")
	k.expectRestored()
	for node := range k.addresses {
		if cuts, err := k.PowerCuts(node); node != "compute-1" && cuts > 0 || err != nil {
			t.Errorf("%s is healthy, and was powered off %d times: %v", node, cuts, err)
		}
	}
}

const kollaLog = "/var/log/kolla/hacluster/nova-evac.log"

var kollaComputes = []string{"compute-1", "compute-2", "compute-3"}

// kolla is a lab that resembles a deployment of kolla-ansible.
type kolla struct {
	*cluster
	network   string         // the first three numbers of the lab's addresses
	addresses map[string]int // the last number, by node
	undoFiles int
}

// newKolla hides the tools that Kolla's containers lack, and creates the files that they have.
func newKolla(c *cluster) *kolla {
	cloud, err := url.Parse(c.CloudURL())
	c.must(err)
	k := &kolla{cluster: c, network: strings.TrimSuffix(cloud.Hostname(), ".250"), addresses: map[string]int{}}
	for n := range 3 {
		k.addresses[lab.Controllers[n]], k.addresses[kollaComputes[n]] = 11+n, 101+n
	}

	for node := range k.addresses {
		// Each node has its own mount namespace.
		k.in(node, `for tool in crm pcs systemctl journalctl; do
			path=$(command -v $tool) || continue
			mount --bind /dev/null "$path"
			if $tool --version; then exit 1; fi
		done`)
	}
	anyCA := httptest.NewTLSServer(nil) // the lab's cloud has no TLS, but the file has to be valid
	anyCA.Close()
	for _, node := range lab.Controllers {
		k.in(node, `mkdir -m 700 /root/nova-evac
			cp /usr/sbin/ipmi-password /root/nova-evac/
			install -d -o hacluster -g haclient -m 2775 /var/log/kolla /var/log/kolla/hacluster
			install -o hacluster -g haclient -m 664 /dev/null `+kollaLog) // as after a restart of the container
		k.writeFile(node, "/root/nova-evac/password", lab.Password+"\n")
		k.writeFile(node, "/root/nova-evac/ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: anyCA.Certificate().Raw})))
	}
	return k
}

// in runs a script in a node, and returns its output.
func (k *kolla) in(node, script string) string {
	k.Helper()
	out, err := k.Exec(k.Context(), node, "sh", "-ec", script)
	k.must(err)
	return out
}

// runRole changes the CIB as the hacluster role does on every deploy, reconfigure and upgrade. It merges its remote
// nodes into the resources, so the ids matter: they are those of the role.
func (k *kolla) runRole() {
	k.Helper()
	k.mustRun("crm_attribute", "--name", "stonith-enabled", "--update", "false")
	for _, node := range kollaComputes {
		k.mustRun("cibadmin", "--modify", "--scope", "resources", "--xml-text", fmt.Sprintf(
			`<resources><primitive id="%[1]s" class="ocf" provider="pacemaker" type="remote">`+
				`<instance_attributes id="%[1]s-instance_attributes">`+
				`<nvpair id="%[1]s-instance_attributes-server" name="server" value="%[2]s.%[3]d"/></instance_attributes>`+
				`<operations><op id="%[1]s-monitor" name="monitor" interval="60" timeout="30"/></operations>`+
				`</primitive></resources>`, node, k.network, k.addresses[node]))
	}
}

// run runs an operator's command on a controller. It keeps undo files out of /var/lib, which the nodes share with this
// machine.
func (k *kolla) run(command string) string {
	k.Helper()
	k.undoFiles++
	command = strings.ReplaceAll(command, "setup --apply",
		fmt.Sprintf("setup --apply --yes --save /root/undo-%d.xml", k.undoFiles))
	out := k.in("ctl1", "cd /root; exec 2>&1\n"+command)
	k.Logf("%s\n%s", strings.TrimSpace(command), out)
	return out
}

func (k *kolla) createFenceDevices() {
	k.Helper()
	template, err := os.ReadFile("testdata/fence-device.xml")
	k.must(err)
	for node, address := range k.addresses {
		k.mustRun("cibadmin", "--create", "--scope", "resources", "--xml-text", strings.NewReplacer(
			"@NODE@", node, "@BMC@", k.network+".254", `"623"`, fmt.Sprintf(`"%d"`, 7000+address),
			"/etc/nova-evac/", "/root/nova-evac/").Replace(string(template)))
	}
}

type finding struct{ Severity, About, Do string }

// findings runs nova-evac check.
func (k *kolla) findings() []finding {
	k.Helper()
	var report struct{ Findings []finding }
	k.must(json.Unmarshal([]byte(k.in("ctl1", "nova-evac check --output json || true")), &report))
	return report.Findings
}

// adviceOfCheck returns what nova-evac check tells an operator to do about something that is broken.
func (k *kolla) adviceOfCheck(about string) string {
	k.Helper()
	findings := k.findings()
	at := slices.IndexFunc(findings, func(f finding) bool { return f.About == about && f.Severity == "broken" })
	if at < 0 {
		k.Fatalf("check does not report %s: %+v", about, findings)
	}
	return findings[at].Do
}

// adviceOfStatus waits until nova-evac status reports that fencing is disabled, and returns the command in its advice.
func (k *kolla) adviceOfStatus() (command string) {
	k.Helper()
	k.must(lab.Wait(k.Context(), time.Minute, "status to report disabled fencing", func(ctx context.Context) error {
		out, err := k.Exec(ctx, "ctl1", "nova-evac", "status", "--output", "json")
		if err != nil {
			return err
		}
		var hosts []status.Host
		k.must(json.Unmarshal([]byte(out), &hosts))
		for _, h := range hosts {
			if h.Cause == status.FencingOff {
				k.Log(h.WaitingFor)
				command = regexp.MustCompile(`nova-evac setup( --\w+)*`).FindString(h.WaitingFor)
				return nil
			}
		}
		return fmt.Errorf("%+v", hosts)
	}))
	return command
}

func (k *kolla) expectFencing(enabled string) {
	k.Helper()
	if now := k.in("ctl1", "crm_attribute --name stonith-enabled --query --quiet"); now != enabled+"\n" {
		k.Fatalf("stonith-enabled is %q, want %s", now, enabled)
	}
}

// expectRestored verifies that nothing remains of the role's changes, and that status has nothing to report.
func (k *kolla) expectRestored() {
	k.Helper()
	k.expectFencing("true")
	k.in("ctl1", "nova-evac setup --diff")
	k.in("ctl1", "crm_resource --wait --timeout 240s")
	k.awaitNotListed(string(status.Unprotected))
	k.awaitNotListed(string(status.Unfenced))
}
