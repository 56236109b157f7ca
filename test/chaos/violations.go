package chaos

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- what fails a schedule, and how much it matters

// class is what a violation costs.
type class string

const (
	lostDisk     class = "lost disk"
	splitBrain   class = "split brain"
	lostPower    class = "healthy host without power"
	wrongPowerOn class = "host in repair powered on"
	endedGuest   class = "guest ended wrongly"
	downUnsaid   class = "down without a word"
	brokenRule   class = "broken rule"
)

// classOf returns the class of a kind of harm. Two live evacuations count as the split brain that they risk.
func classOf(kind string) class {
	switch kind {
	case novasim.Lost, novasim.DeletedEarly:
		return lostDisk
	case novasim.SplitBrain, novasim.DoubleSend, novasim.SourceAlive, leftTwoGuests:
		return splitBrain
	case novasim.AdoptedGuestEnded:
		return endedGuest
	case guestsFenced:
		return lostPower
	case unreported, novasim.Stopped, leftStopped, leftDown:
		return downUnsaid
	}
	return brokenRule
}

// violation is a broken invariant, or harm that no exemption covers.
type violation struct {
	class class
	// rule is the format of text, which tells the checks of one class apart.
	rule, text string
}

func (v violation) String() string { return fmt.Sprintf("[%s] %s", v.class, v.text) }

// violations are those of one schedule.
type violations []violation

// add notes a violation unless it is known, and returns it.
func (all *violations) add(c class, format string, args ...any) violation {
	v := violation{c, format, fmt.Sprintf(format, args...)}
	if !slices.Contains(*all, v) {
		*all = append(*all, v)
	}
	return v
}

func (all violations) String() string {
	var lines []string
	for _, v := range all {
		lines = append(lines, v.String())
	}
	return strings.Join(lines, "\n")
}
