package chaos

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestACollisionIsBlamedOnTheLaterRequest(t *testing.T) {
	at := func(second int) time.Time { return time.Date(2026, 3, 1, 3, 0, second, 0, time.UTC) }
	sent := func(request string, second int) novasim.Cause {
		return novasim.Cause{Action: "evacuate", Request: request, Accepted: at(second)}
	}
	theirs := sent(neighbourRequestPrefix+"vm", 10)
	s := &surroundings{ledger: newLedger()}
	s.ledger.requests["blind"] = request{cluster: &world{}, blind: true}
	s.ledger.requests["hung"] = request{cluster: &world{}, blind: true, inFlight: 5 * time.Minute}
	for _, c := range []struct {
		name, kind   string
		event, other novasim.Cause
		cause        cause
		exemption    string
	}{
		{"theirs follows ours", novasim.DoubleSend, theirs, sent("ours", 0), otherEvacuator, "other-evacuator"},
		{"and its guest starts first", novasim.SplitBrain, sent("ours", 0), theirs, otherEvacuator, "other-evacuator"},
		{"ours follows theirs unseen", novasim.DoubleSend, sent("blind", 11), theirs, metEvacuator, "own-request-collides"},
		{"and its guest starts first", novasim.SplitBrain, theirs, sent("blind", 11), metEvacuator, "own-request-collides"},
		{"ours has hung", novasim.DoubleSend, sent("hung", 11), theirs, overdueMetEvacuator, "own-request-collides"},
		{"ours follows theirs, which was listed", novasim.DoubleSend, sent("ours", 50), theirs, unexplained, ""},
		{"and starts a second guest", novasim.SplitBrain, sent("ours", 50), theirs, unexplained, ""},
		{"or the first one", novasim.SplitBrain, theirs, sent("ours", 50), unexplained, ""},
		{"status is silent", unreported, theirs, novasim.Cause{}, otherEvacuator, ""},
		{"two guests remain", leftTwoGuests, theirs, sent("ours", 0), otherEvacuator, ""},
	} {
		h, got := s.diagnose(c.kind, "vm", "", c.event, c.other), ""
		if e := exemptionOf(h); e != nil {
			got = e.id
		}
		if h.cause != c.cause || got != c.exemption {
			t.Errorf("%s: by %s, with the exemption %q", c.name, h.cause, got)
		}
	}
}
