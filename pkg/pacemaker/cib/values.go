package cib

import (
	"cmp"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// IsTrue parses a boolean as Pacemaker does (crm_str_to_boolean). Unrecognized text is false.
func IsTrue(text string) bool {
	return slices.Contains([]string{"true", "on", "yes", "y", "1"}, strings.ToLower(strings.TrimSpace(text)))
}

// Duration parses an interval or a timeout as Pacemaker does (crm_get_msec, and pcmk__parse_interval_spec for ISO
// 8601): 20, 20s, 1min, 500ms, PT1M. It returns false for any other text.
func Duration(text string) (time.Duration, bool) {
	text = strings.TrimSpace(text)
	if strings.HasPrefix(text, "P") {
		return isoDuration(text)
	}
	end := strings.IndexFunc(text, func(r rune) bool { return !unicode.IsDigit(r) })
	if end < 0 {
		end = len(text)
	}
	n, err := strconv.ParseInt(text[:end], 10, 64)
	if err != nil {
		return 0, false
	}
	unit, known := map[string]time.Duration{
		"": time.Second, "s": time.Second, "sec": time.Second,
		"ms": time.Millisecond, "msec": time.Millisecond, "us": time.Microsecond, "usec": time.Microsecond,
		"m": time.Minute, "min": time.Minute, "h": time.Hour, "hr": time.Hour,
	}[strings.TrimSpace(text[end:])]
	if !known || time.Duration(n) > math.MaxInt64/unit {
		return 0, false
	}
	return time.Duration(n) * unit, true
}

var leadingDigits = regexp.MustCompile(`^\s*\d+`)

// DeviceTimeout parses a fence device's timeout, such as pcmk_off_timeout, as this cluster's fencer does
// (get_action_timeout). No version knows ISO 8601 there. Those before 2.1.8 ignore the unit, so that 3min is 3 seconds.
func (c Config) DeviceTimeout(text string) (time.Duration, bool) {
	digits := leadingDigits.FindString(text)
	if digits == "" || !c.FeatureSetAtLeast(3, 19, 5) {
		return Duration(digits)
	}
	return Duration(text)
}

// isoDurationPattern matches an ISO 8601 duration: weeks, days, and a time in hours, minutes and seconds.
var isoDurationPattern = regexp.MustCompile(`^P(?:(\d{1,4})W)?(?:(\d{1,4})D)?(?:T(\d.*))?$`)

func isoDuration(text string) (time.Duration, bool) {
	parts := isoDurationPattern.FindStringSubmatch(text)
	if parts == nil || text == "P" {
		return 0, false
	}
	weeks, _ := strconv.Atoi(parts[1])
	days, _ := strconv.Atoi(parts[2])
	// In lower case, the time part is a Go duration, such as 1h30m.
	clock, err := time.ParseDuration(strings.ToLower(cmp.Or(parts[3], "0s")))
	return time.Duration(7*weeks+days)*24*time.Hour + clock, err == nil
}

// These match an entry of a pcmk_host_map: a node, and the device's name for it (Pacemaker, build_port_aliases). Before
// Pacemaker 3.0.2, a backslash escapes the next character. From then on it is an ordinary one, and the node ends at the
// first colon or equals sign.
var (
	escapedHostMapEntry = regexp.MustCompile(`((?:\\.|[^\\:=;\s])+)[:=]((?:\\.|[^\\:=;\s])+)(?:[;\s]|$)`)
	plainHostMapEntry   = regexp.MustCompile(`(?:^|[;\s])([^:=;\s]+)[:=]([^;\s]+)`)
)

// hasPlainHostMaps reports whether the cluster runs Pacemaker 3.0.2 or later, whose host maps have no escapes.
func (c Config) hasPlainHostMaps() bool { return c.FeatureSetAtLeast(3, 20, 5) }

// hostMapSyntax matches the characters that a plug has to escape before Pacemaker 3.0.2.
var hostMapSyntax = regexp.MustCompile(`[\\:=;\s]`)

// HostMapEntry returns the entry of a pcmk_host_map that gives a node its plug on this cluster.
func (c Config) HostMapEntry(node, plug string) string {
	if !c.hasPlainHostMaps() {
		plug = hostMapSyntax.ReplaceAllString(plug, `\$0`)
	}
	return node + ":" + plug
}

// HostMap parses a fence device's pcmk_host_map. plugs holds the device's name for each node, and nodes lists the nodes
// in their original order.
func (p Primitive) HostMap() (plugs map[string]string, nodes []string) {
	pattern, unescape := escapedHostMapEntry, strings.NewReplacer(`\\`, `\`, `\`, "")
	if p.hasPlainHostMap {
		pattern, unescape = plainHostMapEntry, strings.NewReplacer()
	}
	plugs = map[string]string{}
	for _, entry := range pattern.FindAllStringSubmatch(p.Parameters["pcmk_host_map"], -1) {
		node := unescape.Replace(entry[1])
		if _, seen := plugs[node]; !seen {
			nodes = append(nodes, node)
		}
		plugs[node] = unescape.Replace(entry[2])
	}
	return plugs, nodes
}

// HostList parses a pcmk_host_list (Pacemaker, stonith__parse_targets).
func HostList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
}

// HostCheck is the method by which Pacemaker determines which nodes a fence device can fence.
type HostCheck int

// The methods of pcmk_host_check.
const (
	// CheckUnset means that nothing is configured. Pacemaker then calls the agent's list or status action, if it has
	// one.
	CheckUnset HostCheck = iota
	// CheckStatic selects the nodes in pcmk_host_list and pcmk_host_map.
	CheckStatic
	// CheckDynamic queries the agent.
	CheckDynamic
	// CheckNone selects every node.
	CheckNone
)

// HostCheck returns how Pacemaker determines which nodes the fence device can fence.
func (p Primitive) HostCheck() HostCheck {
	switch p.Parameters["pcmk_host_check"] {
	case "static-list":
		return CheckStatic
	case "dynamic-list", "status":
		return CheckDynamic
	case "none":
		return CheckNone
	}
	if p.Parameters["pcmk_host_list"] != "" || p.Parameters["pcmk_host_map"] != "" {
		return CheckStatic // Pacemaker, target_list_type
	}
	return CheckUnset
}

// targets is the parsed form of a fence device's pcmk_host_map and pcmk_host_list.
type targets struct {
	hostMap, hostList string // the values that were parsed
	nodes             []string
	plugs             map[string]string
	// named and foldedPlugs are keyed by the lower-case node name, because Pacemaker ignores case here
	// (pcmk__strikey_table).
	named       map[string]bool
	foldedPlugs map[string]string
}

func (p Primitive) parseTargets(hostMap, hostList string) *targets {
	t := &targets{hostMap: hostMap, hostList: hostList, named: map[string]bool{}, foldedPlugs: map[string]string{}}
	t.plugs, t.nodes = p.HostMap()
	listed := map[string]bool{}
	for _, node := range t.nodes {
		listed[node], t.foldedPlugs[strings.ToLower(node)] = true, t.plugs[node]
	}
	for _, node := range HostList(hostList) {
		if !listed[node] {
			listed[node], t.nodes = true, append(t.nodes, node)
		}
	}
	for _, node := range t.nodes {
		t.named[strings.ToLower(node)] = true
	}
	return t
}

// targets returns what Parse has cached, unless the parameters have changed since. The hook's host map names every
// compute host, and callers look up each of them.
func (p Primitive) targets() *targets {
	hostMap, hostList := p.Parameters["pcmk_host_map"], p.Parameters["pcmk_host_list"]
	if t := p.cachedTargets; t != nil && t.hostMap == hostMap && t.hostList == hostList {
		return t
	}
	return p.parseTargets(hostMap, hostList)
}

// Targets returns the nodes that a fence device's host map and host list name, in order.
func (p Primitive) Targets() []string { return slices.Clone(p.targets().nodes) }

// HasTarget reports whether node is among the device's Targets, ignoring case.
func (p Primitive) HasTarget(node string) bool { return p.targets().named[strings.ToLower(node)] }

// Plug returns the name that Pacemaker passes to a fence device for a node: the one in the device's host map, or else
// the node's own.
func (p Primitive) Plug(node string) string {
	t := p.targets()
	return cmp.Or(t.plugs[node], t.foldedPlugs[strings.ToLower(node)], node)
}

// ParametersFor returns the parameters with which Pacemaker has a fence device act on a node (make_args), except for
// nodename and action. defaultHostArgument is the agent's parameter for the Plug, or "" if it has none.
func (p Primitive) ParametersFor(node, defaultHostArgument string) map[string]string {
	parameters := map[string]string{}
	maps.Copy(parameters, p.Parameters)
	argument := cmp.Or(p.Parameters["pcmk_host_argument"], defaultHostArgument)
	if argument == "" || p.passesNoHost() {
		return parameters
	}
	configured := parameters[argument]
	if argument == "port" { // the agents take plug for the same option
		configured = cmp.Or(configured, parameters["plug"])
	}
	if configured != "" && !strings.EqualFold(configured, "dynamic") {
		return parameters
	}
	if argument == "port" {
		delete(parameters, "plug")
	}
	parameters[argument] = p.Plug(node)
	return parameters
}

func (p Primitive) passesNoHost() bool {
	return strings.EqualFold(p.Parameters["pcmk_host_argument"], "none")
}
