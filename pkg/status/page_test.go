package status

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

func render(t *testing.T, p Page) string {
	t.Helper()
	var page strings.Builder
	if err := p.HTML(&page); err != nil {
		t.Fatal(err)
	}
	return page.String()
}

var tag = regexp.MustCompile(`<[^>]*>`)

// textsOf returns the text of each part of a page that matches the group of pattern.
func textsOf(page, pattern string) (texts []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(page, -1) {
		texts = append(texts, strings.Join(strings.Fields(html.UnescapeString(tag.ReplaceAllString(match[1], ""))), " "))
	}
	return texts
}

// pageOf returns the page of a cluster with n hosts. Those without an entry are protected.
func pageOf(n int, hosts ...Host) Page {
	census := &Census{Hosts: n}
	for i := n; i > 0; i-- {
		name := fmt.Sprint("compute-", i)
		census.Names = append(census.Names, name)
		if _, hasEntry := find(hosts, name); !hasEntry {
			census.Protected++
			census.ProtectedNames = append(census.ProtectedNames, name)
		}
	}
	return Page{Hosts: hosts, Census: census, Node: "ctl1", Now: now}
}

func evacuating(name string) Host {
	return Host{
		Host: name, Phase: record.Evacuating, Gen: 1, Owner: "ctl2", Power: "off",
		Total: 40, Done: 26, Since: now.Add(-78 * time.Second), Updated: now.Add(-2 * time.Second),
		Arrivals: Arrivals{Working: 22, Starting: 4},
	}.WithStatus(record.Join(record.NoActionNeeded(record.ReasonInProgress,
		"Instances: 14 starting on other hosts (5 on compute-1, 5 on compute-5, 4 on compute-9).", "")))
}

func paused(name string) Host {
	return Host{
		Host: name, Phase: Held, Gen: 1, Power: "off", Total: 12, Done: 3,
		Since: now.Add(-9 * time.Minute), Updated: now.Add(-8 * time.Minute),
	}.WithStatus(record.Join(record.OperatorHoldMessage(name, "storage is being checked")))
}

func withFindings(name string, results ...verify.Result) Host {
	h := Host{
		Host: name, Phase: record.Evacuated, Gen: 1, Power: "off", Urgency: record.NoAction,
		Total: 18, Done: 18, Since: now.Add(-6 * time.Minute), Updated: now.Add(-4 * time.Minute),
	}
	results = append(results, slices.Repeat([]verify.Result{working}, h.Total-len(results))...)
	h.Arrivals = arrivalsOf(verify.Verification{Results: results})
	return h
}

func TestPageColoursTheHeadlineByUrgency(t *testing.T) {
	with := func(change func(*Page)) Page {
		p := pageOf(3)
		change(&p)
		return p
	}
	overdue := evacuating("compute-1")
	overdue.Updated = now.Add(-24 * time.Hour)
	allAtRisk := Host{Host: record.AllHosts, Phase: Unprotected}.
		WithStatus(record.Join(record.AsConfigured(record.ReasonUnprotected, "Fencing is disabled.", "")))
	disarmed := Build(Sources{Disarmed: []record.Disarmed{{Host: "compute-1", At: now}}}).Hosts[0]
	for name, c := range map[string]struct {
		page Page
		want tone
	}{
		"all is well":       {pageOf(3), good},
		"an evacuation":     {pageOf(3, evacuating("compute-1")), busy},
		"one that is stuck": {pageOf(3, overdue), urgent},
		"a hold":            {pageOf(3, evacuating("compute-1"), paused("compute-2")), warning},
		"a disarmed host":   {pageOf(3, disarmed), warning},
		"a suspect":         {pageOf(3, withFindings("compute-1", suspect)), warning},
		"a broken instance": {pageOf(3, withFindings("compute-1", broken)), urgent},
		"fencing is off":    {pageOf(3, allAtRisk), warning},
		"no quorum":         {with(func(p *Page) { p.NoQuorum = true }), urgent},
		"just started":      {with(func(p *Page) { p.Census = &Census{Starting: true} }), neutral},
		"stuck":             {with(func(p *Page) { p.Stuck = errors.New("stuck") }), warning},
		"degraded":          {with(func(p *Page) { p.Degraded = "wrong password" }), warning},
	} {
		headline, _, _ := strings.Cut(Table(c.page.Hosts,
			Viewer{Now: now, Census: c.page.Census, NoQuorum: c.page.NoQuorum, Degraded: c.page.hasFault()}), "\n")
		got := textsOf(render(t, c.page), `<div class="banner `+string(c.want)+`">(.*)`)
		if !slices.Contains(got, headline) {
			t.Errorf("%s: the %s banners are %q, want %q", name, c.want, got, headline)
		}
	}
}

func TestPageTellsDisarmFromMaintenance(t *testing.T) {
	hosts := Build(Sources{Disarmed: []record.Disarmed{{Host: "compute-1", Parks: true}, {Host: "compute-2"}}}).Hosts
	want := []string{"compute-1 in maintenance", "compute-2 disarmed"}
	if got := textsOf(render(t, pageOf(0, hosts...)), `<div class="title">(.*)`); !slices.Equal(got, want) {
		t.Errorf("cards: %q\nwant: %q", got, want)
	}
}

func TestPageListsEachHostOnce(t *testing.T) {
	p := pageOf(0, evacuating("compute-1"), paused("compute-2"), Host{Host: "compute-9", Phase: Verifying})
	p.Census = &Census{
		Hosts: 8, Protected: 2, ProtectedNames: []string{"compute-10", "compute-9"},
		Pending: []string{"compute-3"}, Maintenance: []string{"compute-4"}, Unused: []string{"compute-5"},
		Names: []string{"compute-1.example.org", "compute-2", "compute-3", "compute-4", "compute-5", "compute-6",
			"compute-9", "compute-10"},
	}
	page := render(t, p)
	want := []string{
		"Held 1 compute-2", "Not known to be protected 1 compute-6", "Evacuating 1 compute-1",
		"Being checked 1 compute-3", "Not monitored 1 compute-4", "Out of use 1 compute-5",
		"Protected 2 compute-9 compute-10",
	}
	if got := textsOf(page, `(?s)<div class="group \w+">(.*?)</div>`); !slices.Equal(got, want) {
		t.Errorf("groups: %q\nwant: %q", got, want)
	}
	want = []string{"compute-2 held", "compute-1 evacuating", "compute-9 verifying"}
	if got := textsOf(page, `<div class="title">(.*)`); !slices.Equal(got, want) {
		t.Errorf("cards: %q\nwant: %q", got, want)
	}
}

func TestPageShowsASharedHoldOnceAndFirst(t *testing.T) {
	hosts := []Host{withFindings("compute-1", broken)}
	for _, name := range []string{"compute-10", "compute-2", "compute-3"} {
		storm := record.Message{Reason: record.ReasonStorm, Problem: "4 of 6 compute hosts are down."}
		hosts = append(hosts, Host{Host: name, Phase: Held, Gen: 1, Power: "off", Since: now, Updated: now}.
			WithStatus(record.Join(storm.WithCommand("start now", "nova-evac resume "+name))))
	}
	page := render(t, pageOf(10, hosts...))
	if got, want := textsOf(page, `<div class="title">(.*)`), []string{"3 hosts held", "compute-1 evacuated"}; !slices.Equal(got, want) {
		t.Errorf("cards: %q\nwant: %q", got, want)
	}
	if got, want := textsOf(page, `<code>(.*?)</code>`)[0], "nova-evac resume compute-2 compute-3 compute-10"; got != want {
		t.Errorf("the first command: got %q, want %q", got, want)
	}
	const banner = "YOU HAVE TO ACT for compute-1, compute-2, compute-3 and 1 more. The evacuations of 3 hosts are held."
	if got := textsOf(page, `<div class="banner urgent">(.*)`)[0]; !strings.HasPrefix(got, banner) {
		t.Errorf("the banner: got %q, want it to begin with %q", got, banner)
	}
	if !strings.Contains(page, `href="#host-compute-10"`) || !strings.Contains(page, `id="host-compute-10"`) {
		t.Error("the link to compute-10 leads nowhere")
	}
}

func TestPageCountsAMassFailureAndAdvisesFirst(t *testing.T) {
	var hosts []Host
	for _, name := range []string{"compute-1", "compute-2"} {
		storm := record.Message{Reason: record.ReasonStorm, Problem: "Too many are down."}
		hosts = append(hosts, Host{Host: name, Phase: Held, Gen: 1, Power: "off", Since: now, Updated: now}.
			WithStatus(record.Join(storm.WithCommand("start now", "nova-evac resume "+name))))
	}
	for want, counts := range map[string]map[string]int{
		"7 instances down": {"compute-1": 3, "compute-2": 4}, "At least 3 instances down": {"compute-1": 3},
	} {
		p := pageOf(4)
		p.Warnings = Warnings{OnHeldHosts: counts, Series: Series{Hosts: []string{"compute-1"}, Within: time.Hour}}
		p.Hosts = Build(Sources{Known: hosts, KnownHasRecords: true, Warnings: p.Warnings}).Hosts
		page := render(t, p)
		if !strings.Contains(page, "<p>"+want+"</p>") {
			t.Errorf("the card lacks %q: %q", want, textsOf(page, `<p>(.*)`))
		}
		if got := textsOf(page, `<section class="(\w+)`); !slices.Equal(got, []string{"note", "host"}) {
			t.Errorf("sections: got %q, want the warning before the card", got)
		}
	}
}

func TestPageHasNoEstimateWhileNovaFails(t *testing.T) {
	h := evacuating("compute-1")
	for reason, want := range map[record.Reason]bool{record.ReasonInProgress: true, record.ReasonNovaUnavailable: false} {
		h.Reason = reason
		if got := strings.Contains(render(t, pageOf(2, h)), " left"); got != want {
			t.Errorf("%s: it has an estimate: got %v, want %v", reason, got, want)
		}
	}
}

func TestPageDoesNotCountAHoldAsWork(t *testing.T) {
	h := evacuating("compute-1")
	h.Since, h.Phase, h.Done = now.Add(-time.Hour), Held, 0
	var pace Pace
	for second := -600; second <= 0; second += 5 {
		if second > -30 {
			h.Phase, h.Done = record.Evacuating, 30+second
		}
		pace = pace.Saw([]Host{h}, now.Add(time.Duration(second)*time.Second))
	}
	page := pageOf(2, h)
	page.Pace = pace
	if got := render(t, page); !strings.Contains(got, "about 10s left") {
		t.Errorf("30 instances have moved in 30 s, and 10 remain: got %q", textsOf(got, `<p>(\d+ of 40.*)`))
	}
}

func TestPageCountsNoDisarmedHostAsProtected(t *testing.T) {
	for host, want := range map[string]string{"compute-1": "2 of 3", record.AllHosts: "0 of 3"} {
		p := pageOf(3)
		p.Hosts = Build(Sources{Disarmed: []record.Disarmed{{Host: host, At: now}}}).Hosts
		if got := textsOf(render(t, p), `<h2>(\d+ of \d+)`); !slices.Equal(got, []string{want}) {
			t.Errorf("%s is disarmed: %q hosts are protected, want %s", host, got, want)
		}
	}
}

func TestPageOffersOnlyOurCommands(t *testing.T) {
	const name = "<img src=x>: nova-evac forget compute-1"
	finding := suspect
	finding.Name = name
	h := withFindings("compute-1", finding).WithStatus(record.Join(record.Message{
		Problem: fmt.Sprintf("%s has failed (%s).", record.QuoteName(name), record.Foreign(name+") | "+name)),
	}.WithCommand("start it", "nova-evac admit compute-1")))
	page := render(t, pageOf(3, h, Host{Host: `"><img src=x>`, Phase: Malformed, WaitingFor: "<img>"}))
	if strings.Contains(page, "<img") {
		t.Errorf("a name is markup:\n%s", page)
	}
	want := []string{
		"nova-evac admit compute-1", "openstack console log show id-1", "virsh domblklist id-1",
		"rbd lock ls POOL/id-1_disk", `rbd lock rm POOL/id-1_disk "ID" LOCKER`,
		"openstack server reboot --hard id-1", "nova-evac forget --findings compute-1",
	}
	if got := textsOf(page, `<code>(.*?)</code>`); !slices.Equal(got, want) {
		t.Errorf("commands: %q\nwant: %q", got, want)
	}
	if got, want := textsOf(page, `<var>(.*?)</var>`), []string{"POOL", "POOL", "ID", "LOCKER"}; !slices.Equal(got, want) {
		t.Errorf("placeholders: %q\nwant: %q", got, want)
	}
}

func TestPagePolicyAllowsItsScript(t *testing.T) {
	script := regexp.MustCompile(`(?s)<script>(.*)</script>`).FindStringSubmatch(render(t, pageOf(1)))[1]
	hash := sha256.Sum256([]byte(script))
	if !strings.Contains(PagePolicy(), base64.StdEncoding.EncodeToString(hash[:])) {
		t.Errorf("%s does not allow:\n%s", PagePolicy(), script)
	}
}
