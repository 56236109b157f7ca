package status

import (
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// sharedHolds takes the hosts out of a list that are held for one reason, and returns one card for each such reason.
// In a mass failure, that reason is what an operator has to decide about.
func sharedHolds(hosts []Host, now time.Time) (cards []card, others []Host) {
	sharing := map[string][]Host{}
	for _, h := range hosts {
		if text, isShareable := h.holdText(now); isShareable {
			sharing[text] = append(sharing[text], h)
		}
	}
	for _, h := range hosts {
		text, isShareable := h.holdText(now)
		switch held := sharing[text]; {
		case !isShareable || len(held) < 2:
			others = append(others, h)
		case held[0].Host == h.Host:
			cards = append(cards, cardOfHold(held, text, now))
		}
	}
	return cards, others
}

// holdText returns the text of a held host up to its name, with which the command ends that resumes it. It returns
// false for any other host, and for one with more to show.
func (h Host) holdText(now time.Time) (text string, isShareable bool) {
	text, endsWithName := strings.CutSuffix(record.Steps(h.displayLines(now)...), "nova-evac resume "+h.Host)
	return text, endsWithName && h.Phase == Held && h.Done == 0 && h.Arrivals.IsZero()
}

func cardOfHold(held []Host, text string, now time.Time) card {
	c := card{
		Name: fmt.Sprintf("%d hosts", len(held)), Phase: held[0].label(), Tone: held[0].tone(now),
		Verdict: held[0].verdict(now),
	}
	command, down, isComplete := "nova-evac resume", 0, true
	for _, h := range held {
		n, isCounted := h.down()
		down, isComplete = down+n, isComplete && isCounted
		c.Hosts = append(c.Hosts, hostLink{Name: screen.OneLine(h.Host), Anchor: anchor(h.Host)})
		command += " " + h.Host
	}
	switch {
	case isComplete:
		c.Progress = instancesOf(down) + " down"
	case down > 0:
		c.Progress = "At least " + instancesOf(down) + " down"
	}
	c.Advice = record.Lines(text + command)
	return c
}
