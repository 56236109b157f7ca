package bmc

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func mustParse(t *testing.T, text string) UUID {
	t.Helper()
	id, err := ParseUUID(text)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func TestABMCIsProvenOnlyByItsMachinesUUID(t *testing.T) {
	ours, other := mustParse(t, "00112233-4455-6677-8899-aabbccddeeff"), mustParse(t, "10112233-4455-6677-8899-aabbccddeeff")
	has := func(id UUID) []System { return []System{{UUID: id}} }
	type known = map[string][]UUID
	const proven, unproven = "proven", "unproven"
	for name, c := range map[string]struct {
		trial   Trial
		want    UUID
		verdict string
	}{
		"the same bytes":    {Trial{Systems: has(ours)}, ours, proven},
		"SMBIOS's order":    {Trial{Systems: has(mustParse(t, "33221100554477668899aabbccddeeff"))}, ours, proven},
		"IPMI's order":      {Trial{Systems: has(mustParse(t, "ffeeddccbbaa99887766554433221100"))}, ours, proven},
		"no UUID":           {Trial{}, ours, unproven},
		"zeros":             {Trial{Systems: has(UUID{}), Known: known{"n2": {{}}}}, UUID{}, unproven},
		"the sample":        {Trial{Systems: has(sampleUUID)}, sampleUUID, unproven},
		"none is given":     {Trial{Systems: has(other)}, UUID{}, unproven},
		"common":            {Trial{Systems: has(ours), Known: known{"a": {ours}, "b": {ours}}}, ours, unproven},
		"a stranger's":      {Trial{Systems: has(other)}, ours, "has the machine 10112233-4455-"},
		"another node's":    {Trial{Systems: has(other), Known: known{"n2": {other}}}, UUID{}, "belongs to n2"},
		"its UUID too":      {Trial{Systems: has(ours), Known: known{"n2": {ours}}}, ours, "belongs to n2"},
		"this controller's": {Trial{Systems: has(other), Here: other}, UUID{}, "belongs to this controller"},
		"another's address": {Trial{Shared: cib.SharedPower{OtherNode: "n2"}}, ours, "belongs to n2"},
		"silent":            {Trial{Err: errors.New("no session")}, ours, "does not report the power: no session"},
		"the wrong system":  {Trial{Systems: []System{{UUID: ours, URI: "/1"}, {URI: "/2"}}}, ours, "_uri to /1"},
		"no switch":         {Trial{Systems: []System{{UUID: ours, LacksSwitch: true}}}, ours, "offers no way"},
	} {
		c.trial.IsOn = c.trial.Err == nil
		isProven, err := c.trial.Judge(c.want)
		verdict := map[bool]string{true: proven, false: unproven}[isProven]
		if err != nil && strings.Contains(err.Error(), c.verdict) || err == nil && verdict == c.verdict {
			continue
		}
		t.Errorf("%s: got %s, %v; want %s", name, verdict, err, c.verdict)
	}
}

func TestRedfishIsOnlyReadAndGetsThePasswordOnlyAtItsOwnAddress(t *testing.T) {
	elsewhere := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("a request has followed the redirect to another address")
	}))
	defer elsewhere.Close()
	const id = "00112233-4455-6677-8899-aabbccddeeff"
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); r.Method != http.MethodGet || user != "fence" || password != "secret" {
			t.Errorf("%s %s as %s", r.Method, r.URL, user)
		}
		if r.URL.Path == "/redfish/v1" {
			http.Redirect(w, r, elsewhere.URL+"/redfish/v1/", http.StatusFound)
		}
		fmt.Fprint(w, map[string]string{
			"/redfish/v1/": `{"Systems": {"@odata.id": "/s"}}`,
			"/s":           `{"Members": [{"@odata.id": "/s/1"}, {"@odata.id": "/s/gpu"}]}`,
			"/s/1":         `{"UUID": "` + id + `", "Actions": {"#ComputerSystem.Reset": {}}}`,
			"/s/gpu":       `{}`,
		}[r.URL.Path])
	}))
	defer server.Close()
	a := access{agent: "fence_redfish", password: "secret",
		options: map[string]string{"ip": server.Listener.Addr().String(), "username": "fence"}}
	if got := a.systems(t.Context()); got != nil {
		t.Errorf("an unverified certificate was accepted: %v", got)
	}
	a.options["ssl_insecure"] = "1"
	want := []System{{UUID: mustParse(t, id), URI: "/s/1"}, {URI: "/s/gpu", LacksSwitch: true}}
	if diff := cmp.Diff(want, a.systems(t.Context())); diff != "" {
		t.Error(diff)
	}
}
