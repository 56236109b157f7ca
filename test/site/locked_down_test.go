package site

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const tlsPort = "5443"

// serveTLS puts a proxy before the cloud. Its CA, in ca.crt, has no keyUsage, which Python 3.13 refuses by default.
func (s *site) serveTLS() {
	s.runLocally(`cd "$DIR"; [ ! -e ca.crt ] || exit 0
		key="-nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
		openssl req -x509 $key -subj /CN=CA -keyout ca.key -out ca.crt
		openssl req $key -subj /CN=cloud -keyout api.key |
			openssl x509 -req -CA ca.crt -CAkey ca.key -extfile <(echo subjectAltName=DNS:cloud) -out api.crt`, "DIR="+s.Shared())
	cloud, err := url.Parse(s.CloudURL())
	s.must(err)
	proxy := httputil.NewSingleHostReverseProxy(cloud)
	proxy.Transport, proxy.ErrorLog = s.HTTP().Transport, log.New(io.Discard, "", 0)
	proxy.ModifyResponse = func(r *http.Response) error { // for the catalogue and the links
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte("http://cloud:"), []byte("https://cloud:"))))
		r.Header.Del("Content-Length")
		return err
	}
	listener, err := s.Listen(tlsPort)
	s.must(err)
	server := &http.Server{Handler: proxy, ErrorLog: proxy.ErrorLog}
	go server.ServeTLS(listener, s.Shared()+"/api.crt", s.Shared()+"/api.key")
	s.Cleanup(func() { server.Close() })
}

// lockDown leaves Ansible a user whose sudo has a password, and the machines only the manual's ports.
func lockDown(s *site) {
	s.runOnAll(slices.Concat(controllers, computes, []string{deployer}), `useradd --create-home --groups sudo deploy
		echo deploy:sudo-secret | chpasswd
		install -D -m 0644 /root/.ssh/authorized_keys /home/deploy/.ssh/authorized_keys; rm /root/.ssh/authorized_keys`)
	for role, nodes := range map[string][]string{"controllers": controllers, "compute hosts": computes} {
		s.share("nftables.conf", s.firewall(role))
		s.runOnAll(nodes, "cp nftables.conf /etc/; systemctl enable --now nftables")
	}
	s.share("inventory.yml", regexp.MustCompile(`ansible_host: \S+ `).ReplaceAllString(s.inventory(), ""))
	s.share("group_vars/all.yml", s.encrypt(s.vaultVariables()+"\nansible_become_password: sudo-secret"))
	s.setVariable("nova_evac_bmc_password", strings.ReplaceAll("!vault |\n"+s.encrypt(lab.Password), "\n", "\n      "))
	s.setVariable("ansible_user", "deploy")
	s.setVariable("nova_evac_auth_url", "https://cloud:"+tlsPort+"/v3")
	s.setVariable("nova_evac_cacert", "ca.crt")
}

var portRow = regexp.MustCompile(`(?m)^\| (\w+) \| ([\w ]+) \| (TCP|UDP) (\d+) \|`)

// firewall returns the rules that let in what docs/ports.md lists for a kind of machine, and nothing else.
func (s *site) firewall(role string) string {
	sources := map[string]string{"controllers": "192.0.2.11-192.0.2.13", "Prometheus": "192.0.2.104", "Ansible": "192.0.2.104"}
	rules := ""
	for _, row := range portRow.FindAllStringSubmatch(readPage(s.T, "docs/ports.md"), -1) {
		if from, to := row[1], row[2]; to == role || to == "all machines" {
			rules += fmt.Sprintf("ip saddr %s %s dport %s accept\n", s.adapt(sources[from]), strings.ToLower(row[3]), row[4])
		}
	}
	return `flush ruleset
		table ip site {
		chain input {
		type filter hook input priority 0; policy drop
		iif lo accept
		ct state established,related accept
		` + rules + "}\n}"
}

// expectProblems runs a playbook whose preflight has to stop it, with one line for each of these expressions.
func (s *site) expectProblems(playbook string, want ...string) {
	s.Helper()
	out := s.expectFailure(playbook, fmt.Sprintf("Problems to correct: %d,", len(want)))
	_, list, _ := strings.Cut(out, "Show the problems")
	s.Log(list)
	for _, line := range want {
		if !regexp.MustCompile(`(?m)^ +"` + line).MatchString(list) {
			s.Errorf("no line matches %q", line)
		}
	}
	if secrets.MatchString(out) {
		s.Errorf("it shows a secret:\n%s", out)
	}
}

// makeFirstMistakes has five in the inventory, and three in the firewalls.
func makeFirstMistakes(s *site) {
	machines := slices.Concat(controllers, computes)
	s.run("ctl2", "sed -i '1a 127.0.1.1 ctl2.example.org' /etc/hosts")
	s.runOnAll([]string{"ctl1", "ctl3"}, s.adapt("echo 192.0.2.12 ctl2.example.org >>/etc/hosts"))
	s.run("ctl3", "nft insert rule site input iif != lo udp dport 5405 drop")
	s.run("compute-1", s.adapt("nft insert rule site input ip saddr 192.0.2.12 tcp dport 3121 reject"))
	s.run("compute-2", "nft insert rule site input tcp dport 3122 drop")
	s.share("mistakes.yml", `all:
  vars: {nova_evac_cacert: /etc/ssl/certs/ca-certificates.crt, nova_evac_parameters: {max_inflight: 8}}
  hosts:
    ctl2: {nova_evac_address: ctl2.example.org}
    compute-1: {nova_evac_bmc_password: mistyped}
    compute-3: {nova_evac_bmc_agent: fence_ipmi}`)
	s.expectProblems("install --inventory mistakes.yml",
		"ctl2: ctl2.example.org is a loopback address on ctl2",
		"ctl1: .*certificate.*nova_evac_cacert",
		"inventory: .*Did you mean max_in_flight",
		"compute-1: the BMC of compute-1 .* does not answer",
		"compute-3: the agent fence_ipmi is missing",
		"ctl3: UDP port 5405 .* from ctl1, ctl2:",
		"compute-1: TCP port 3121 .* from ctl2:",
		"compute-2: TCP port 3122 .* from ctl1, ctl2, ctl3:")
	s.runOnAll(machines, `test ! -e /etc/nova-evac -a ! -e /etc/corosync -a ! -e /etc/pacemaker
		test -z "$(ss --no-header --listening --numeric | grep -E ':(312[12]|5405) |nova-evac')"
		systemctl reload nftables`)
}

// alertOfFailedFencing has a host die with its BMC, until Debian's Prometheus fires an alert.
func alertOfFailedFencing(s *site) {
	const host = "compute-1"
	query := func(expression string) string {
		return "promtool query instant http://127.0.0.1:9090 '" + expression + "' | grep '=>'"
	}
	s.share("entries.yml", s.manual.prometheus)
	s.run(deployer, `apt install --no-install-recommends prometheus
		sed -i -e '/^rule_files:$/d' -e '$r entries.yml' /etc/prometheus/prometheus.yml; systemctl restart prometheus`)
	defer s.run(deployer, "systemctl disable --now prometheus")
	s.awaitScript("Prometheus to scrape all supervisors", deployer, query("sum(nova_evac_healthy) == 3"))
	s.run(deployer, query(`absent(ALERTS{severity="critical",alertstate="firing"})`))

	s.recoverFrom(host, func() {
		s.must(s.BreakIPMI(s.Context(), host, lab.Silent, time.Hour))
		s.must(s.Power(s.Context(), "off", host))
		cut := time.Now()
		s.awaitWithin(6*time.Minute, "the alert", func() error {
			_, err := s.try(deployer, query(`ALERTS{alertname="NovaEvacHostNotFenced",alertstate="firing",host="`+host+`"}`))
			return err
		})
		s.Logf("the alert fires after %v", time.Since(cut).Round(time.Second))
		s.must(s.BreakIPMI(s.Context(), host, lab.Silent, 0))
	})
}
