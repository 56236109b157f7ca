package cibconfig

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Truth reads a boolean as Pacemaker does (crm_str_to_boolean). Any other text is false.
func Truth(text string) bool {
	return slices.Contains([]string{"true", "on", "yes", "y", "1"}, strings.ToLower(strings.TrimSpace(text)))
}

// Duration reads an interval or a time limit as Pacemaker does (crm_get_msec, and
// pcmk__parse_interval_spec for ISO 8601): 20, 20s, 1min, 500ms, PT1M. It gives false for any other
// text.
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
	return time.Duration(n) * unit, known
}

// iso is an ISO 8601 duration: weeks, days, and a time of hours, minutes and seconds.
var iso = regexp.MustCompile(`^P(?:(\d+)W)?(?:(\d+)D)?(?:T(\d.*))?$`)

func isoDuration(text string) (time.Duration, bool) {
	parts := iso.FindStringSubmatch(text)
	if parts == nil || text == "P" {
		return 0, false
	}
	weeks, _ := strconv.Atoi(parts[1])
	days, _ := strconv.Atoi(parts[2])
	// In lower case this is a duration as Go has it: 1h30m.
	clock, err := time.ParseDuration(strings.ToLower(cmp.Or(parts[3], "0s")))
	return time.Duration(7*weeks+days)*24*time.Hour + clock, err == nil
}

// hostMapEntry is an entry of a pcmk_host_map: a node, and the name that
// the device knows it by. A backslash escapes the character behind it.
var hostMapEntry = regexp.MustCompile(`((?:\\.|[^\\:=;\s])+)[:=]((?:\\.|[^\\:=;\s])+)(?:[;\s]|$)`)

// HostMap reads a pcmk_host_map: the name that a device knows each node by (Pacemaker,
// build_port_aliases). nodes has the nodes in the order of the text.
func HostMap(text string) (plugs map[string]string, nodes []string) {
	plain := strings.NewReplacer(`\\`, `\`, `\`, "").Replace
	plugs = map[string]string{}
	for _, entry := range hostMapEntry.FindAllStringSubmatch(text, -1) {
		node := plain(entry[1])
		if _, twice := plugs[node]; !twice {
			nodes = append(nodes, node)
		}
		plugs[node] = plain(entry[2])
	}
	return plugs, nodes
}

// HostList reads a pcmk_host_list (Pacemaker, stonith__parse_targets).
func HostList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
}

// HostCheck is a way in which Pacemaker finds out which nodes a fencing device can fence.
type HostCheck int

// The ways of pcmk_host_check.
const (
	// CheckUnsaid: nothing is configured. Pacemaker asks the agent for its
	// list, or for the status of the node, if the agent has such an action.
	CheckUnsaid HostCheck = iota
	// CheckList: the nodes of pcmk_host_list and pcmk_host_map.
	CheckList
	// CheckAsked: the agent is asked.
	CheckAsked
	// CheckNone: every node.
	CheckNone
)

// HostCheck says how Pacemaker finds out which nodes a fencing device can fence.
func (p Primitive) HostCheck() HostCheck {
	switch p.Parameters["pcmk_host_check"] {
	case "static-list":
		return CheckList
	case "dynamic-list", "status":
		return CheckAsked
	case "none":
		return CheckNone
	}
	if p.Parameters["pcmk_host_list"] != "" || p.Parameters["pcmk_host_map"] != "" {
		return CheckList // Pacemaker, target_list_type
	}
	return CheckUnsaid
}

// targets is the parsed form of a fencing device's pcmk_host_map and pcmk_host_list.
type targets struct {
	hostMap, hostList string // as they were parsed
	nodes             []string
	plugs             map[string]string
	// named and foldedPlugs are by the node's name in lower case: Pacemaker ignores case here (pcmk__strikey_table).
	named       map[string]bool
	foldedPlugs map[string]string
}

func parseTargets(hostMap, hostList string) *targets {
	t := &targets{hostMap: hostMap, hostList: hostList, named: map[string]bool{}, foldedPlugs: map[string]string{}}
	t.plugs, t.nodes = HostMap(hostMap)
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
	return parseTargets(hostMap, hostList)
}

// Targets are the nodes that a fencing device is configured for by name, in order.
func (p Primitive) Targets() []string { return slices.Clone(p.targets().nodes) }

// Names reports whether a fencing device is configured for a node by name.
func (p Primitive) Names(node string) bool { return p.targets().named[strings.ToLower(node)] }

// Plug is the name by which Pacemaker tells a fencing device to fence a node: the one in the device's
// host map, or the node's own.
func (p Primitive) Plug(node string) string {
	t := p.targets()
	return cmp.Or(t.plugs[node], t.foldedPlugs[strings.ToLower(node)], node)
}
