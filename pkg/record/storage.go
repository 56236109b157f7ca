package record

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Storage is what the instance monitors have shown of a fenced host's instance storage. It lasts through further
// fencings, until the host's nova-compute runs again. In the zero value nothing is known.
type Storage struct {
	// LastMark is the time against which the age of the host's marks is judged, in whole seconds. If IsReported, it is
	// that of the last mark that the host's monitor has reported as written. Otherwise the host gave no sign of life
	// after it.
	LastMark   time.Time
	IsReported bool
	// Kind is an instancemonitor.StorageKind, or empty unless the host is known to have written a mark.
	Kind string
	// IsShared is true if another host has found one of its disks beside its mark. local_disks=evacuate then gives up
	// none.
	IsShared bool
}

// HasMarked reports whether the host is known to have written a mark.
func (s Storage) HasMarked() bool { return s.Kind != "" }

// With returns all that s and other show. A reported time replaces one that is not. Of two reported times the later one
// counts. Two others are both upper bounds, so the earlier one counts.
func (s Storage) With(other Storage) Storage {
	other.LastMark = other.LastMark.UTC().Truncate(time.Second)
	var isBetter bool
	switch {
	case other.LastMark.IsZero():
	case s.LastMark.IsZero():
		isBetter = true
	case s.IsReported != other.IsReported:
		isBetter = other.IsReported
	case s.IsReported:
		isBetter = other.LastMark.After(s.LastMark)
	default:
		isBetter = other.LastMark.Before(s.LastMark)
	}
	if isBetter {
		s.LastMark, s.IsReported = other.LastMark, other.IsReported
	}
	if isBetter && other.IsReported {
		s.Kind = cmp.Or(other.Kind, s.Kind)
	}
	s.Kind, s.IsShared = cmp.Or(s.Kind, other.Kind), s.IsShared || other.IsShared
	return s
}

// storageKey stores Record.Storage as GENERATION/TIME/KIND, followed by /reported and /shared if those hold. Release
// 0.8.0 keeps the key through a fencing even if the host has run. So the time counts only in its own generation. The
// rest only makes nova-evac more careful, and stays.
const storageKey = "storage"

func (r Record) encodeStorage() string {
	s := r.Storage
	if s == (Storage{}) {
		return ""
	}
	lastMark := ""
	if !s.LastMark.IsZero() {
		lastMark = s.LastMark.UTC().Format(timeFormat)
	}
	value := fmt.Sprintf("%d/%s/%s", r.Gen, lastMark, escape(strings.ReplaceAll(s.Kind, " ", "")))
	if s.IsReported {
		value += "/reported"
	}
	if s.IsShared {
		value += "/shared"
	}
	return value
}

func (r Record) parseStorage(value string) (s Storage) {
	parts := append(strings.Split(value, "/"), "", "")
	s.Kind, s.IsShared = parts[2], slices.Contains(parts, "shared")
	lastMark, err := time.Parse(timeFormat, parts[1])
	if err == nil && parts[0] == strconv.Itoa(r.Gen) {
		s.LastMark, s.IsReported = lastMark.UTC(), slices.Contains(parts, "reported")
	}
	return s
}
