// Package report tells the history of one evacuation, from the fencing of its host to the return of each instance.
// Nova tells most of it, whatever owners or files were lost. The journal of a supervisor adds what Nova does not
// know. A report says what it lacks. Build is pure; Gather asks.
package report

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/event"
)

// Report is the history of one evacuation. All times are by Nova's clock, and exact to about
// a second: Nova's own stamps are whole seconds.
type Report struct {
	// Host is Nova's name of the host. Node is the cluster's name, if that is another one.
	Host string `json:"host"`
	Node string `json:"node,omitempty"`
	// Gen and ID say which fencing it is. Gen is 0 if nothing tells that.
	Gen int    `json:"gen,omitempty"`
	ID  string `json:"id,omitempty"`
	// Fenced is when the host was fenced. If nobody knows that, Unknown is true, and Fenced is when the first
	// evacuation began. Made is when the report was made.
	Fenced  time.Time `json:"fenced"`
	Unknown bool      `json:"fenced_unknown,omitempty"`
	Made    time.Time `json:"made"`
	// Phase is the phase of the record, empty if the record is gone.
	Phase string `json:"phase,omitempty"`
	// Over is when the last instance was back; zero while some are not.
	Over time.Time `json:"over,omitzero"`

	Counts   Counts   `json:"counts"`
	Downtime Downtime `json:"downtime"`
	// Instances are all that were on the host, those that were down longest first.
	Instances []Instance `json:"instances"`
	// Events are what has happened, in order.
	Events []Entry `json:"events"`
	// Lacks says what the report does not know, and why.
	Lacks []string `json:"lacks"`
}

// Counts count the instances by their states, and their evacuations.
type Counts struct {
	Instances int `json:"instances"`
	Back      int `json:"back"`
	NotBack   int `json:"not_back"`
	Deleted   int `json:"deleted"`
	// Retries are attempts beyond the first one of each instance; Failures those that failed.
	Retries  int `json:"retries"`
	Failures int `json:"failures"`
	// Takeovers are claims by which another controller became the owner.
	Takeovers int `json:"takeovers"`
}

// Downtime is for how long instances were down. It counts those that are back, and were not stopped before.
type Downtime struct {
	Median Seconds `json:"median_seconds"`
	Worst  Seconds `json:"worst_seconds"`
	// Of is the instance that was down longest.
	Of string `json:"worst_instance,omitempty"`
	// Counted is how many instances count.
	Counted int `json:"counted"`
}

// Seconds is a time that JSON shows in seconds.
type Seconds time.Duration

// MarshalJSON gives the seconds, with a fraction.
func (s Seconds) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, "%g", time.Duration(s).Seconds()), nil
}

// String is the time in whole seconds.
func (s Seconds) String() string { return time.Duration(s).Round(time.Second).String() }

// Fate is what has become of an instance.
type Fate string

// The states of an instance.
const (
	// Back: it is on another host.
	Back Fate = "back"
	// Rebuilding: Nova is at work on it, as far as Nova tells.
	Rebuilding Fate = "rebuilding"
	// Waiting: it is still on its host, and nothing is under way.
	Waiting Fate = "waiting"
	// Failed: the last attempt has failed.
	Failed Fate = "failed"
	// Stays: the evacuation is over, and the instance is still on its host.
	Stays Fate = "left"
	// Deleted: its user has deleted it.
	Deleted Fate = "deleted"
)

// Instance is the history of one instance.
type Instance struct {
	ID    string `json:"id"`
	Name  string `json:"name,omitempty"`
	State Fate   `json:"state"`
	// On is the host where the instance is back, and Since the time. Since is zero if Nova does not tell it.
	On    string    `json:"on,omitempty"`
	Since time.Time `json:"back,omitzero"`
	// Downtime is from the fencing until it was back, or until now.
	Downtime Seconds `json:"downtime_seconds"`
	// Stopped is true if the instance does not run because it was stopped when the host died.
	Stopped bool `json:"stopped,omitempty"`
	// Why says, in Nova's words, why it is not back.
	Why      string       `json:"why,omitempty"`
	Attempts []Evacuation `json:"attempts"`
}

// Ending is what came of an attempt.
type Ending string

// The results of an attempt.
const (
	Done     Ending = "done"
	InVain   Ending = "failed"
	UnderWay Ending = "under way"
	// NoEnd: Nova shows no end of it, and a later one was begun.
	NoEnd Ending = "no end"
)

// Evacuation is one evacuation of an instance.
type Evacuation struct {
	// Request is Nova's id of the request, as its logs have it.
	Request string    `json:"request_id,omitempty"`
	Began   time.Time `json:"began"`
	Ended   time.Time `json:"ended,omitzero"`
	Dest    string    `json:"dest,omitempty"`
	Result  Ending    `json:"result"`
	Why     string    `json:"why,omitempty"`
}

// Entry is something that has happened to the host, or to an instance.
type Entry struct {
	Time time.Time `json:"time"`
	// Name is the journal's, or Takeover, or BackAgain.
	Name event.Name `json:"event"`
	// Instances are the instances that the event is about. There are none if it is about the host.
	Instances []string `json:"instances,omitempty"`
	// What says it in words.
	What string `json:"what"`
}

// The kinds of events that are none of the journal's.
const (
	// Takeover: another controller has claimed the host after its owner had died.
	Takeover event.Name = "takeover"
	// BackAgain: an instance is on another host.
	BackAgain event.Name = "back"
)
