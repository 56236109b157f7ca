package record

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// This file keeps Nova's reasons for refusing to evacuate instances. Nova keeps no trace of such a request, and only
// the owner has seen the answer.

// refusalsKey stores Record.Refusals. Release 0.9.0 keeps it beyond a fencing, so its value begins with the generation.
const refusalsKey = "refusals"

// A record has at most maxReasons reasons of maxReasonLength characters each.
const maxReasons, maxReasonLength = 8, 200

// Refusals has the reasons as they are stored: "GEN/ID,ID:REASON;ID:REASON", with short ids and escaped reasons. Unlike
// a Status, it outlasts the evacuation.
type Refusals string

// WithRefusals returns the record with Nova's reasons, by instance, in place of any earlier ones.
func (r Record) WithRefusals(reasons map[string]string) Record {
	ids := slices.Sorted(maps.Keys(reasons))
	idsOf := map[string][]string{}
	for _, id := range ids[:min(len(ids), maxRefused)] {
		reason := abridge(normalize(strings.ReplaceAll(reasons[id], id, "ID")), maxReasonLength)
		if hasRoom := len(idsOf) < maxReasons || idsOf[reason] != nil; hasRoom && reason != "" {
			idsOf[reason] = append(idsOf[reason], shorten(id))
		}
	}
	var groups []string
	for _, reason := range slices.Sorted(maps.Keys(idsOf)) {
		groups = append(groups, strings.Join(idsOf[reason], ",")+":"+url.QueryEscape(reason))
	}
	r.Refusals = ""
	if len(groups) > 0 {
		r.Refusals = Refusals(strconv.Itoa(r.Gen) + "/" + strings.Join(groups, ";"))
	}
	return r
}

// RefusalOf reports whether Nova has refused the last request for an instance in this generation, and why. The reason
// is empty if the record lacks it.
func (r Record) RefusalOf(id string) (reason string, isRefused bool) {
	isRefused = r.Status.Refused(id)
	groups, isCurrent := strings.CutPrefix(string(r.Refusals), strconv.Itoa(r.Gen)+"/")
	if !isCurrent || r.Unfinished() && !isRefused {
		return "", isRefused
	}
	for group := range strings.SplitSeq(groups, ";") {
		ids, escaped, _ := strings.Cut(group, ":")
		if slices.Contains(strings.Split(ids, ","), shorten(id)) {
			reason, _ = url.QueryUnescape(escaped) // an edited one is missing then
			return normalize(reason), true
		}
	}
	return "", isRefused
}
