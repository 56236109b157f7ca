package verify

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// The limits of stored values, in bytes.
const (
	// maxDetails is the room for details in the values of all hosts together: about 400 findings, or the times of 2,500
	// first writes. Pacemaker passes the whole CIB in one message, by default of 128 KiB after compression, and the IDs
	// in a finding hardly compress.
	maxDetails = 64 << 10
	// MaxEncoded limits one value, which cibadmin receives as one argument. Linux allows 128 KiB. Only a host with more
	// than 8,000 instances can reach it, and then loses results.
	MaxEncoded = 100 << 10
	// maxName limits an instance's name.
	maxName = 64
)

// briefKey begins the key of a list of results without details.
const briefKey = "more"

// restartsPrefix begins the Key of a verification of restarts. No host has an underscore in its name.
const restartsPrefix = "restarts_on_"

// Key returns the name under which the verification is stored.
func (v Verification) Key() string {
	if v.OfRestarts {
		return restartsPrefix + v.Host
	}
	return v.Host
}

// Among returns the verification for a store that has those of so many hosts. They share the room for details equally.
func (v Verification) Among(hosts int) Verification {
	v.hosts = hosts
	return v
}

// Encode returns the value to store: one line of key=value pairs, without quotes or spaces in a value.
//
//	source=compute-1 since=2026-03-01T03:00:08Z 19=needs_look,port_down,,,INSTANCE,NAME,HOST,PORT 17=working,,21,31 18=starting
//
// A numeric key is an evacuation. Its value has the state, the cause, SilentAt and AliveAt in seconds after since, and
// the details of a finding. Results for which there is no room keep only their state and cause, in about three bytes
// each:
//
//	more,needs_look,no_writes=k,1,a more,working,=m,2
//
// Each number is the difference between an evacuation and the one before it, in base 36. Each result's Proof and Disk
// are in such lists too:
//
//	proof,missing=h proof,proven=j disk,at_risk=h,1 disk,kept=j
//
// A verification of restarts keeps only its findings. It has the key on in place of source.
func (v Verification) Encode() string {
	if v.OfRestarts {
		v.Results = lists.Filter(v.Results, func(r Result) bool { return r.State == NeedsLook })
	}
	var b strings.Builder
	b.WriteString(v.head())
	detailed, brief := v.split()
	for _, r := range detailed {
		b.WriteString(v.pair(r))
	}
	for _, list := range slices.Concat(briefLists(brief), proofLists(v.Results), diskLists(v.Results)) {
		if free := MaxEncoded - b.Len(); len(list) > free {
			list = list[:max(strings.LastIndex(list[:max(free, 0)], ","), 0)]
		}
		if strings.Contains(list, "=") {
			b.WriteString(list)
		}
	}
	return b.String()
}

func (v Verification) head() string {
	return fmt.Sprintf("%s=%s since=%s", sourceKey(v.OfRestarts), url.QueryEscape(v.Source),
		v.Since.UTC().Format(time.RFC3339))
}

func sourceKey(ofRestarts bool) string {
	if ofRestarts {
		return "on"
	}
	return "source"
}

// split divides the results into those whose details fit into the host's room, findings first, and the others.
func (v Verification) split() (detailed, brief []Result) {
	others := lists.Without(v.Results, func(r Result) bool { return r.State == NeedsLook })
	all, room := append(v.Findings(), others...), maxDetails/max(v.hosts, 1)
	if v.OfRestarts { // a blackout concerns all hosts, so all of the value has to fit
		room -= len(v.head()) + len(strings.Join(briefLists(v.Results), ""))
	}
	n := 0
	for ; n < len(all); n++ {
		if room -= len(v.pair(all[n])); room < 0 {
			break
		}
	}
	detailed, brief = all[:n:n], all[n:]
	// NoneHasWritten must remain false.
	hasWritten := func(r Result) bool { return !r.AliveAt.IsZero() }
	if at := slices.IndexFunc(brief, hasWritten); at >= 0 && !slices.ContainsFunc(detailed, hasWritten) {
		r := brief[at]
		r.Instance, r.Name, r.Host, r.Subject, r.LackedOn = "", "", "", "", ""
		detailed, brief = append(detailed, r), slices.Delete(brief, at, at+1)
	}
	return detailed, brief
}

// pair encodes a result with its details, after a space.
func (v Verification) pair(r Result) string {
	seconds := func(t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return strconv.FormatInt(t.Unix()-v.Since.Unix(), 10)
	}
	r = r.stored()
	fields := []string{string(r.State), string(r.Cause), seconds(r.SilentAt), seconds(r.AliveAt),
		r.Instance, r.Name, r.Host, r.Subject, r.LackedOn}
	for n, field := range fields {
		fields[n] = url.QueryEscape(field)
	}
	return " " + strconv.Itoa(r.Evacuation) + "=" + strings.TrimRight(strings.Join(fields, ","), ",")
}

// stored returns the result without what is never stored.
func (r Result) stored() Result {
	if r.AliveAt.IsZero() { // until then SilentAt changes with every probe
		r.SilentAt = time.Time{}
	}
	if r.State != NeedsLook && !r.DiskMayBeReplaced() && !r.Proof.IsLacking() {
		r.Instance, r.Name, r.Host, r.Subject, r.LackedOn = "", "", "", "", ""
	}
	r.Name = strings.ToValidUTF8(r.Name[:min(len(r.Name), maxName)], "")
	return r
}

// briefLists encodes results without their details: one list for each state and cause, after a space. The lists are in
// the order of their first results.
func briefLists(results []Result) []string {
	type kind struct {
		state State
		cause Cause
	}
	var kinds []kind
	evacuations := map[kind][]int{}
	for _, r := range results {
		k := kind{r.State, r.Cause}
		if evacuations[k] == nil {
			kinds = append(kinds, k)
		}
		evacuations[k] = append(evacuations[k], r.Evacuation)
	}
	var all []string
	for _, k := range kinds {
		all = append(all, fmt.Sprintf(" %s,%s,%s=%s", briefKey, k.state, url.QueryEscape(string(k.cause)),
			encodeSteps(evacuations[k])))
	}
	return all
}

// encodeSteps encodes evacuations as the differences between them.
func encodeSteps(evacuations []int) string {
	var steps []string
	previous := 0
	for _, id := range evacuations {
		steps, previous = append(steps, strconv.FormatInt(int64(id-previous), 36)), id
	}
	return strings.Join(steps, ",")
}

// parseSteps parses a result of encodeSteps, up to its first malformed number.
func parseSteps(text string) (evacuations []int) {
	id := 0
	for number := range strings.SplitSeq(text, ",") {
		step, err := strconv.ParseInt(number, 36, 32)
		if err != nil {
			break
		}
		id += int(step)
		evacuations = append(evacuations, id)
	}
	return evacuations
}

// parseBriefList parses a list of briefLists, up to its first malformed number. It returns nil for any other key.
func parseBriefList(key, text string) (results []Result) {
	kind := strings.Split(key, ",")
	if len(kind) != 3 || kind[0] != briefKey {
		return nil
	}
	cause, _ := url.QueryUnescape(kind[2])
	for _, id := range parseSteps(text) {
		results = append(results, Result{Evacuation: id, State: State(kind[1]), Cause: Cause(cause)})
	}
	return results
}

// Adds reports whether storing v, which has merged the stored verification, would add anything to it. Comparing their
// values would not do: supervisors that have room for different details would overwrite each other for ever.
func (v Verification) Adds(stored Verification) bool {
	if v.Source != stored.Source || v.Since.Unix() != stored.Since.Unix() {
		return true
	}
	lacks := func(r Result) bool {
		theirs, _ := stored.Find(r.Evacuation)
		return theirs.State != r.State || theirs.Cause != r.Cause || theirs.Disk != r.Disk || theirs.Proof != r.Proof
	}
	lacksDetails := func(r Result) bool {
		theirs, _ := stored.Find(r.Evacuation)
		r = r.stored()
		if r.AliveAt.IsZero() {
			r.SilentAt, r.AliveAt = theirs.SilentAt, theirs.AliveAt
		}
		if r.Instance == "" {
			r.Instance, r.Name, r.Host, r.Subject = theirs.Instance, theirs.Name, theirs.Host, theirs.Subject
			r.LackedOn = theirs.LackedOn
		}
		return !r.equal(theirs)
	}
	switch {
	case slices.ContainsFunc(v.Results, lacks):
		// A value at its limit lacks results, however often it is written.
		written, _ := Parse(v.Key(), v.Encode())
		return slices.ContainsFunc(written.Results, lacksDetails)
	case slices.ContainsFunc(v.Results, lacksDetails):
		detailed, _ := v.split()
		return slices.ContainsFunc(detailed, lacksDetails)
	}
	return false
}

// ExceedsShare reports whether a verification that was parsed takes more room than it may among so many hosts.
func (v Verification) ExceedsShare(hosts int) bool { return v.size > len(v.Among(hosts).Encode()) }

// ErrMalformed is the error of Parse.
var ErrMalformed = errors.New("malformed verification")

// Parse parses a value that Encode wrote, and that is stored under key. It skips the keys and states that it does not
// know: their instances are verified again. It fails if the value lacks its source or its time.
func Parse(key, value string) (Verification, error) {
	host, ofRestarts := strings.CutPrefix(key, restartsPrefix)
	v := Verification{Host: host, OfRestarts: ofRestarts, size: len(value)}
	pairs := map[string]string{}
	for pair := range strings.FieldsSeq(value) {
		key, text, _ := strings.Cut(pair, "=")
		pairs[key] = text
	}
	v.Source, _ = url.QueryUnescape(pairs[sourceKey(ofRestarts)])
	v.Since, _ = time.Parse(time.RFC3339, pairs["since"])
	if v.Source == "" || v.Since.IsZero() {
		return Verification{}, fmt.Errorf("%w of host %s", ErrMalformed, host)
	}
	at := func(seconds string) time.Time {
		n, err := strconv.ParseInt(seconds, 10, 32)
		if err != nil {
			return time.Time{}
		}
		return v.Since.Add(time.Duration(n) * time.Second)
	}
	var results, brief []Result
	for key, text := range pairs {
		id, err := strconv.Atoi(key)
		if err != nil {
			brief = append(brief, parseBriefList(key, text)...)
			continue
		}
		var f [9]string
		for n, field := range strings.Split(text, ",") {
			if n < len(f) {
				f[n], _ = url.QueryUnescape(field)
			}
		}
		results = append(results, Result{Evacuation: id, State: State(f[0]), Cause: Cause(f[1]),
			SilentAt: at(f[2]), AliveAt: at(f[3]), Instance: f[4], Name: f[5], Host: f[6], Subject: f[7], LackedOn: f[8]})
	}
	unknown := func(r Result) bool {
		return !slices.Contains([]State{Starting, Working, NeedsLook, Unverified, Exempt}, r.State)
	}
	all, disks := slices.DeleteFunc(append(results, brief...), unknown), parseDiskLists(pairs)
	proofs := parseProofLists(pairs)
	for n := range all {
		all[n].Disk, all[n].Proof = disks[all[n].Evacuation], proofs[all[n].Evacuation]
	}
	return v.with(all), nil
}
