package chaos

import (
	"flag"
	"fmt"
	"slices"
	"strings"
)

// ---- the configurations that the manual describes

// config is how an operator has set a cluster up.
type config struct {
	reboot       bool // stonith-action=reboot: Pacemaker powers a fenced host on again
	gate         bool // every host has the gate, as a systemd drop-in
	novaGate     bool // a gate reaches only Nova for its first minutes; never drawn
	refence      bool // refence=yes
	purge        bool // after_evacuation is purge-queue.sh
	broker       bool // the supervisors have access to the broker
	neverOn      bool // power_on=never
	manualReturn bool // manual_return=1
	noProbes     bool // the supervisors have no address of the hosts; drawn only with the gate
	oneEvacuator bool // Nova's policy lets only nova-evac's user evacuate; never drawn
	monitors     bool // every host has an instance monitor; otherwise that is drawn: see hasMonitors
	defaults     bool // all other parameters have their defaults, and no host has a watchdog
}

var forcedConfig string

func init() {
	const usage = "force settings, such as broker,gate: off or reboot, [no]gate, [no]refence, [no]purge, [no]broker, " +
		"[no]novagate, [no]probes, [no]policy, poweron or never, autoreturn or manualreturn; " +
		"or recommended, for exactly that configuration (by default each schedule draws them)"
	flag.Func("config", usage, func(text string) error {
		forcedConfig = text
		return new(config).set(text)
	})
}

// set changes the settings that a list of words names.
func (c *config) set(words string) error {
	type setting struct {
		on, off string
		value   *bool
	}
	settings := []setting{{"reboot", "off", &c.reboot}, {"gate", "nogate", &c.gate}, {"refence", "norefence", &c.refence},
		{"purge", "nopurge", &c.purge}, {"broker", "nobroker", &c.broker}, {"never", "poweron", &c.neverOn},
		{"manualreturn", "autoreturn", &c.manualReturn}, {"novagate", "nonovagate", &c.novaGate},
		{"noprobes", "probes", &c.noProbes}, {"policy", "nopolicy", &c.oneEvacuator}}
	for word := range strings.FieldsFuncSeq(words, func(r rune) bool { return r == ',' }) {
		if word == "recommended" {
			*c = recommendedConfig
			continue
		}
		at := slices.IndexFunc(settings, func(s setting) bool { return word == s.on || word == s.off })
		if at < 0 {
			return fmt.Errorf("there is no setting %q", word)
		}
		*settings[at].value = word == settings[at].on
	}
	return nil
}

// configure draws the cluster's configuration. The flag -config overrides the draws, and a guard's test overrides both.
func (w *world) configure() {
	c := &w.config
	force := func() {
		if err := c.set(forcedConfig + "," + w.guards.config); err != nil {
			w.t.Fatal(err)
		}
	}
	c.reboot, c.broker = w.chance("kept off") >= 0.6, w.chance("broker") < 0.4
	c.purge = w.chance("commands") < 0.15 && w.chance("purges") < 0.5 || w.chance("purge script") < 0.1
	c.neverOn, c.manualReturn = w.chance("power_on") < 0.07, w.chance("manual_return") < 0.07
	if forcedConfig+w.guards.config == "" && w == w.first() && w.chance("recommended") < 2.0/3 {
		*c = recommendedConfig
		return
	}
	force()
	c.gate = w.chance("gated") < 0.25 || c.broker && w.chance("gate with broker") < 0.5
	force()
	c.refence = !c.gate || w.chance("refence") < 0.2 // the manual prescribes refence=no with the gate
	c.noProbes = c.gate && w.guards.config == "" && w == w.first() && w.chance("no probes") < 0.15
	force()
	c.reboot = c.reboot && !w.restoresNova()
}

// recommended reports whether the configuration is the one for which docs/limits.md gives its guarantee.
func (c config) recommended() bool { return c.broker && c.gate }

// String names the settings that decide about harm, as -config takes them.
func (c config) String() string {
	if c == recommendedConfig {
		return "recommended"
	}
	words := []string{"off"}
	if c.reboot {
		words[0] = "reboot"
	}
	if c.gate {
		words = append(words, "gate")
	}
	switch {
	case c.broker:
		words = append(words, "broker")
	case c.purge:
		words = append(words, "purge")
	}
	if c.noProbes {
		words = append(words, "noprobes")
	}
	return strings.Join(words, ",")
}
