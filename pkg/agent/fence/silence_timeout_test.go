package fence

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
)

// withoutFacts is a cluster in which only the timeout ends an agent's wait.
type withoutFacts struct{ sparing.Cluster }

func (withoutFacts) Facts(context.Context, string) (sparing.Facts, error) {
	return sparing.Facts{}, errors.New("no connection")
}

// runWaitingAgent returns an agent's exit code, its output, and how long it took.
func runWaitingAgent(t *testing.T, as ocf.Agent, cib, stdin string) (code int, said string, took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		var output bytes.Buffer
		p := Protocol{As: as, Stdout: &output, Stderr: &output}
		s := Silence{Cluster: withoutFacts{}, PublishVerdict: func(context.Context, string, string) error { return nil }}
		read := func(context.Context) ([]byte, error) { return []byte(cib), nil }
		run := (&Patience{Protocol: p, Silence: s, CIB: read}).Run
		if as.PrecedesPower {
			run = (&Rejoin{Protocol: p, Silence: s, CIB: read}).Run
		}
		began := time.Now()
		code = run(t.Context(), nil, strings.NewReader(stdin))
		said, took = output.String(), time.Since(began)
	})
	return code, said, took
}

func TestAnAgentDecidesWithinItsDevicesLimit(t *testing.T) {
	const pacemaker2, pacemaker3 = "3.16.1", "3.20.1"
	for name, c := range map[string]struct {
		featureSet, node, timeout, limit string
		seconds                          int
		warning                          string
	}{
		"as setup makes it":       {pacemaker2, "n", "90", "120s", 90, ""},
		"the limit is not raised": {pacemaker2, "n", "90", "80s", 50, "instead of 1m30s"},
		"the cluster's limit":     {pacemaker2, "n", "90", "", 30, "after 1m0s"},
		"Pacemaker's units":       {pacemaker3, "n", "2min", "3min", 120, ""},
		"ISO 8601":                {pacemaker3, "n", "PT2M", "150", 120, ""},
		"a unit that is ignored":  {pacemaker2, "n", "2min", "3min", 20, "after 3s"}, // no decision fits that limit
		"a limit that is ignored": {pacemaker3, "n", "90", "PT5M", 30, "after 1m0s"},
		"an overflow":             {pacemaker3, "n", "5124096hr", "900", 50, `"5124096hr"`},
		"zero":                    {pacemaker3, "n", "0", "70", 40, `is "0"`},
		"the limit is unknown":    {pacemaker3, "other", "90", "120s", 50, "pcmk_off_timeout cannot be read"},
	} {
		for _, as := range []ocf.Agent{ocf.Patience, ocf.Rejoin} {
			cib := fmt.Sprintf(`<cib crm_feature_set=%q><configuration><resources>
				<primitive id="first" class="stonith" type=%q><instance_attributes><nvpair name="silence_timeout" value=%q/>
				<nvpair name="pcmk_off_timeout" value=%q/></instance_attributes></primitive>
				<primitive id="second" class="stonith" type=%[2]q/></resources><fencing-topology>
				<fencing-level target="n" index="1" devices="first"/><fencing-level target="n" index="2" devices="second"/>
				</fencing-topology></configuration></cib>`, c.featureSet, as.Name, c.timeout, c.limit)
			_, said, took := runWaitingAgent(t, as, cib, "action=off\nnodename="+c.node+"\nsilence_timeout="+c.timeout)
			warnsRightly := strings.Contains(said, c.warning) && strings.Contains(said, "warning") == (c.warning != "")
			if int(took.Seconds()) != c.seconds || !warnsRightly {
				t.Errorf("%s, %s: it took %v, want %d s; %s", name, as.Name, took, c.seconds, said)
			}
		}
	}
}

func TestABadTimeoutDoesNotStopTheDevice(t *testing.T) {
	for action, want := range map[string]int{"monitor": exitOK, "list": exitOK, "validate-all": exitError} {
		stdin := "silence_timeout=soon\naction=" + action
		if r, _ := new(network).ask(t, stdin); r.code != want || !strings.Contains(r.stderr, `"soon"`) {
			t.Errorf("%s of fence_nova_patience: %+v", action, r)
		}
		if code, said, _ := runWaitingAgent(t, ocf.Rejoin, "", stdin); code != want || !strings.Contains(said, `"soon"`) {
			t.Errorf("%s of fence_nova_rejoin: exit code %d, %s", action, code, said)
		}
	}
}
